package install

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// installPath is a method of installing Fairlead into Spinnaker.
type installPath struct {
	name string
	// deployment returns Clouddriver's Deployment and the resources that it refers to. The Secret fairlead-keys may be
	// missing.
	deployment func(t *testing.T) (*appsv1.Deployment, []*object)
	// bridges returns the Deployment of standalone bridges. It is nil if the bridge is a sidecar.
	bridges func(t *testing.T, all []*object) *appsv1.Deployment
}

// sidecarInstallPaths and standaloneInstallPath install what users get, which is the output of "fairlead install".
var sidecarInstallPaths, standaloneInstallPath = sourceInstaller.sidecarPaths(), sourceInstaller.standalonePath()

// checkedInPaths use the manifests in the repository directly.
var checkedInPaths = []installPath{{name: "Halyard", deployment: halyardManifests},
	{name: "Operator", deployment: operatorManifests}, {name: "spinnaker-kustomize", deployment: kustomizeManifests}}

const halyardFolder, operatorFolder = "../../halyard", "../../operator"

func halyardManifests(t *testing.T) (*appsv1.Deployment, []*object) {
	profile := readFile(t, filepath.Join(halyardFolder, "clouddriver-local.yml"))
	d, _ := halyardService(t, "spin-clouddriver", filepath.Join(halyardFolder, "config.yml"), profile)
	return d, append(bridgeConfig(t), halyardProfiles(profile))
}

// halyardProfiles returns a Secret with the given local profile, and with the plugin settings of the profile that
// Halyard generates (SpringProfileFactory).
func halyardProfiles(local string) *object {
	return newSecret("spin-clouddriver-files", map[string]string{"clouddriver-local.yml": local,
		"clouddriver.yml": "spinnaker: {extensibility: {plugins-root-path: /opt/clouddriver/plugins}}"})
}

// halyardService returns the manifests of one Clouddriver service, with the profile that all services share.
func halyardService(t *testing.T, service, config, profile string) (*appsv1.Deployment, []*object) {
	t.Helper()
	d, err := HalyardDeployment(service, config, filepath.Join(halyardFolder, "service-settings-clouddriver.yml"))
	must.NoError(t, err)
	return d, append(bridgeConfig(t), newSecret("spin-clouddriver-files",
		map[string]string{"clouddriver-local.yml": profile}))
}

// bridgeConfig returns the user-editable ConfigMap that the guides apply alongside Spinnaker.
func bridgeConfig(t *testing.T) []*object {
	t.Helper()
	return renderObjects(t, func() ([]byte, error) {
		return os.ReadFile(filepath.Join(operatorFolder, "bridge-config.yml"))
	})
}

// kustomizeComponent builds a Fairlead component on top of the spinnaker-kustomize base.
func kustomizeComponent(t *testing.T, component string) []*object {
	t.Helper()
	root := t.TempDir()
	must.NoError(t, os.CopyFS(filepath.Join(root, "base"), os.DirFS(kustomizeBase)))
	must.NoError(t, os.CopyFS(filepath.Join(root, "fairlead"), os.DirFS(filepath.Join(operatorFolder, component))))
	must.NoError(t, os.WriteFile(filepath.Join(root, "kustomization.yaml"),
		[]byte("namespace: spinnaker\nresources: [base]\ncomponents: [fairlead]\n"), 0o600))
	return renderObjects(t, func() ([]byte, error) { return Kustomize(root) })
}

func kustomizeManifests(t *testing.T) (*appsv1.Deployment, []*object) {
	all := kustomizeComponent(t, "kustomize")
	return deploymentOf(t, all, "clouddriver"), all
}

func newSecret(name string, data map[string]string) *object {
	text := map[string]any{}
	for key, value := range data {
		text[key] = value
	}
	return &object{Object: map[string]any{"apiVersion": "v1", "kind": "Secret",
		"metadata": map[string]any{"name": name, "namespace": "spinnaker"}, "stringData": text}}
}

func asYAML(t *testing.T, value any) string {
	t.Helper()
	text, err := yaml.Marshal(value)
	must.NoError(t, err)
	return string(text)
}

