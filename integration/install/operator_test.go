package install

import (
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
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/fairlead/fairlead/internal/testing/must"
)

const operatorGuide = "operator/README.md"

// spinnakerService returns a SpinnakerService in an operator's API group, without patches or profiles.
func spinnakerService(group string) string {
	return `apiVersion: ` + group + `/v1alpha2
kind: SpinnakerService
metadata: {name: spinnaker, namespace: spinnaker}
spec:
  spinnakerConfig:
    config: {version: 2026.2.3}
`
}

// otherPluginConfig extends spinnakerService with a user's own plugin and patches.
const otherPluginConfig = `    profiles:
      clouddriver:
        spinnaker:
          extensibility:
            plugins-root-path: /opt/clouddriver/plugins
            plugins: {Acme.Other: {enabled: true}}
  kustomize:
    clouddriver-rw:
      deployment:
        patchesStrategicMerge:
          - |
            spec:
              template:
                spec:
                  initContainers: [{name: other-plugin, image: example.com/other-plugin}]
                  containers:
                    - name: clouddriver-rw
                      volumeMounts: [{name: other-plugin, mountPath: /opt/clouddriver/plugins}]
                  volumes: [{name: other-plugin, emptyDir: {}}]
`

// pluginPatch is a kustomize patch for a SpinnakerService that installs a plugin from an image, as Armory's guides do.
// It sets a whole patchesStrategicMerge list.
const pluginPatch = `apiVersion: spinnaker.io/v1alpha2
kind: SpinnakerService
metadata: {name: spinnaker, namespace: spinnaker}
spec:
  spinnakerConfig:
    service-settings:
      clouddriver: {kubernetes: {serviceAccountName: deployer}}
    profiles:
      spinnaker: {server: {compression: {enabled: true}}}
      gate: {server: {servlet: {context-path: /api}}}
      clouddriver:
        spinnaker:
          extensibility:
            pluginsRootPath: /opt/clouddriver/lib/plugins
            plugins: {Acme.Other: {enabled: true}}
  kustomize:
    clouddriver:
      deployment:
        patchesStrategicMerge:
          - |
            spec:
              template:
                spec:
                  initContainers: [{name: other-plugin, image: example.com/other-plugin}]
                  containers:
                    - name: clouddriver
                      volumeMounts: [{name: other-plugin, mountPath: /opt/clouddriver/lib/plugins}]
                  volumes: [{name: other-plugin, emptyDir: {}}]
`

// wrapperKustomization returns the kustomization that the component's header comment recommends.
func wrapperKustomization(t *testing.T) string {
	t.Helper()
	file := filepath.Join(operatorFolder, "spinnakerservice/kustomization.yaml")
	found := regexp.MustCompile(`# +(resources: .*\n)# +(components: .*\n)`).FindStringSubmatch(readFile(t, file))
	if found == nil {
		t.Fatal(file, "shows no kustomization")
	}
	return found[1] + found[2]
}

// operatorLayout returns a directory with the recommended layout: the user's kustomization in your-kustomization/, and
// the wrapper with the component in install/. The files, keyed by relative path, are added or replace the defaults.
func operatorLayout(t *testing.T, service string, files map[string]string) string {
	t.Helper()
	root := t.TempDir()
	must.NoError(t, os.CopyFS(filepath.Join(root, "install/fairlead"),
		os.DirFS(filepath.Join(operatorFolder, "spinnakerservice"))))
	all := map[string]string{
		"your-kustomization/spinnakerservice.yml": service,
		"your-kustomization/kustomization.yaml":   "resources: [spinnakerservice.yml]\n",
		"install/kustomization.yaml":              wrapperKustomization(t),
	}
	maps.Copy(all, files)
	for name, content := range all {
		must.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o700))
		must.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(content), 0o600))
	}
	return root
}

