package install

import (
	"encoding/json"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// The tests in this file state what operator 1.2.5 and 1.3.1 did on a real API server.

// withoutComponent returns the Clouddriver Deployment for a SpinnakerService that does not include Fairlead.
func withoutComponent(t *testing.T, text string) *appsv1.Deployment {
	t.Helper()
	d, _ := renderOperatorService(t, renderObjects(t, func() ([]byte, error) {
		return []byte(text), nil
	})[0], "spin-clouddriver")
	return d
}

// danglingMounts returns the mounts that have no volume. The API server rejects a Deployment with such a mount.
func danglingMounts(d *appsv1.Deployment) []string {
	var dangling []string
	pod := d.Spec.Template.Spec
	for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
		for _, m := range c.VolumeMounts {
			if !slices.ContainsFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name }) {
				dangling = append(dangling, c.Name+":"+m.Name)
			}
		}
	}
	return dangling
}

func TestOperator_SetsLabelAndNamespaceWithoutPatches(t *testing.T) {
	d := withoutComponent(t, "kind: SpinnakerService\nmetadata: {name: spinnaker, namespace: delivery}\n")
	if d.Namespace != "delivery" {
		t.Errorf("namespace = %q, want delivery", d.Namespace)
	}
	for _, labels := range []map[string]string{d.Labels, d.Spec.Template.Labels} {
		if labels["app.kubernetes.io/managed-by"] != "spinnaker-operator" {
			t.Errorf("labels = %v, want managed-by spinnaker-operator", labels)
		}
	}
}

// The user's other patches run before the component's, so container 0 is Clouddriver, and a replaced list of
// containers or volumes does not remove the bridge.
func TestOperator_AppliesStrategicMergePatchesLast(t *testing.T) {
	service, _ := buildWithComponent(t, spinnakerService("spinnaker.io")+`  kustomize:
    clouddriver:
      deployment:
        patches:
          - "spec: {minReadySeconds: 1, template: {spec: {initContainers: [{name: own, image: example.com/own}]}}}"
        patchesJson6902: |
          - {op: replace, path: /spec/minReadySeconds, value: 2}
          - {op: add, path: /spec/template/spec/containers/0/workingDir, value: /work}
`)
	d, _ := renderOperatorService(t, service, "spin-clouddriver")
	want := []string{"clouddriver", "fairlead-bridge", "fairlead-plugin", "own"}
	if got := containerNames(d); !slices.Equal(got, want) {
		t.Errorf("containers = %v, want %v", got, want)
	}
	if d.Spec.MinReadySeconds != 2 {
		t.Errorf("minReadySeconds = %d, want 2 from the JSON patch", d.Spec.MinReadySeconds)
	}
	if c := d.Spec.Template.Spec.Containers[0]; c.Name != "clouddriver" || c.WorkingDir != "/work" {
		t.Errorf("container 0 is %s with workingDir %q, want clouddriver with /work", c.Name, c.WorkingDir)
	}
}

func TestLegacyOperator_InstallsBridgeWithoutNewerFields(t *testing.T) {
	desired, _ := operatorManifests(t)
	d, err := LegacyOperatorUpdate(withoutComponent(t, spinnakerService("spinnaker.io")), desired)
	must.NoError(t, err)
	if got, want := containerNames(d), containerNames(desired); !slices.Equal(got, want) {
		t.Errorf("containers = %v, want %v", got, want)
	}
	newer := regexp.MustCompile(`seccompProfile|topologySpreadConstraints`)
	if !newer.MatchString(asYAML(t, desired)) || newer.MatchString(asYAML(t, d)) {
		t.Errorf("want %s in the desired Deployment only; got:\n%s", newer, asYAML(t, d))
	}
}

// Operator 1.2 removes the plugin's volume but keeps its init container, so the component's header comment has a
// command that removes the init container.
func TestLegacyOperator_UninstallNeedsDocumentedPatch(t *testing.T) {
	installed, _ := operatorManifests(t)
	desired := withoutComponent(t, spinnakerService("spinnaker.io"))
	rejected, err := LegacyOperatorUpdate(installed, desired)
	must.NoError(t, err)
	if got, want := danglingMounts(rejected), []string{"fairlead-plugin:fairlead-plugin"}; !slices.Equal(got, want) {
		t.Errorf("mounts without a volume = %v, want %v", got, want)
	}

	file := filepath.Join(operatorFolder, "spinnakerservice/kustomization.yaml")
	command := regexp.MustCompile(`-p '(.*)'`).FindStringSubmatch(readFile(t, file))
	if command == nil {
		t.Fatal(file, "shows no patch")
	}
	content, err := json.Marshal(installed)
	must.NoError(t, err)
	content, err = applyStrategicMergePatch(content, []byte(command[1]))
	must.NoError(t, err)
	patched := &appsv1.Deployment{}
	must.NoError(t, json.Unmarshal(content, patched))
	removed, err := LegacyOperatorUpdate(patched, desired)
	must.NoError(t, err)
	if got := containerNames(removed); !slices.Equal(got, []string{"clouddriver"}) || danglingMounts(removed) != nil {
		t.Errorf("containers = %v, mounts without a volume = %v; want only Clouddriver", got, danglingMounts(removed))
	}
}
