package install

import (
	"fmt"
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

// spinnakerService is one of an operator's group, without patches and profiles.
func spinnakerService(group string) string {
	return `apiVersion: ` + group + `/v1alpha2
kind: SpinnakerService
metadata: {name: spinnaker, namespace: spinnaker}
spec:
  spinnakerConfig:
    config: {version: 2026.2.3}
`
}

// anotherPlugin continues spinnakerService for a team that has a plugin and patches of its own.
const anotherPlugin = `    profiles:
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

// guidesKustomization is the kustomization.yaml that the guide shows.
func guidesKustomization(t *testing.T) string {
	t.Helper()
	found := regexp.MustCompile(`(resources: .*\n) +(components: .*\n)`).FindStringSubmatch(read(t,
		filepath.Join("../..", operatorGuide)))
	if found == nil {
		t.Fatal(operatorGuide, "shows no kustomization")
	}
	return found[1] + found[2]
}

// withComponent builds the component for operators over a SpinnakerService.
func withComponent(t *testing.T, text string) (service *object, all []*object) {
	t.Helper()
	root := t.TempDir()
	must.NoError(t, os.CopyFS(filepath.Join(root, "fairlead"),
		os.DirFS(filepath.Join(operatorFolder, "spinnakerservice"))))
	must.NoError(t, os.WriteFile(filepath.Join(root, "spinnakerservice.yml"), []byte(text), 0o600))
	must.NoError(t, os.WriteFile(filepath.Join(root, "kustomization.yaml"), []byte(guidesKustomization(t)), 0o600))
	all = objects(t, func() ([]byte, error) { return Kustomize(root) })
	i := slices.IndexFunc(all, func(o *object) bool { return o.GetKind() == "SpinnakerService" })
	if i < 0 || len(all) != 3 {
		t.Fatalf("want the SpinnakerService, a Service and a ConfigMap: %v", all)
	}
	return all[i], slices.Delete(slices.Clone(all), i, i+1)
}

// operated is one of Clouddriver's services as the Operator makes it, and its profile.
func operated(t *testing.T, service *object, name string) (d *appsv1.Deployment, profile string) {
	t.Helper()
	empty := filepath.Join(t.TempDir(), "empty.yml")
	must.NoError(t, os.WriteFile(empty, []byte("{}"), 0o600))
	made, err := HalyardDeployment(name, empty, empty)
	must.NoError(t, err)
	d, err = OperatorDeployment(service, made)
	must.NoError(t, err)
	keys, _, err := unstructured.NestedMap(service.Object, "spec", "spinnakerConfig", "profiles", "clouddriver")
	must.NoError(t, err)
	return d, asYAML(t, keys)
}

func byOperator(t *testing.T) (*appsv1.Deployment, []*object) {
	return operatorService(t, "spin-clouddriver")
}

// operatorService is one of Clouddriver's services with our component.
func operatorService(t *testing.T, name string) (*appsv1.Deployment, []*object) {
	t.Helper()
	service, all := withComponent(t, spinnakerService("spinnaker.io"))
	d, profile := operated(t, service, name)
	return d, append(all, halyardProfiles(profile))
}

func TestComponentForOperatorsKeepsATeamsPatchesAndPlugins(t *testing.T) {
	service, _ := withComponent(t, spinnakerService("spinnaker.armory.io")+anotherPlugin)
	if got := service.GetAPIVersion() + " " + service.GetName(); got != "spinnaker.armory.io/v1alpha2 spinnaker" {
		t.Errorf("the SpinnakerService has become %s", got)
	}
	d, profile := operated(t, service, "spin-clouddriver-rw")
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
	// Somebody who starts from what the cluster has gets no patch twice.
	if again, _ := withComponent(t, asYAML(t, service.Object)); asYAML(t, again.Object) != asYAML(t, service.Object) {
		t.Errorf("a second time it makes\n%s", asYAML(t, again.Object))
	}
}

func TestComponentForOperatorsLeadsAgentsToThePodsThatDeploy(t *testing.T) {
	for _, service := range []string{"", "-rw", "-ro", "-ro-deck", "-caching"} {
		d, all := operatorService(t, "spin-clouddriver"+service)
		forAgents := find[corev1.Service](t, all, "Service", "spin-clouddriver-grpc")
		selector := labels.SelectorFromSet(forAgents.Spec.Selector)
		if got := selector.Matches(labels.Set(d.Spec.Template.Labels)); got != (service == "" || service == "-rw") {
			t.Errorf("the Service selects spin-clouddriver%s: %t", service, got)
		}
	}
}

// operator runs the guide, and goes back; the API server validates by the Operator's schema. Armory's operator has the
// same schema in a group of its own.
func (x *agentWorld) operator(t *testing.T) {
	x.namespace(t, "spinnaker")
	blocks, err := commands(operatorGuide, read(t, filepath.Join("../..", operatorGuide)))
	must.NoError(t, err)
	for group, own := range map[string]string{"spinnaker.io": anotherPlugin, "spinnaker.armory.io": ""} {
		definition := strings.ReplaceAll(read(t, "testdata/operator/crd.yaml"), "spinnaker.io", group)
		x.apply(t, objects(t, func() ([]byte, error) { return []byte(definition), nil }))
		theirs := spinnakerService(group) + own
		said := x.shell(t, here(t, fmt.Sprintf(`exec 3>&1 >log 2>&1
trap '[ $? = 0 ] || cat log >&3' EXIT
until kubectl get spinnakerservices.%[1]s -A; do :; done
cat >spinnakerservice.yml <<'EOF'
%[2]sEOF
kubectl apply -f spinnakerservice.yml
cat >kustomization.yaml <<'EOF'
%[3]sEOF
%[4]s
kubectl get -f spinnakerservice.yml -o json >&3
sed -i /^components:/d kustomization.yaml
kubectl apply -k .
kubectl get -f spinnakerservice.yml -o json >&3
kubectl -n spinnaker delete service/spin-clouddriver-grpc configmap/fairlead-bridge-config
`, group, theirs, guidesKustomization(t), strings.Join(blocks, "\n"))))
		is := objects(t, func() ([]byte, error) { return []byte(said), nil })
		with, _ := withComponent(t, theirs)
		for i, want := range []*object{with, objects(t, func() ([]byte, error) { return []byte(theirs), nil })[0]} {
			if a, b := asYAML(t, want.Object["spec"]), asYAML(t, is[i].Object["spec"]); a != b {
				t.Errorf("%s, %s: the API server has\n%s\nwant\n%s", group,
					[]string{"installed", "gone back"}[i], b, a)
			}
		}
	}
}
