package install

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// The TestHalyard tests state what "hal deploy apply" of Halyard 2026.2.3 generated for the same input.

const halyardMetricStore = "metricStores: {prometheus: {enabled: true}}\n"

// halyardFile returns a file from halyard/, with the commented-out settings that start with keys enabled.
func halyardFile(t *testing.T, name string, keys ...string) string {
	t.Helper()
	text := readFile(t, filepath.Join(halyardFolder, name))
	for _, key := range keys {
		if !strings.Contains(text, "# "+key+":") {
			t.Fatalf("%s has no commented-out %s", name, key)
		}
		text = strings.Replace(text, "# "+key+":", key+":", 1)
	}
	return text
}

func tryHalyard(t *testing.T, service, config, settings string) (*appsv1.Deployment, error) {
	t.Helper()
	configFile, settingsFile := filepath.Join(t.TempDir(), "config"), filepath.Join(t.TempDir(), "settings.yml")
	must.NoError(t, os.WriteFile(configFile, []byte(config), 0o600))
	must.NoError(t, os.WriteFile(settingsFile, []byte(settings), 0o600))
	return HalyardDeployment(service, configFile, settingsFile)
}

func runHalyard(t *testing.T, service, config, settings string) corev1.PodTemplateSpec {
	t.Helper()
	d, err := tryHalyard(t, service, config, settings)
	must.NoError(t, err)
	return d.Spec.Template
}

// containersMounting returns the names of the containers that mount a volume at path.
func containersMounting(pod corev1.PodSpec, path string) []string {
	var names []string
	for _, c := range pod.Containers {
		if slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.MountPath == path }) {
			names = append(names, c.Name)
		}
	}
	return names
}

func TestHalyard_SharesBridgeVolumeWithMonitoringDaemon(t *testing.T) {
	pod := runHalyard(t, "spin-clouddriver", halyardFile(t, "config.yml")+halyardMetricStore,
		halyardFile(t, "service-settings-clouddriver.yml")).Spec
	for path, want := range map[string][]string{
		"/var/run/fairlead":        {"clouddriver", "monitoring-daemon", "fairlead-bridge"},
		"/opt/spinnaker/config":    {"clouddriver", "monitoring-daemon"},
		"/opt/clouddriver/plugins": {"clouddriver"},
		"/etc/fairlead":            {"fairlead-bridge"},
	} {
		if got := containersMounting(pod, path); !slices.Equal(got, want) {
			t.Errorf("%s is mounted in %v, want %v", path, got, want)
		}
	}
}

func TestHalyard_OmitsMonitoringDaemonIfNotMonitored(t *testing.T) {
	pod := runHalyard(t, "spin-clouddriver", halyardFile(t, "config.yml")+halyardMetricStore,
		halyardFile(t, "service-settings-clouddriver.yml", "monitored")).Spec
	want := []string{"clouddriver", "fairlead-bridge"}
	if got := containersMounting(pod, "/var/run/fairlead"); !slices.Equal(got, want) {
		t.Errorf("the plugin secret is mounted in %v, want %v", got, want)
	}
}

func TestHalyard_KeepsResourcesOfInitContainerOnly(t *testing.T) {
	pod := runHalyard(t, "spin-clouddriver", halyardFile(t, "config.yml"), "{}").Spec
	if c := pod.InitContainers[0]; c.Resources.Requests.Cpu().IsZero() || c.SecurityContext == nil {
		t.Errorf("the init container has no requests or no security context: %+v", c)
	}
	if c := pod.Containers[1]; c.ReadinessProbe != nil || c.LivenessProbe != nil || c.Resources.Size() > 0 {
		t.Errorf("the bridge has probes or resources: %+v", c)
	}
}

func TestHalyard_AppliesServiceSettingsToPod(t *testing.T) {
	pod := runHalyard(t, "spin-clouddriver", "{}",
		halyardFile(t, "service-settings-clouddriver.yml", "imagePullSecrets"))
	if got := pod.Spec.ImagePullSecrets; len(got) != 1 || got[0].Name != "registry" {
		t.Errorf("imagePullSecrets = %v, want registry", got)
	}
	pod = runHalyard(t, "spin-clouddriver", "{}",
		"kubernetes: {serviceAccountName: deployer, podLabels: {team: a}, podAnnotations: {note: b}}")
	if pod.Spec.ServiceAccountName != "deployer" || pod.Labels["team"] != "a" || pod.Annotations["note"] != "b" {
		t.Errorf("the pod lacks its service account, label or annotation: %+v", pod)
	}
}