// buildLayout builds the wrapper of an operatorLayout. It returns the SpinnakerService and the other objects.
func buildLayout(t *testing.T, root string) (service *object, others []*object) {
	t.Helper()
	all := renderObjects(t, func() ([]byte, error) { return Kustomize(filepath.Join(root, "install")) })
	i := slices.IndexFunc(all, func(o *object) bool { return o.GetKind() == "SpinnakerService" })
	if i < 0 {
		t.Fatalf("no SpinnakerService in %v", all)
	}
	return all[i], slices.Delete(slices.Clone(all), i, i+1)
}

// buildWithComponent builds the operator component on top of a SpinnakerService.
func buildWithComponent(t *testing.T, text string) (service *object, others []*object) {
	t.Helper()
	service, others = buildLayout(t, operatorLayout(t, text, nil))
	if len(others) != 2 {
		t.Fatalf("want a Service and a ConfigMap: %v", others)
	}
	return service, others
}

// renderOperatorService returns the Deployment that the Operator generates for a Clouddriver service, and its profile.
func renderOperatorService(t *testing.T, service *object, name string) (d *appsv1.Deployment, profile string) {
	t.Helper()
	empty := filepath.Join(t.TempDir(), "empty.yml")
	must.NoError(t, os.WriteFile(empty, []byte("{}"), 0o600))
	generated, err := HalyardDeployment(name, empty, empty)
	must.NoError(t, err)
	d, err = OperatorDeployment(service, generated)
	must.NoError(t, err)
	keys, _, err := unstructured.NestedMap(service.Object, "spec", "spinnakerConfig", "profiles", "clouddriver")
	must.NoError(t, err)
	return d, asYAML(t, keys)
}

func operatorManifests(t *testing.T) (*appsv1.Deployment, []*object) {
	return operatorService(t, "spin-clouddriver")
}

// operatorService returns the manifests of a Clouddriver service with the Fairlead component.
func operatorService(t *testing.T, name string) (*appsv1.Deployment, []*object) {
	t.Helper()
	service, all := buildWithComponent(t, spinnakerService("spinnaker.io"))
	d, profile := renderOperatorService(t, service, name)
	return d, append(all, halyardProfiles(profile))
}

func TestOperatorComponent_KeepsUserPatchesAndPlugins(t *testing.T) {
	service, _ := buildWithComponent(t, spinnakerService("spinnaker.armory.io")+otherPluginConfig)
	if got := service.GetAPIVersion() + " " + service.GetName(); got != "spinnaker.armory.io/v1alpha2 spinnaker" {
		t.Errorf("the SpinnakerService has become %s", got)
	}
	d, profile := renderOperatorService(t, service, "spin-clouddriver-rw")
	for _, want := range []string{"plugins-root-path: /opt/clouddriver/plugins\n", "Acme.Other:", "Fairlead.Bridge:"} {
		if !strings.Contains(profile, want) {
			t.Errorf("%q is not in the profile:\n%s", want, profile)
		}
	}
	pod := &Pod{Spec: d.Spec.Template.Spec}
	for _, name := range []string{"other-plugin", "fairlead-plugin", "fairlead-bridge"} {
		_, err := pod.Container(name)
		must.NoError(t, err)
	}
	mounted := map[string]string{}
	for _, m := range pod.Spec.Containers[0].VolumeMounts {
		mounted[m.MountPath] = m.Name
	}
	if mounted["/opt/clouddriver/plugins"] != "other-plugin" ||
		mounted["/opt/clouddriver/plugins/fairlead-clouddriver-plugin.jar"] != "fairlead-plugin" {
		t.Errorf("Clouddriver mounts %v", mounted)
	}
	// Applying the component to its own output, as exported from a cluster, must not duplicate any patch.
	if reapplied, _ := buildWithComponent(t, asYAML(t, service.Object)); asYAML(t, reapplied.Object) != asYAML(t,
		service.Object) {
		t.Errorf("applying the component twice gives\n%s", asYAML(t, reapplied.Object))
	}
}