// testSpinnakerManifests checks that the API server accepts the manifests that are applied alongside Spinnaker, and the
// Deployment of each install path.
func (x *fixture) testSpinnakerManifests(t *testing.T) {
	for _, file := range []string{"service.yml", "service-beside-armory.yml", "bridge-config.yml", "uninstall.yml"} {
		x.apply(t, renderObjects(t, func() ([]byte, error) { return os.ReadFile(filepath.Join(operatorFolder, file)) }))
	}
	for _, component := range []string{"kustomize", "kustomize-bridges"} {
		x.apply(t, kustomizeComponent(t, component))
	}
	x.applyPodMonitors(t)
	for _, path := range sidecarInstallPaths {
		d, _ := path.deployment(t)
		d.APIVersion, d.Kind, d.Name, d.Namespace = "apps/v1", "Deployment", "clouddriver-"+strings.ToLower(path.name),
			"spinnaker"
		content, err := yaml.Marshal(d)
		must.NoError(t, err)
		x.apply(t, renderObjects(t, func() ([]byte, error) { return content, nil }))
	}
}

// applyPodMonitors applies the PodMonitors for bridges and agents. The API server rejects fields that are not in the
// Prometheus Operator's schema.
func (x *fixture) applyPodMonitors(t *testing.T) {
	x.apply(t, renderObjects(t, func() ([]byte, error) { return os.ReadFile("testdata/operator/podmonitor.yaml") }))
	x.shell(t, "kubectl wait --for=condition=Established --timeout=60s customresourcedefinition/podmonitors.monitoring.coreos.com && until kubectl get podmonitors -A; do :; done")
	chart := renderObjects(t, func() ([]byte, error) {
		return helmTemplate(chartDirectory, "prod", "spinnaker", chartValues(t, "podMonitor: {enabled: true}"))
	})
	x.apply(t, slices.DeleteFunc(chart, func(o *object) bool { return o.GetKind() != "PodMonitor" }))
	x.apply(t, renderObjects(t, func() ([]byte, error) {
		return os.ReadFile(filepath.Join(operatorFolder, "monitoring/podmonitor.yml"))
	}))
	if names := strings.Fields(x.shell(t, "kubectl -n spinnaker get podmonitors -o name")); len(names) != 2 {
		t.Errorf("PodMonitors of agents and bridges: %v", names)
	}
}

