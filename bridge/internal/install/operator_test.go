package install

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/render"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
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
	return applyServicePatches(t, objects, "clouddriver")
}

func applyServicePatches(t *testing.T, objects objectSet, service string) *appsv1.Deployment {
	t.Helper()
	patches, _, err := unstructured.NestedStringSlice(objects.find(spinnaker.SpinnakerServiceKind, "spinnaker").Object,
		"spec", "kustomize", service, "deployment", "patchesStrategicMerge")
	must.NoError(t, err)
	deployment := halyardService(t, "delivery", service, "")[:1]
	for _, text := range patches {
		var patch map[string]any
		must.NoError(t, yaml.UnmarshalStrict([]byte(text), &patch))
		deployment[0].Object, err = strategicpatch.StrategicMergeMapPatch(deployment[0].Object, patch,
			appsv1.Deployment{})
		must.NoError(t, err)
	}
	return decode[appsv1.Deployment](t, deployment, "Deployment", "spin-"+service)
}

func TestOperator_WrapsASpinnakerServiceFile(t *testing.T) {
	objects := run(t, detect.Options{BasePath: spinnakerServiceFile(t)}).build()
	d := applyPatches(t, objects)
	bridge := spinnaker.FindContainer(d, spinnaker.BridgeContainerName)
	expectEqual(t, "password", mountedFile(t, objects, d, bridge, detect.PasswordFileEnvVar), "password-from-profile")
	expectEqual(t, "address", spinnaker.LiteralEnvValue(bridge, detect.AdvertiseAddressEnvVar),
		"spin-clouddriver-grpc.delivery.svc:9091")
	expectEqual(t, "user", *bridge.SecurityContext.RunAsUser, 2000)
	expectEqual(t, "the patches' pod security context", d.Spec.Template.Spec.SecurityContext, nil)
	expectEqual(t, "volume of the jar", spinnaker.VolumeMountedAt(d, "/plugins/"+render.PluginJar),
		spinnaker.PluginContainerName)
	expectContains(t, toYAML(t, objects.find(spinnaker.SpinnakerServiceKind, "spinnaker")),
		"max-http-request-header-size: 1MB",
		"max-http-header-size: 256KB")
	for _, object := range objects {
		expectEqual(t, "namespace of "+object.GetName(), object.GetNamespace(), "delivery")
	}
}