func TestOperatorComponent_ServiceSelectsDeployingPods(t *testing.T) {
	for _, service := range []string{"", "-rw", "-ro", "-ro-deck", "-caching"} {
		d, all := operatorService(t, "spin-clouddriver"+service)
		forAgents := findObject[corev1.Service](t, all, "Service", "spin-clouddriver-grpc")
		selector := labels.SelectorFromSet(forAgents.Spec.Selector)
		if got := selector.Matches(labels.Set(d.Spec.Template.Labels)); got != (service == "" || service == "-rw") {
			t.Errorf("the Service selects spin-clouddriver%s: %t", service, got)
		}
	}
}

// containerNames returns the names of a Deployment's init containers and containers, sorted.
func containerNames(d *appsv1.Deployment) []string {
	var names []string
	for _, c := range slices.Concat(d.Spec.Template.Spec.InitContainers, d.Spec.Template.Spec.Containers) {
		names = append(names, c.Name)
	}
	slices.Sort(names)
	return names
}

func TestOperatorComponent_SurvivesTopLevelPatch(t *testing.T) {
	service, _ := buildLayout(t, operatorLayout(t, spinnakerService("spinnaker.io"), map[string]string{
		"your-kustomization/plugin.yml":         pluginPatch,
		"your-kustomization/kustomization.yaml": "resources: [spinnakerservice.yml]\npatches: [{path: plugin.yml}]\n",
	}))
	d, _ := renderOperatorService(t, service, "spin-clouddriver")
	want := []string{"clouddriver", "fairlead-bridge", "fairlead-plugin", "other-plugin"}
	if got := containerNames(d); !slices.Equal(got, want) {
		t.Errorf("containers = %v, want %v", got, want)
	}
	for path, want := range map[string]any{
		"service-settings/clouddriver/kubernetes/serviceAccountName":                   "deployer",
		"profiles/spinnaker/server/compression/enabled":                                true,
		"profiles/gate/server/servlet/context-path":                                    "/api",
		"profiles/clouddriver/spinnaker/extensibility/pluginsRootPath":                 "/opt/clouddriver/lib/plugins",
		"profiles/clouddriver/spinnaker/extensibility/plugins/Acme.Other/enabled":      true,
		"profiles/clouddriver/spinnaker/extensibility/plugins/Fairlead.Bridge/enabled": true,
	} {
		got, _, err := unstructured.NestedFieldNoCopy(service.Object,
			strings.Split("spec/spinnakerConfig/"+path, "/")...)
		must.NoError(t, err)
		if got != want {
			t.Errorf("%s = %v, want %v", path, got, want)
		}
	}
}

// Kustomize applies a kustomization's patches after its components. This is why the component needs a wrapper.
func TestOperatorComponent_IsDroppedByPatchInSameKustomization(t *testing.T) {
	service, _ := buildLayout(t, operatorLayout(t, spinnakerService("spinnaker.io"), map[string]string{
		"install/plugin.yml":         pluginPatch,
		"install/kustomization.yaml": wrapperKustomization(t) + "patches: [{path: plugin.yml}]\n",
	}))
	d, _ := renderOperatorService(t, service, "spin-clouddriver")
	if got, want := containerNames(d), []string{"clouddriver", "other-plugin"}; !slices.Equal(got, want) {
		t.Errorf("containers = %v, want %v", got, want)
	}
}

func TestOperatorComponent_FollowsSpinnakerServiceNamespace(t *testing.T) {
	for want, field := range map[string]string{"delivery": ", namespace: delivery", "": ""} {
		service, others := buildWithComponent(t,
			strings.Replace(spinnakerService("spinnaker.io"), ", namespace: spinnaker", field, 1))
		for _, o := range append(others, service) {
			if got := o.GetNamespace(); got != want {
				t.Errorf("%s %s: namespace = %q, want %q", o.GetKind(), o.GetName(), got, want)
			}
		}
	}
}

