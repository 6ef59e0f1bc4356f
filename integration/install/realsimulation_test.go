package install

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// simulateHalyard runs the simulation on the parts of a deployment configuration that it models.
func (s *site) simulateHalyard(service string, config map[string]any, settings string) *appsv1.Deployment {
	s.t.Helper()
	environment := map[string]any{}
	for _, key := range []string{"initContainers", "sidecars", "affinity"} {
		environment[key] = mapAt(config, "deploymentEnvironment", key)
	}
	d, err := tryHalyard(s.t, service, asYAML(s.t, map[string]any{"deploymentEnvironment": environment}), settings)
	must.NoError(s.t, err)
	return d
}

// expectSimulated compares a real Deployment with the simulation's, after the API server has added its defaults.
func (s *site) expectSimulated(service string) {
	s.t.Helper()
	actual, simulated := s.deployment(service), s.tool.simulate(s, service)
	// The simulation has no accounts, no local BOM and no customSizing.
	removeAccountFiles(&actual.Spec.Template.Spec)
	for _, labels := range []map[string]string{actual.Labels, actual.Spec.Template.Labels} {
		labels["app.kubernetes.io/version"] = strings.TrimPrefix(labels["app.kubernetes.io/version"], "local")
	}
	simulated.Spec.Template.Spec.Containers[0].Resources = actual.Spec.Template.Spec.Containers[0].Resources
	simulated.Name, simulated.Namespace = "simulated", s.namespace
	file := filepath.Join(writeFiles(s.t, map[string]string{"d.yml": asYAML(s.t, simulated)}), "d.yml")
	defaulted := &appsv1.Deployment{}
	must.NoError(s.t, yaml.Unmarshal([]byte(s.shell("kubectl create --dry-run=server -o json -f "+file)), defaulted))
	s.expectEqual("the simulation of "+service, normalizeDeployment(s.t, actual), normalizeDeployment(s.t, defaulted))
	s.expectEqual("the simulation of the plugin settings",
		pickPluginSettings(s.parse(s.profiles(actual)["clouddriver.yml"])),
		pickPluginSettings(s.parse(HalyardProfile(halyardVersion))))
}

// removeAccountFiles removes the volume in which Halyard stages the kubeconfig of its own account.
func removeAccountFiles(pod *corev1.PodSpec) {
	clouddriver := &pod.Containers[0]
	for i, mount := range clouddriver.VolumeMounts {
		if strings.HasSuffix(mount.MountPath, "/staging/dependencies") {
			pod.Volumes = slices.DeleteFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name })
			clouddriver.VolumeMounts = slices.Delete(clouddriver.VolumeMounts, i, i+1)
			return
		}
	}
}

func pickPluginSettings(profile map[string]any) []any {
	settings := mapAt(profile, "spinnaker", "extensibility")
	return []any{settings["plugins-root-path"], settings["strict-plugin-loading"]}
}

// normalizeDeployment returns the labels and the spec as YAML, without replicas, hashes and random order.
func normalizeDeployment(t *testing.T, d *appsv1.Deployment) string {
	t.Helper()
	spec := d.Spec.DeepCopy()
	spec.Replicas = nil
	sortVolumes(&spec.Template.Spec)
	for _, c := range spec.Template.Spec.Containers {
		slices.SortFunc(c.Env, func(a, b corev1.EnvVar) int { return strings.Compare(a.Name, b.Name) })
	}
	return regexp.MustCompile(`spin-[a-z-]+-files(-\d+)?`).ReplaceAllString(asYAML(t, []any{d.Labels, spec}), "files")
}