func TestOperator_SurvivesAPatchThatReplacesTheList(t *testing.T) {
	base := writeTree(t, filepath.Dir(spinnakerServiceFile(t)), map[string]string{render.KustomizationFile: `resources: [service.yml]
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
	d := applyPatches(t, run(t, detect.Options{BasePath: base}).build())
	if spinnaker.FindContainer(d, "proxy") == nil || spinnaker.FindContainer(d, spinnaker.BridgeContainerName) == nil {
		t.Errorf("want the user's container and the bridge:\n%s", toYAML(t, d))
	}
}

func TestOperator_RunsStandaloneBridges(t *testing.T) {
	objects := run(t, detect.Options{Method: spinnaker.Standalone, BasePath: spinnakerServiceFile(t)}).build()
	d := applyPatches(t, objects)
	expectEqual(t, "containers", len(d.Spec.Template.Spec.Containers), 1)
	expectEqual(t, "certificate", *spinnaker.MountedSecretKey(d, spinnaker.MainContainer(d),
		"/etc/fairlead-plugin/tls.crt"),
		spinnaker.SecretKeyRef{Secret: render.PluginCertSecret, Key: "tls.crt"})
	expectEqual(t, "index of the key's volume", spinnaker.VolumeIndex(d, detect.KeySecretName), -1)
	expectContains(t, toYAML(t, objects.find(spinnaker.SpinnakerServiceKind, "spinnaker")),
		"bridge: https://fairlead-bridge:9092")
	bridges, bridge := bridgeOf(t, objects, "fairlead-bridge")
	expectEqual(t, "namespace", bridges.Namespace, "delivery")
	expectEqual(t, "Fiat", spinnaker.LiteralEnvValue(bridge, detect.FiatURLEnvVar), "http://spin-fiat:7003")
	if objects.find("Service", detect.SidecarServiceName) != nil {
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
	objects := run(t, detect.Options{BasePath: filepath.Join(base, "service.yml")}).build()
	service := objects.find(spinnaker.SpinnakerServiceKind, "spinnaker")
	expectContains(t, toYAML(t, service), "cd_migrate", "Fairlead.Bridge")
	expectEqual(t, "resourceVersion", service.GetResourceVersion(), "")
	bridge := spinnaker.FindContainer(applyPatches(t, objects), spinnaker.BridgeContainerName)
	expectEqual(t, "DSN", spinnaker.LiteralEnvValue(bridge, detect.DSNEnvVar), "cd_migrate@tcp(db.internal:3307)/cd")
}

// A bridge rejects tls=preferred together with a CA file.
func TestOperator_VerifiesTheDatabaseIfACAIsGiven(t *testing.T) {
	objects := run(t, detect.Options{BasePath: spinnakerServiceFile(t), DatabaseDSN: "jdbc:mysql://writer/cd",
		DatabaseCASecret: "rds/ca.pem"}).build()
	bridge := spinnaker.FindContainer(applyPatches(t, objects), spinnaker.BridgeContainerName)
	expectEqual(t, "DSN", spinnaker.LiteralEnvValue(bridge, detect.DSNEnvVar),
		"cd_migrate@tcp(writer:3306)/cd?tls=true")
}

func TestParseUserYAML_NamesANoBreakSpace(t *testing.T) {
	_, err := yamledit.ParseUserFile("service.yml", []byte("a: b\nkind:\u00A0SpinnakerService\nc: d\n"))
	expectContains(t, fmt.Sprint(err), "service.yml:2: the line contains a no-break space")
}

func TestOperator_ConvertsProfileFilesAndYAML11(t *testing.T) {
	file := tempFile(t, fmt.Sprintf(`apiVersion: spinnaker.io/v1alpha2
kind: SpinnakerService
metadata: {name: spinnaker}
spec:
  spinnakerConfig:
    config: {a: yes, b: Off, c: "no", d: 2020-01-02}
    files: {profiles__clouddriver-local.yml: %q, profiles__spinnaker-local.yml: "{e: on, f: n}"}
`, sqlProfile))
	service := toYAML(t, run(t, detect.Options{BasePath: file}).build().find("SpinnakerService", "spinnaker"))
	expectContains(t, service, " a: true", " b: false", ` c: "no"`, ` d: "2020-01-02"`, " e: true", ` f: "n"`,
		"user: cd_migrate", "Fairlead.Bridge", "files: {}")

	base := writeTree(t, filepath.Dir(file), map[string]string{render.KustomizationFile: "resources: [file.yml]"})
	expectContains(t, runError(t, detect.Options{BasePath: base}), "file.yml: ",
		"files.profiles__clouddriver-local.yml")
	editFile(t, file, "    files:", "    profiles: {spinnaker: {a: b}}\n    files:")
	expectContains(t, runError(t, detect.Options{BasePath: file}), "hides profiles.spinnaker")
}

func TestBase_FallsBackToTheUsersKubectl(t *testing.T) {
	base := writeTree(t, filepath.Dir(spinnakerServiceFile(t)), map[string]string{
		"recipes/all.yml": "resources: [service.yml]\nconfigurations: [references.yml]",
		"references.yml":  "apiVersion: builtin\nnameReference: []"})
	link := filepath.Join(base, "kustomization.yml")
	must.NoError(t, os.Symlink("recipes/all.yml", link))
	fakeCommands(t, nil)
	expectContains(t, runError(t, detect.Options{BasePath: link}), "the field apiVersion in ", "references.yml")
	fakeCommands(t, map[string]string{"kubectl": `/bin/cat "$2/service.yml"`})
	loaded, err := spinnaker.LoadBase(t.Context(), link)
	must.NoError(t, err)
	expectEqual(t, "method", loaded.InstallMethod, spinnaker.Operator)
}