func TestHalyard_RejectsUnknownFields(t *testing.T) {
	for text, want := range map[string]string{
		"deploymentEnvironment: {sidecars: {spin-clouddriver: [{name: a, image: b}]}}":          "field image not found",
		"deploymentEnvironment: {sidecars: {spin-clouddriver: [{name: a, port: grpc}]}}":        "cannot unmarshal",
		"deploymentEnvironment: {initContainers: {spin-clouddriver: [{name: a, imag: b}]}}":     `unknown field "imag"`,
		"deploymentEnvironment: {sideCars: {}}":                                                 "field sideCars not found",
		"deploymentEnvironment: {sidecars: {spin-clouddriver: [{env: [{name: A, value: b}]}]}}": "cannot unmarshal",
	} {
		file := filepath.Join(t.TempDir(), "config.yml")
		must.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		_, err := HalyardDeployment("spin-clouddriver", file,
			filepath.Join(halyardFolder, "service-settings-clouddriver.yml"))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

// highlyAvailablePaths returns an Operator install path for each service of a split Clouddriver.
func highlyAvailablePaths() (paths []installPath) {
	for _, service := range []string{"spin-clouddriver-rw", "spin-clouddriver-ro", "spin-clouddriver-ro-deck",
		"spin-clouddriver-caching"} {
		paths = append(paths,
			installPath{name: "Operator, " + service, deployment: func(t *testing.T) (*appsv1.Deployment, []*object) {
				return operatorService(t, service)
			}})
	}
	return paths
}

// TestInstallPaths_ConfigureSameBridge checks that all paths configure the bridge identically, except where Spinnaker's
// service names differ.
func TestInstallPaths_ConfigureSameBridge(t *testing.T) {
	t.Run("checked in", func(t *testing.T) { compareBridges(t, slices.Concat(checkedInPaths, highlyAvailablePaths())) })
	t.Run("generated", func(t *testing.T) { compareBridges(t, sidecarInstallPaths) })
}

func compareBridges(t *testing.T, paths []installPath) {
	var first []string
	for _, path := range paths {
		d, _ := path.deployment(t)
		for i, c := range d.Spec.Template.Spec.Containers {
			if c.Image == "" || i == 0 && !strings.HasPrefix(c.Name, "clouddriver") {
				t.Errorf("%s: container %d is %q of image %q", path.name, i, c.Name, c.Image)
			}
		}
		p := &Pod{Spec: d.Spec.Template.Spec}
		c, err := p.Container("fairlead-bridge")
		must.NoError(t, err)
		var variables []string
		for _, e := range c.Env {
			if !slices.Contains([]string{"FAIRLEAD_DATABASE_DSN", "FAIRLEAD_AGENTS_TLS_NAMES", "FAIRLEAD_FIAT_URL"},
				e.Name) {
				variables = append(variables, e.Name+"="+e.Value)
			}
		}
		slices.Sort(variables)
		if first == nil {
			first = variables
		}
		if !slices.Equal(first, variables) {
			t.Errorf("%s: variables %v, want %v", path.name, variables, first)
		}
		if grace := d.Spec.Template.Spec.TerminationGracePeriodSeconds; grace == nil || *grace < 11*60+30 {
			t.Errorf("%s: the pod's grace period is %v seconds, which is less than plugin.shutdownTimeout and the bridge's own drain",
				path.name, grace)
		}
		// The checked-in manifests must fit any image, and spinnaker-kustomize has its own security context.
		var want corev1.PodSecurityContext
		if strings.HasSuffix(t.Name(), "/checked_in") {
			want.FSGroup = new(int64(10111))
		}
		s := cmp.Or(d.Spec.Template.Spec.SecurityContext, &corev1.PodSecurityContext{})
		if path.name != "spinnaker-kustomize" && s.String() != want.String() {
			t.Errorf("%s: the pod has the security context %+v", path.name, s)
		}
	}
}

// TestInstallPaths_MountBridgeConfig checks that each path mounts fairlead-bridge.yml where its bridge reads it. The
// pod must also start without the ConfigMap, except with Halyard, which does not support optional volumes.
func TestInstallPaths_MountBridgeConfig(t *testing.T) {
	for _, path := range append(append(slices.Clone(sidecarInstallPaths), highlyAvailablePaths()...),
		standaloneInstallPath) {
		d, all := path.deployment(t)
		fiat := "http://spin-fiat:7003"
		if strings.Contains(path.name, "kustomize") || path.bridges != nil {
			fiat = "http://fiat:7003" // spinnaker-kustomize's Service
		}
		if path.bridges != nil {
			d = path.bridges(t, all)
		}
		p := &Pod{Spec: d.Spec.Template.Spec, Namespace: "spinnaker", Dir: t.TempDir(),
			Objects: append(slices.Clone(all), installKeys(), newSecret("fairlead-plugin-certificate", nil))}
		variable := func(name string) string { return bridgeVariable(t, p, name) }
		if got := variable("FAIRLEAD_FIAT_URL"); got != fiat {
			t.Errorf("%s: Fiat is at %q, want %s", path.name, got, fiat)
		}
		must.NoError(t, p.Prepare())
		file := p.Path(variable("FAIRLEAD_CONFIG"))
		if !strings.Contains(readFile(t, file), "policies:") {
			t.Errorf("%s: %s does not mention policies", path.name, file)
		}
		p.Dir = t.TempDir()
		p.Objects = slices.DeleteFunc(p.Objects, func(o *object) bool {
			return o.GetName() == "fairlead-bridge-config" &&
				o.GetKind() == "ConfigMap"
		})
		if err := p.Prepare(); (err != nil) != (path.name == "Halyard") {
			t.Errorf("%s, without the ConfigMap: %v", path.name, err)
		}
	}
}

// TestMigrationService_DoesNotConflictWithArmory checks that the Service for the migration period uses neither the name
// nor the target port of Armory's Service, and selects the same pods as the final Service.
func TestMigrationService_DoesNotConflictWithArmory(t *testing.T) {
	service := func(file, name string) *corev1.Service {
		return findObject[corev1.Service](t, renderObjects(t, func() ([]byte, error) {
			return os.ReadFile(filepath.Join(operatorFolder, file))
		}), "Service", name)
	}
	after := service("service.yml", "spin-clouddriver-grpc")
	beside := service("service-beside-armory.yml", "fairlead-grpc")
	if !maps.Equal(after.Spec.Selector, beside.Spec.Selector) || !beside.Spec.PublishNotReadyAddresses {
		t.Errorf("it selects %v, and the one for afterwards %v", beside.Spec.Selector, after.Spec.Selector)
	}
	if port := beside.Spec.Ports[0]; port.Port != 9091 || port.TargetPort.IntVal != 9191 {
		t.Errorf("port %d leads to %s, where the other plugin listens or nobody does", port.Port, &port.TargetPort)
	}
}

// TestAgentService_SelectsBridges checks that each path's Service targets the agent port of the bridge pods. It must
// include unready pods only for sidecars, whose readiness depends on Clouddriver.
func TestAgentService_SelectsBridges(t *testing.T) {
	beside := renderObjects(t, func() ([]byte, error) {
		return os.ReadFile(filepath.Join(operatorFolder, "service.yml"))
	})
	for _, path := range append(slices.Clone(sidecarInstallPaths), standaloneInstallPath) {
		d, all := path.deployment(t)
		name := "spin-clouddriver-grpc"
		if path.bridges != nil {
			d, name = path.bridges(t, all), "fairlead-bridge-grpc"
		}
		s := findObject[corev1.Service](t, append(slices.Clone(all), beside...), "Service", name)
		if want := path.bridges == nil; s.Spec.PublishNotReadyAddresses != want {
			t.Errorf("%s: publishNotReadyAddresses of Service %s must be %t", path.name, name, want)
		}
		if !labels.SelectorFromSet(s.Spec.Selector).Matches(labels.Set(d.Spec.Template.Labels)) {
			t.Errorf("%s: Service %s selects %v, and the pods have %v", path.name, name, s.Spec.Selector,
				d.Spec.Template.Labels)
		}
		bridge, err := (&Pod{Spec: d.Spec.Template.Spec}).Container("fairlead-bridge")
		must.NoError(t, err)
		if !slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool {
			return p.Port == 9091 && slices.ContainsFunc(bridge.Ports, func(c corev1.ContainerPort) bool {
				return c.ContainerPort == 9091 && (p.TargetPort.IntVal == 9091 || p.TargetPort.StrVal == c.Name)
			})
		}) {
			t.Errorf("%s: ports %v of Service %s do not lead to those of the bridge, %v", path.name, s.Spec.Ports, name,
				bridge.Ports)
		}
	}
}

// TestInstall_AdvertisesAServiceThatIsInTheCertificate checks the address that "fairlead agent join" gives to agents.
func TestInstall_AdvertisesAServiceThatIsInTheCertificate(t *testing.T) {
	for _, path := range append(slices.Clone(sidecarInstallPaths), standaloneInstallPath) {
		d, all := path.deployment(t)
		if path.bridges != nil {
			d = path.bridges(t, all)
		}
		pod := &Pod{Spec: d.Spec.Template.Spec}
		address := bridgeVariable(t, pod, "FAIRLEAD_AGENTS_ADVERTISE")
		service, _ := strings.CutSuffix(address, ".spinnaker.svc:9091")
		findObject[corev1.Service](t, all, "Service", service)
		names := strings.Split(bridgeVariable(t, pod, "FAIRLEAD_AGENTS_TLS_NAMES"), ",")
		if !slices.Contains(names, service+".spinnaker.svc") {
			t.Errorf("%s: the address is %s, and the names are %v", path.name, address, names)
		}
	}
}

// bridgeVariable returns the value of a variable of a pod's bridge, or "" if it is not set.
func bridgeVariable(t *testing.T, pod *Pod, name string) string {
	t.Helper()
	bridge, err := pod.Container("fairlead-bridge")
	must.NoError(t, err)
	if i := slices.IndexFunc(bridge.Env, func(e corev1.EnvVar) bool { return e.Name == name }); i >= 0 {
		return bridge.Env[i].Value
	}
	return ""
}

// TestPodMonitor_ScrapesBridgeOfEachInstallPath evaluates operator/monitoring/podmonitor.yml like the Prometheus
// Operator, for the pods of each path.
func TestPodMonitor_ScrapesBridgeOfEachInstallPath(t *testing.T) {
	monitor := renderObjects(t, func() ([]byte, error) {
		return os.ReadFile(filepath.Join(operatorFolder, "monitoring/podmonitor.yml"))
	})[0]
	var spec struct {
		Selector            metav1.LabelSelector `json:"selector"`
		PodMetricsEndpoints []struct {
			Relabelings []struct{ Regex, Replacement, Action string }
		}
	}
	text, err := yaml.Marshal(monitor.Object["spec"])
	must.NoError(t, err)
	must.NoError(t, yaml.Unmarshal(text, &spec))
	selector, err := metav1.LabelSelectorAsSelector(&spec.Selector)
	must.NoError(t, err)
	for _, path := range append(append(slices.Clone(sidecarInstallPaths), highlyAvailablePaths()...),
		standaloneInstallPath) {
		d, all := path.deployment(t)
		if path.bridges != nil {
			d = path.bridges(t, all)
		}
		if !selector.Matches(labels.Set(d.Spec.Template.Labels)) {
			t.Errorf("%s: %s does not select %v", path.name, selector, d.Spec.Template.Labels)
		}
		bridge, err := (&Pod{Spec: d.Spec.Template.Spec}).Container("fairlead-bridge")
		must.NoError(t, err)
		i := slices.IndexFunc(bridge.Env, func(e corev1.EnvVar) bool { return e.Name == "FAIRLEAD_METRICS_ADDRESS" })
		for _, endpoint := range spec.PodMetricsEndpoints {
			keep, address := endpoint.Relabelings[0], endpoint.Relabelings[1]
			target := regexp.MustCompile("^"+address.Regex+"$").ReplaceAllString("10.0.0.1:9091", address.Replacement)
			if keep.Action != "keep" || keep.Regex != bridge.Name || target != "10.0.0.1"+bridge.Env[i].Value {
				t.Errorf("%s: container %s is scraped at %s, and has its metrics at %s", path.name, keep.Regex, target,
					bridge.Env[i].Value)
			}
		}
	}
}

// TestHalyard_MountsVolumesForStandaloneBridges compares Halyard's service settings for standalone bridges with the
// spinnaker-kustomize component, which other tests run.
func TestHalyard_MountsVolumesForStandaloneBridges(t *testing.T) {
	config := filepath.Join(t.TempDir(), "config.yml")
	text, _, found := strings.Cut(readFile(t, filepath.Join(halyardFolder, "config.yml")), "  sidecars:\n")
	if !found {
		t.Fatal("config.yml has no sidecars at its end")
	}
	must.NoError(t, os.WriteFile(config, []byte(text), 0o600))
	byHalyard, err := HalyardDeployment("spin-clouddriver", config,
		filepath.Join(halyardFolder, "service-settings-clouddriver-bridges.yml"))
	must.NoError(t, err)
	mounted := func(d *appsv1.Deployment) map[string]string {
		c, err := (&Pod{Spec: d.Spec.Template.Spec}).Container("clouddriver")
		must.NoError(t, err)
		all := map[string]string{}
		for _, m := range c.VolumeMounts {
			v := d.Spec.Template.Spec.Volumes[slices.IndexFunc(d.Spec.Template.Spec.Volumes,
				func(v corev1.Volume) bool { return v.Name == m.Name })]
			switch {
			case strings.HasPrefix(m.MountPath, "/opt/spinnaker/config"): // Spinnaker's own configuration
			case v.Secret != nil:
				all[m.MountPath] = "Secret " + v.Secret.SecretName
			default:
				all[m.MountPath] = fmt.Sprintf("emptyDir: %t", v.EmptyDir != nil)
			}
		}
		return all
	}
	byKustomize := deploymentOf(t, kustomizeComponent(t, "kustomize-bridges"), "clouddriver")
	if a, b := mounted(byHalyard), mounted(byKustomize); !maps.Equal(a, b) || len(a) != 3 {
		t.Errorf("Halyard mounts %v, spinnaker-kustomize %v", a, b)
	}
	// Halyard sets no file mode, so Clouddriver can read its certificate without a group.
	if s := byHalyard.Spec.Template.Spec.SecurityContext; s != nil && s.Size() > 0 {
		t.Errorf("Halyard: the pod has the security context %+v", s)
	}
	for method, d := range map[string]*appsv1.Deployment{"spinnaker-kustomize": byKustomize,
		"an operator's patch": deploymentOf(t, renderObjects(t, func() ([]byte, error) {
			return os.ReadFile(filepath.Join(operatorFolder, "kustomize-bridges/deployment.yml"))
		}), "clouddriver")} {
		if s := d.Spec.Template.Spec.SecurityContext; s == nil || s.FSGroup == nil || *s.FSGroup != 10111 {
			t.Errorf("%s: Clouddriver may not read its certificate: %+v", method, s)
		}
	}
	names := map[string]bool{}
	for _, v := range byHalyard.Spec.Template.Spec.Volumes {
		if names[v.Name] {
			t.Errorf("duplicate volume %s", v.Name)
		}
		names[v.Name] = true
	}
}

// TestKustomizeComponents_UseExistingDatabaseService checks that the database address in each component is a Service of
// spinnaker-kustomize.
func TestKustomizeComponents_UseExistingDatabaseService(t *testing.T) {
	for component, deployment := range map[string]string{"kustomize": "clouddriver",
		"kustomize-bridges": "fairlead-bridge"} {
		all := kustomizeComponent(t, component)
		bridge, err := (&Pod{Spec: deploymentOf(t, all, deployment).Spec.Template.Spec}).Container("fairlead-bridge")
		must.NoError(t, err)
		i := slices.IndexFunc(bridge.Env, func(e corev1.EnvVar) bool { return e.Name == "FAIRLEAD_DATABASE_DSN" })
		server := regexp.MustCompile(`@tcp\(([^:]+):3306\)/`).FindStringSubmatch(bridge.Env[i].Value)
		if server == nil {
			t.Fatalf("%s: %s", component, bridge.Env[i].Value)
		}
		findObject[corev1.Service](t, all, "Service", server[1])
	}
}
