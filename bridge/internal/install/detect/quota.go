package detect

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/fairlead/fairlead/bridge/internal/install/extras"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
)

// bridgeCPULimit is the bridge's limit if a quota requires one. By default there is none, because releases come in
// bursts.
const bridgeCPULimit = "2"

// resolveCPULimit adds a CPU limit to the extras if the namespace admits no container without one.
func (b *BridgeSettings) resolveCPULimit(ctx context.Context, s *sources, service string) error {
	if b.Extras.Resources != nil {
		return nil
	}
	required, isKnown, err := s.readRequiredResources(ctx)
	if err != nil {
		return err
	}
	if s.HasHalyardSidecar() {
		if len(required) > 0 {
			s.Warn("A quota requires %s, which Halyard cannot set for a sidecar, so Clouddriver's new pods will be rejected. "+
				"Add a LimitRange with defaults, or pass --method standalone.", strings.Join(required, ", "))
		}
		return nil
	}

	isFirstInstall := s.Recorded == nil && s.PreviousBridge == nil
	var source string
	switch {
	case slices.Contains(required, string(corev1.ResourceLimitsCPU)):
		source = "a ResourceQuota on limits.cpu"
	case !isKnown && isFirstInstall && s.hasCPULimit(service):
		source = "Clouddriver has a CPU limit, which a quota may require; override with --bridge-extras"
	default:
		return nil
	}
	b.Extras.Resources = new(extras.DefaultResources())
	b.Extras.Resources.Limits[corev1.ResourceCPU] = resource.MustParse(bridgeCPULimit)
	s.RecordSetting("Bridge CPU limit", bridgeCPULimit, source)
	return nil
}

// readRequiredResources returns the requests and limits, such as "limits.cpu", that a quota requires and that no
// LimitRange supplies. isKnown is false offline, and without permission to list both kinds.
func (s *sources) readRequiredResources(ctx context.Context) (required []string, isKnown bool, err error) {
	if s.cluster == nil {
		return nil, false, nil
	}
	var quotas corev1.ResourceQuotaList
	var ranges corev1.LimitRangeList
	for kind, into := range map[string]any{"resourcequotas": &quotas, "limitranges": &ranges} {
		request := s.cluster.client.Get().AbsPath("/api/v1").Namespace(s.Namespace).Resource(kind)
		_, err := s.cluster.doRequest(ctx, request, fmt.Sprintf("list %s in namespace %q", kind, s.Namespace), into)
		if report.HasReason(err, report.Denied) {
			return nil, false, nil
		}
		if err != nil {
			return nil, false, err
		}
	}

	defaults := containerDefaults(ranges.Items)
	for _, quota := range quotas.Items {
		if !canMatchDeployment(quota) {
			continue
		}
		for name := range quota.Spec.Hard {
			if field := containerField(name); field != "" && !defaults[field] {
				required = append(required, field)
			}
		}
	}
	slices.Sort(required)
	return slices.Compact(required), true, nil
}

// canMatchDeployment reports false for a quota that counts only pods with a deadline or without resources.
func canMatchDeployment(quota corev1.ResourceQuota) bool {
	return !slices.Contains(quota.Spec.Scopes, corev1.ResourceQuotaScopeTerminating) &&
		!slices.Contains(quota.Spec.Scopes, corev1.ResourceQuotaScopeBestEffort)
}

// containerField returns the request or limit that a quota's entry makes mandatory, or "".
func containerField(name corev1.ResourceName) string {
	switch name {
	case corev1.ResourceCPU, corev1.ResourceMemory:
		return "requests." + string(name)
	case corev1.ResourceRequestsCPU, corev1.ResourceRequestsMemory, corev1.ResourceLimitsCPU,
		corev1.ResourceLimitsMemory:
		return string(name)
	}
	return ""
}

func containerDefaults(ranges []corev1.LimitRange) map[string]bool {
	defaults := map[string]bool{}
	for _, r := range ranges {
		for _, item := range r.Spec.Limits {
			for name := range item.Default {
				defaults["limits."+string(name)] = true
			}
			for name := range item.DefaultRequest {
				defaults["requests."+string(name)] = true
			}
		}
	}
	return defaults
}

// hasCPULimit reports whether Clouddriver's own container has a CPU limit.
func (s *sources) hasCPULimit(service string) bool {
	if s.Spinnaker != nil {
		return !spinnaker.MainContainer(s.Spinnaker.PrimaryClouddriver()).Resources.Limits.Cpu().IsZero()
	}
	if s.Base.Halyard == nil {
		return false
	}
	sizing := yamledit.Get(s.Base.Halyard.DeploymentEnvironment(), "customSizing")
	for _, key := range []string{"spin-" + service, service, spinnaker.SharedHalyardKey} {
		if yamledit.Get(sizing, key, "limits", "cpu") != nil {
			return true
		}
	}
	return slices.ContainsFunc(s.Base.DeclaredPod(service).Containers, func(c corev1.Container) bool {
		return c.Name == service && !c.Resources.Limits.Cpu().IsZero()
	})
}