func TestHalyard_ProbesClouddriverWithCommandByDefault(t *testing.T) {
	probe := runHalyard(t, "spin-clouddriver", "{}", "{}").Spec.Containers[0].ReadinessProbe
	if probe.Exec == nil || probe.HTTPGet != nil {
		t.Errorf("default probe = %v, want a command", probe)
	}
	settings := "kubernetes: {useExecHealthCheck: false}"
	probe = runHalyard(t, "spin-clouddriver", "{}", settings).Spec.Containers[0].ReadinessProbe
	if probe.Exec != nil || probe.HTTPGet == nil {
		t.Errorf("probe with %q = %v, want an HTTP request", settings, probe)
	}
}

func TestHalyard_LabelsPodsWithManagerAndService(t *testing.T) {
	want := map[string]string{
		"app": "spin", "cluster": "spin-clouddriver-rw", "app.kubernetes.io/name": "clouddriver-rw",
		"app.kubernetes.io/managed-by": "halyard", "app.kubernetes.io/part-of": "spinnaker",
		"app.kubernetes.io/version": halyardVersion,
	}
	if got := runHalyard(t, "spin-clouddriver-rw", "{}", "{}").Labels; !maps.Equal(got, want) {
		t.Errorf("labels = %v, want %v", got, want)
	}
}

// Later Spring profiles take precedence, so clouddriver-local.yml overrides the profile of a split service.
func TestHalyard_ActivatesLocalProfileAfterServiceProfile(t *testing.T) {
	for service, want := range map[string]string{
		"spin-clouddriver": "local", "spin-clouddriver-ro-deck": "ro-deck,local,ro-deck-local",
	} {
		env := runHalyard(t, service, "{}", "{}").Spec.Containers[0].Env
		if !slices.Contains(env, corev1.EnvVar{Name: "SPRING_PROFILES_ACTIVE", Value: want}) {
			t.Errorf("%s: env = %v, want the profiles %s", service, env, want)
		}
	}
}

// Halyard pastes the value between double quotes. A quote breaks the manifest, and a backslash starts an escape.
func TestHalyard_CannotPassQuoteOrBackslashToSidecar(t *testing.T) {
	for _, value := range []string{`a"b`, `a\tb`} {
		config := "deploymentEnvironment: {sidecars: {clouddriver: [{name: a, env: {NAME: '" + value + "'}}]}}"
		if _, err := tryHalyard(t, "spin-clouddriver", config, "{}"); err == nil ||
			!strings.Contains(err.Error(), "does not escape") {
			t.Errorf("%s: error = %v, want a rejected value", value, err)
		}
	}
}

// pluginSettings returns spinnaker.extensibility from Halyard's clouddriver.yml, overridden by one of our profiles.
func pluginSettings(t *testing.T, version, profile string) map[string]any {
	t.Helper()
	var generated, local map[string]any
	must.NoError(t, yaml.UnmarshalStrict([]byte(HalyardProfile(version)), &generated))
	must.NoError(t, yaml.UnmarshalStrict([]byte(halyardFile(t, profile)), &local))
	deepMerge(generated, local)
	settings, _, err := unstructured.NestedMap(generated, "spinnaker", "extensibility")
	must.NoError(t, err)
	return settings
}

func TestHalyardProfiles_SetPluginDirectoryForEveryVersion(t *testing.T) {
	pod := runHalyard(t, "spin-clouddriver", "{}", halyardFile(t, "service-settings-clouddriver.yml")).Spec
	for _, version := range []string{halyardVersion, "main-latest-unvalidated"} {
		for _, profile := range []string{"clouddriver-local.yml", "clouddriver-local-repository.yml"} {
			directory, _ := pluginSettings(t, version, profile)["plugins-root-path"].(string)
			if len(containersMounting(pod, directory)) == 0 {
				t.Errorf("%s with %s: plugins-root-path = %q, want the plugin volume", profile, version, directory)
			}
		}
	}
}

func TestHalyardProfiles_EnableStrictLoadingForRepository(t *testing.T) {
	settings := pluginSettings(t, halyardVersion, "clouddriver-local-repository.yml")
	if enabled, _ := settings["strict-plugin-loading"].(bool); !enabled {
		t.Errorf("strict-plugin-loading = %v, want true", settings["strict-plugin-loading"])
	}
}

func TestHalyardProfiles_RaiseHeaderLimitForEveryRelease(t *testing.T) {
	var profile map[string]map[string]string
	must.NoError(t, yaml.UnmarshalStrict([]byte(halyardFile(t, "spinnaker-local.yml")), &profile))
	for _, key := range []string{"max-http-request-header-size", "max-http-header-size"} {
		if got := profile["server"][key]; got != "256KB" {
			t.Errorf("server.%s = %q, want 256KB", key, got)
		}
	}
}
