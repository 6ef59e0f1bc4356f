package detect

import (
	"cmp"
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/install/report"
)

const unknownPullSecretsWarning = "Cannot read Clouddriver's ServiceAccount. If it has image pull Secrets, add them " +
	"to Clouddriver's pod: Kubernetes ignores them once the pod lists %s."

// resolvePullSecrets selects the Secret for Fairlead's images, and the Secrets that Clouddriver would otherwise lose.
func (b *BridgeSettings) resolvePullSecrets(ctx context.Context, s *sources) error {
	source := "--image-pull-secret"
	if b.PullSecret = s.ImagePullSecret; b.PullSecret == "" {
		b.PullSecret, source = s.PreviousBridge.envValue(PullSecretEnvVar), PreviousBridgeSource
	}
	if b.PullSecret == "" {
		return nil
	}
	s.RecordSetting("Image pull secret", b.PullSecret, source)
	b.InheritedPullSecrets = slices.Clone(s.offlineRecord().Clouddriver.PullSecrets)
	isKnown := s.Spinnaker != nil
	for _, account := range s.inheritingServiceAccounts() {
		names, found, err := s.readPullSecrets(ctx, account)
		if err != nil {
			return err
		}
		if isKnown = isKnown && found; len(names) > 0 {
			s.RecordSetting("Kept pull secrets", strings.Join(names, ", "), "ServiceAccount "+account)
			b.InheritedPullSecrets = appendMissing(b.InheritedPullSecrets, names...)
		}
	}
	if !isKnown && s.offlineRecord().ImagePullSecret == "" {
		s.Warn(unknownPullSecretsWarning, b.PullSecret)
	}
	return nil
}

// inheritingServiceAccounts returns the ServiceAccounts whose pull Secrets a Clouddriver may rely on.
func (s *sources) inheritingServiceAccounts() (names []string) {
	if s.Spinnaker == nil {
		return nil
	}
	for _, d := range s.Spinnaker.Clouddrivers {
		// A deployed pod's Secrets can be from an earlier install, so only the base shows that they are the user's.
		if pod := d.Spec.Template.Spec; s.Base.Spinnaker == nil || len(pod.ImagePullSecrets) == 0 {
			names = append(names, cmp.Or(pod.ServiceAccountName, pod.DeprecatedServiceAccount, "default"))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// readPullSecrets returns the pull Secrets of a ServiceAccount in the base and in the cluster, where a controller may
// have added more. It reports whether either has the ServiceAccount.
func (s *sources) readPullSecrets(ctx context.Context, name string) (names []string, found bool, err error) {
	var deployed corev1.ServiceAccount
	if s.cluster != nil {
		found, err = s.cluster.get(ctx, s.Namespace, "serviceaccounts", name, &deployed)
		if report.HasReason(err, report.Denied) {
			err = report.Errorf(report.Denied, "context %q cannot read the image pull Secrets of ServiceAccount %s, "+
				"which Clouddriver must keep; ask for permission to get serviceaccounts in namespace %q, %s",
				s.Context, name, s.Namespace, offlineHint)
		}
	}
	declared, isInBase := s.Base.ServiceAccounts[name]
	for _, secret := range slices.Concat(declared.ImagePullSecrets, deployed.ImagePullSecrets) {
		if name := s.Base.SecretNameWithoutHash(secret.Name); name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names, found || isInBase, err
}

// PullSecrets returns the image pull Secrets to add to a pod that runs one of Fairlead's images.
func (b BridgeSettings) PullSecrets(isClouddriver bool) []string {
	switch {
	case b.PullSecret == "":
		return nil
	case isClouddriver:
		return append([]string{b.PullSecret}, b.InheritedPullSecrets...)
	}
	return []string{b.PullSecret}
}
