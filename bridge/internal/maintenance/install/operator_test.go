package install

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func spinnakerServiceFile(t *testing.T) string {
	return filepath.Join(writeTree(t, t.TempDir(), map[string]string{"service.yml": `apiVersion: spinnaker.io/v1alpha2
kind: SpinnakerService
metadata: {name: spinnaker, namespace: delivery}
spec:
  spinnakerConfig:
    service-settings:
      clouddriver: {kubernetes: {securityContext: {runAsUser: 2000, fsGroup: 4000}}}
    profiles:
      spinnaker: {server: {max-http-request-header-size: 1MB}}
      clouddriver:
        spinnaker: {extensibility: {plugins-root-path: /plugins}}
        ` + strings.ReplaceAll(sqlProfile, "\n", "\n        ")}), "service.yml")
}

// applyPatches applies the patches of a SpinnakerService to Clouddriver's Deployment, as the operator does.
func applyPatches(t *testing.T, objects objectSet) *appsv1.Deployment {
	t.Helper()
	patches, _, err := unstructured.NestedStringSlice(objects.find(spinnakerServiceKind, "spinnaker").Object,
		"spec", "kustomize", "clouddriver", "deployment", "patchesStrategicMerge")
	must.NoError(t, err)
	deployment := halyardService(t, "delivery", "clouddriver", "")[:1]
	for _, text := range patches {
		var patch map[string]any
		must.NoError(t, yaml.UnmarshalStrict([]byte(text), &patch))
		deployment[0].Object, err = strategicpatch.StrategicMergeMapPatch(deployment[0].Object, patch,
			appsv1.Deployment{})
		must.NoError(t, err)
	}
	return decode[appsv1.Deployment](t, deployment, "Deployment", "spin-clouddriver")
}

func TestOperator_WrapsASpinnakerServiceFile(t *testing.T) {
	objects := run(t, Options{BasePath: spinnakerServiceFile(t)}).build()
	d := applyPatches(t, objects)
	bridge := findContainer(d, bridgeContainerName)
	expectEqual(t, "password", mountedFile(t, objects, d, bridge, passwordFileEnvVar), "password-from-profile")
	expectEqual(t, "address", literalEnvValue(bridge, advertiseAddressEnvVar), "spin-clouddriver-grpc.delivery.svc:9091")
	expectEqual(t, "IDs", fmt.Sprint(*bridge.SecurityContext.RunAsUser, *d.Spec.Template.Spec.SecurityContext.FSGroup),
		"2000 4000")
	expectEqual(t, "volume of the jar", volumeMountedAt(d, "/plugins/"+pluginJar), pluginContainerName)
	expectContains(t, toYAML(t, objects.find(spinnakerServiceKind, "spinnaker")), "max-http-request-header-size: 1MB",
		"max-http-header-size: 256KB")
	for _, object := range objects {
		expectEqual(t, "namespace of "+object.GetName(), object.GetNamespace(), "delivery")
	}
}

func TestOperator_SurvivesAPatchThatReplacesTheList(t *testing.T) {
	base := writeTree(t, filepath.Dir(spinnakerServiceFile(t)), map[string]string{kustomizationFile: `resources: [service.yml]
patches:
  - patch: |
      apiVersion: spinnaker.io/v1alpha2
      kind: SpinnakerService
      metadata: {name: spinnaker, namespace: delivery}
      spec:
        kustomize:
          clouddriver:
            deployment:
              patchesStrategicMerge: ["spec: {template: {spec: {containers: [{name: proxy, image: proxy}]}}}"]
`})
	d := applyPatches(t, run(t, Options{BasePath: base}).build())
	if findContainer(d, "proxy") == nil || findContainer(d, bridgeContainerName) == nil {
		t.Errorf("want the user's container and the bridge:\n%s", toYAML(t, d))
	}
}

func TestOperator_RunsStandaloneBridges(t *testing.T) {
	objects := run(t, Options{Method: Standalone, BasePath: spinnakerServiceFile(t)}).build()
	d := applyPatches(t, objects)
	expectEqual(t, "containers", len(d.Spec.Template.Spec.Containers), 1)
	expectEqual(t, "certificate", *mountedSecretKey(d, mainContainer(d), "/etc/fairlead-plugin/tls.crt"),
		secretKeyRef{secret: pluginCertSecret, key: "tls.crt"})
	expectEqual(t, "index of the key's volume", volumeIndex(d, keySecretName), -1)
	expectContains(t, toYAML(t, objects.find(spinnakerServiceKind, "spinnaker")),
		"bridge: https://fairlead-bridge:9092")
	bridges, bridge := bridgeOf(t, objects, "fairlead-bridge")
	expectEqual(t, "namespace", bridges.Namespace, "delivery")
	expectEqual(t, "Fiat", literalEnvValue(bridge, fiatURLEnvVar), "http://spin-fiat:7003")
	if objects.find("Service", sidecarServiceName) != nil {
		t.Error("the output has the sidecar's Service")
	}
}

func TestOperator_AcceptsKubectlOutputWithAStringProfile(t *testing.T) {
	base := writeTree(t, t.TempDir(), map[string]string{"service.yml": fmt.Sprintf(`apiVersion: v1
kind: List
items:
- apiVersion: spinnaker.io/v1alpha2
  kind: SpinnakerService
  metadata: {name: spinnaker, namespace: delivery, resourceVersion: "4711"}
  spec: {spinnakerConfig: {profiles: {clouddriver: %q}}}
`, sqlProfile)})
	objects := run(t, Options{BasePath: filepath.Join(base, "service.yml")}).build()
	service := objects.find(spinnakerServiceKind, "spinnaker")
	expectContains(t, toYAML(t, service), "cd_migrate", "Fairlead.Bridge")
	expectEqual(t, "resourceVersion", service.GetResourceVersion(), "")
	bridge := findContainer(applyPatches(t, objects), bridgeContainerName)
	expectEqual(t, "DSN", literalEnvValue(bridge, dsnEnvVar), "cd_migrate@tcp(db.internal:3307)/cd")
}

// A bridge rejects tls=preferred together with a CA file.
func TestOperator_VerifiesTheDatabaseIfACAIsGiven(t *testing.T) {
	objects := run(t, Options{BasePath: spinnakerServiceFile(t), DatabaseDSN: "jdbc:mysql://writer/cd",
		DatabaseCASecret: "rds/ca.pem"}).build()
	bridge := findContainer(applyPatches(t, objects), bridgeContainerName)
	expectEqual(t, "DSN", literalEnvValue(bridge, dsnEnvVar), "cd_migrate@tcp(writer:3306)/cd?tls=true")
}

func TestParseUserYAML_NamesANoBreakSpace(t *testing.T) {
	_, err := parseUserYAML("service.yml", []byte("a: b\nkind:\u00A0SpinnakerService\nc: d\n"))
	expectContains(t, fmt.Sprint(err), "service.yml:2: the line contains a no-break space")
}
