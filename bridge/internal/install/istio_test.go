package install

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/internal/testing/must"
)

const (
	ownExclusions = "{" + detect.IstioInboundAnnotation + ": '9093, 8008', " +
		detect.IstioOutboundAnnotation + ": '3306'}"
	ownExclusionsPatch = "spec: {template: {metadata: {annotations: " + ownExclusions + "}}}"
	defaultExclusions  = "9091,9093 / 9093"
	mergedExclusions   = "8008,9091,9093 / 3306,9093"
)

func exclusionsOf(d *appsv1.Deployment) string {
	annotations := d.Spec.Template.Annotations
	return annotations[detect.IstioInboundAnnotation] + " / " + annotations[detect.IstioOutboundAnnotation]
}

func TestIstio_KeepsOwnExclusionsWithKustomize(t *testing.T) {
	base := overlayBase(t, `patches:
- target: {kind: Deployment, name: clouddriver}
  patch: "{apiVersion: apps/v1, kind: Deployment, metadata: {name: any}, `+ownExclusionsPatch+`}"`)
	for _, test := range []struct {
		method       spinnaker.Method
		service      string
		byDeployment map[string]string
	}{
		{spinnaker.Kustomize, "spin-clouddriver-grpc", map[string]string{"clouddriver": mergedExclusions}},
		{spinnaker.Standalone, "fairlead-bridge-grpc",
			map[string]string{"clouddriver": "9093, 8008 / 3306", "fairlead-bridge": defaultExclusions}},
	} {
		objects := buildObjects(t, base)
		for _, hasIstio := range []bool{false, true} { // The second run is an upgrade.
			objects = run(t, detect.Options{Method: test.method, BasePath: base,
				Cluster: fakeCluster{objects: objects, istio: hasIstio}.start(t)}).build()
			for name, want := range test.byDeployment {
				expectEqual(t, name, exclusionsOf(decode[appsv1.Deployment](t, objects, "Deployment", name)), want)
			}
			expectEqual(t, "has the rule", objects.find("DestinationRule", "fairlead-agents") != nil, hasIstio)
		}
		expectContains(t, toYAML(t, objects.find("DestinationRule", "fairlead-agents")), "host: "+test.service,
			"mode: DISABLE", "namespace: spinnaker")
	}
}

func TestIstio_KeepsOwnExclusionsWithOperatorAndHalyard(t *testing.T) {
	file := spinnakerServiceFile(t)
	content, err := os.ReadFile(file)
	must.NoError(t, err)
	must.NoError(t, os.WriteFile(file, fmt.Appendf(content,
		"\n  kustomize: {clouddriver: {deployment: {patchesStrategicMerge: [%q]}}}\n", ownExclusionsPatch), 0o600))
	objects := run(t, detect.Options{BasePath: file}).build()
	expectEqual(t, "operator", exclusionsOf(applyPatches(t, objects)), mergedExclusions)
	expectEqual(t, "split", exclusionsOf(applyServicePatches(t, objects, "clouddriver-ro")), defaultExclusions)

	const settings = "prod/service-settings/clouddriver.yml"
	home := writeTree(t, t.TempDir(), map[string]string{
		"config":                              "{currentDeployment: prod, deploymentConfigurations: [{name: prod}]}",
		"prod/profiles/clouddriver-local.yml": sqlProfile,
		settings:                              "kubernetes: {podAnnotations: " + ownExclusions + "}"})
	got := yamledit.Get(run(t, detect.Options{BasePath: home}).document("halyard/"+settings), "kubernetes",
		"podAnnotations")
	expectEqual(t, "Halyard", yamledit.GetString(got, detect.IstioInboundAnnotation)+" / "+
		yamledit.GetString(got, detect.IstioOutboundAnnotation), mergedExclusions)

	for _, base := range []string{file, home} {
		objects := run(t, detect.Options{BasePath: base, Method: spinnaker.Standalone}).build()
		d, _ := bridgeOf(t, objects, "fairlead-bridge")
		expectEqual(t, "standalone", exclusionsOf(d), defaultExclusions)
	}
}

func TestIstio_LeavesAgentPortInMeshForUpgradeAndPlaintext(t *testing.T) {
	older := run(t, detect.Options{BasePath: releasedBase}).build()
	unstructured.RemoveNestedField(older.find("Deployment", "clouddriver").Object,
		"spec", "template", "metadata", "annotations")
	config := writeTree(t, t.TempDir(),
		map[string]string{"bridge.yml": "{agents: {plaintext: true}, peers: {address: ':7000'}}"})
	for want, options := range map[string]detect.Options{
		"9093 / ": {Cluster: fakeCluster{objects: older, istio: true}.start(t)},
		"7000 / 7000": {Cluster: fakeCluster{objects: buildObjects(t, releasedBase), istio: true}.start(t),
			BridgeConfigFile: filepath.Join(config, "bridge.yml")},
	} {
		options.BasePath = releasedBase
		objects := run(t, options).build()
		d, _ := bridgeOf(t, objects, "clouddriver")
		expectEqual(t, "exclusions", exclusionsOf(d), want)
		expectEqual(t, "rule", objects.find("DestinationRule", "fairlead-agents"), nil)
	}
}