// The operator writes the spinnaker profile to spinnaker-local.yml, which Halyard mounts in every Java service.
func TestOperatorComponent_RaisesHeaderLimitOfAllServices(t *testing.T) {
	service, _ := buildWithComponent(t, spinnakerService("spinnaker.io"))
	got, _, err := unstructured.NestedStringMap(service.Object, "spec", "spinnakerConfig", "profiles", "spinnaker",
		"server")
	must.NoError(t, err)
	want := map[string]string{"max-http-request-header-size": "256KB", "max-http-header-size": "256KB"}
	if !maps.Equal(got, want) {
		t.Errorf("server = %v, want %v", got, want)
	}
}

// OpenShift rejects pods with fixed IDs, so user.yml must be the only file that sets them.
func TestOperatorComponent_WorksWithoutFixedIDs(t *testing.T) {
	withoutIDs := regexp.MustCompile(`(?m)^ +securityContext: .*\n`).ReplaceAllString(
		readFile(t, filepath.Join(operatorFolder, "spinnakerservice/user.yml")), "")
	fixed, _ := buildWithComponent(t, spinnakerService("spinnaker.io"))
	assigned, _ := buildLayout(t, operatorLayout(t, spinnakerService("spinnaker.io"),
		map[string]string{"install/fairlead/user.yml": withoutIDs}))
	for _, suffix := range []string{"", "-rw", "-ro", "-ro-deck", "-caching"} {
		want, _ := renderOperatorService(t, fixed, "spin-clouddriver"+suffix)
		pod := &want.Spec.Template.Spec
		if pod.SecurityContext == nil || pod.SecurityContext.FSGroup == nil {
			t.Fatalf("%s has no fsGroup by default", want.Name)
		}
		pod.SecurityContext = nil
		for _, c := range []corev1.Container{pod.InitContainers[0], pod.Containers[1]} {
			if c.SecurityContext.RunAsUser == nil || c.SecurityContext.RunAsGroup == nil {
				t.Errorf("%s: container %s has no user or group by default", want.Name, c.Name)
			}
			c.SecurityContext.RunAsUser, c.SecurityContext.RunAsGroup = nil, nil
		}
		if got, _ := renderOperatorService(t, assigned, want.Name); asYAML(t, got) != asYAML(t, want) {
			t.Errorf("without fixed IDs:\n%s\nwant:\n%s", asYAML(t, got), asYAML(t, want))
		}
	}
}

// testOperatorComponent installs and removes the component on an API server that validates with the operator's schema.
// Armory's operator has the same schema in its own API group.
func (x *fixture) testOperatorComponent(t *testing.T) {
	x.createNamespace(t, "spinnaker")
	for group, own := range map[string]string{"spinnaker.io": otherPluginConfig, "spinnaker.armory.io": ""} {
		definition := strings.ReplaceAll(readFile(t, "testdata/operator/crd.yaml"), "spinnaker.io", group)
		x.apply(t, renderObjects(t, func() ([]byte, error) { return []byte(definition), nil }))
		userService := spinnakerService(group) + own
		root := operatorLayout(t, userService, nil)
		output := x.shell(t, fmt.Sprintf(`cd %[2]q
exec 3>&1 >log 2>&1
trap '[ $? = 0 ] || cat log >&3' EXIT
until kubectl get spinnakerservices.%[1]s -A; do :; done
kubectl apply -k your-kustomization
kubectl apply -k install
kubectl get -f your-kustomization/spinnakerservice.yml -o json >&3
kubectl apply -k your-kustomization
kubectl get -f your-kustomization/spinnakerservice.yml -o json >&3
kubectl -n spinnaker delete service/spin-clouddriver-grpc configmap/fairlead-bridge-config
`, group, root))
		live := renderObjects(t, func() ([]byte, error) { return []byte(output), nil })
		installed, _ := buildLayout(t, root)
		for i, want := range []*object{installed, renderObjects(t, func() ([]byte, error) {
			return []byte(userService), nil
		})[0]} {
			if a, b := asYAML(t, want.Object["spec"]), asYAML(t, live[i].Object["spec"]); a != b {
				t.Errorf("%s, %s: the API server has\n%s\nwant\n%s", group,
					[]string{"installed", "removed"}[i], b, a)
			}
		}
	}
}
