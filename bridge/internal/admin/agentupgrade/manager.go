package agentupgrade

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/bridge/internal/admin/join"
	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/shell"
)

const helmReleaseAnnotation = "meta.helm.sh/release-name"

// findManager returns the tool that would revert a change to a Deployment, or "".
func findManager(d *appsv1.Deployment) string {
	if owner := metav1.GetControllerOf(d); owner != nil {
		return owner.Kind + " " + owner.Name
	}
	marks := slices.AppendSeq(slices.Collect(maps.Keys(d.Labels)), maps.Keys(d.Annotations))
	for _, entry := range d.ManagedFields {
		marks = append(marks, entry.Manager)
	}
	// Helm is last, because the other tools can install charts.
	for _, tool := range []struct{ prefix, name string }{
		{"argocd", "Argo CD"}, {"kustomize.toolkit.fluxcd.io/", "Flux"}, {"helm.toolkit.fluxcd.io/", "Flux"},
		{"objectset.rio.cattle.io/", "Rancher"}, {"configmanagement.gke.io/", "Config Sync"},
		{"kapp.k14s.io/", "kapp"}, {"Terraform", "Terraform"}, {helmReleaseAnnotation, "Helm"},
	} {
		if slices.ContainsFunc(marks, func(mark string) bool { return strings.HasPrefix(mark, tool.prefix) }) {
			return tool.name
		}
	}
	if name := d.Labels["app.kubernetes.io/managed-by"]; name != "" && name != "kubectl" &&
		!strings.HasPrefix(name, "kustomize") {
		return name
	}
	for _, entry := range d.ManagedFields {
		if entry.Operation == metav1.ManagedFieldsOperationApply && entry.Manager != "kubectl" {
			if fields, err := json.Marshal(entry.FieldsV1); err != nil || bytes.Contains(fields, []byte(`"f:image"`)) {
				return entry.Manager
			}
		}
	}
	return ""
}

// manualCommand returns the command that upgrades a Deployment, or "" if its source must be edited instead.
func manualCommand(s *snapshot, to target) string {
	d, image := &s.deployment, to.imageFor(s.container.Image)
	switch manager, name := findManager(d), d.Annotations[helmReleaseAnnotation]; {
	case manager == "Helm" && name != "":
		return helmCommand(s, name, to)
	case manager != "":
		return ""
	case strings.Contains(s.container.Image, "@"):
		image += "@sha256:DIGEST"
	}
	return fmt.Sprintf("kubectl -n %s set image %s %s", shell.Quote(d.Namespace), shell.Quote("deployment/"+d.Name),
		shell.Quote(s.container.Name+"="+image))
}

// helmCommand replaces image.tag and image.digest, because Helm would otherwise keep the previous image.
func helmCommand(s *snapshot, name string, to target) string {
	registry := path.Dir(to.imageFor(s.container.Image))
	command := fmt.Sprintf("helm upgrade %s %s --version %s -n %s --reset-then-reuse-values --set image.tag=",
		shell.Quote(name), shell.Quote(release.ChartReference(registry)), to.version,
		shell.Quote(s.deployment.Namespace))
	if strings.Contains(s.container.Image, "@") {
		command += ",image.digest=sha256:DIGEST"
	} else if isPinned(s.container.Image, s.sessions[0].Version) {
		command += "TAG"
	}
	if join.IsLoopbackRegistry(registry) {
		command += " --plain-http"
	}
	return command
}

// commandTemplate returns the command for an agent whose Deployment is unknown.
func commandTemplate(to target) string {
	return fmt.Sprintf("kubectl -n NAMESPACE set image deployment/NAME %s=REGISTRY/%s:%s", containerName,
		release.AgentImage, to.version)
}
