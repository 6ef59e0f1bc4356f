package install

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/plugin-descriptor/deck"
	"github.com/fairlead/fairlead/plugin-descriptor/deck/repository"
)

const (
	userGateProfile = `{ldap: {managerPassword: password-from-gate}, spinnaker: {extensibility: {` +
		`repositories: {acme: {url: "file:///acme/plugins.json"}}, ` +
		`deck-proxy: {plugins: {Acme.Deck: {enabled: true}}}}}}`
	gateProfileFile  = "prod/" + spinnaker.GateProfilePath
	gateSettingsFile = "prod/" + spinnaker.GateSettingsPath
)

// operatorBase returns a SpinnakerService file. Its YAML ends in spec.spinnakerConfig.profiles, followed by fields.
func operatorBase(t *testing.T, fields string) string {
	file := spinnakerServiceFile(t)
	content, err := os.ReadFile(file)
	must.NoError(t, err)
	must.NoError(t, os.WriteFile(file, fmt.Appendf(content, "\n%s\n", fields), 0o600))
	return file
}

func gatePatch(patch string) string {
	return fmt.Sprintf("patches: [{target: {kind: Deployment, name: gate}, patch: %q}]\n", patch)
}

func expectBothDeckPlugins(t *testing.T, profile string) {
	t.Helper()
	expectContains(t, profile, "password-from-gate", "Acme.Deck", "file:///acme/plugins.json", deck.PluginID,
		"file:///opt/fairlead/deck/plugins.json")
}

func TestDeckPlugin_IsMountedByKustomize(t *testing.T) {
	want, err := repository.Files(deck.Script())
	must.NoError(t, err)
	want["gate.yml"] = repository.GateProfile("/opt/spinnaker/config/fairlead")
	base := overlayBase(t, "namePrefix: team-\n"+
		gatePatch(`[{"op": "add", "path": "/spec/template/spec/volumes/0", "value": {"name": "a", "emptyDir": {}}}]`))
	for _, options := range []detect.Options{{}, {Method: spinnaker.Standalone}, {CoexistWithArmory: new(true)}} {
		options.BasePath = base
		out := run(t, options)
		mounted := profilesOf(t, out.build(), "team-gate")
		for name, content := range want {
			expectEqual(t, name, string(mounted["fairlead/"+name].Content), string(content))
		}
		expectContains(t, fmt.Sprint(out.Notes), "No Deck Deployment was found")
	}
}

func TestDeckPlugin_KeepsTheOperatorsGateSettings(t *testing.T) {
	base := operatorBase(t, "      gate: "+userGateProfile+
		"\n  kustomize: {gate: {deployment: {patchesStrategicMerge: ['spec: {replicas: 3}']}}}")
	for _, method := range []spinnaker.Method{spinnaker.Operator, spinnaker.Standalone} {
		objects := run(t, detect.Options{Method: method, BasePath: base}).build()
		expectBothDeckPlugins(t, toYAML(t, objects.find(spinnaker.SpinnakerServiceKind, "spinnaker")))
		gate := applyServicePatches(t, objects, "gate")
		expectEqual(t, "replicas", *gate.Spec.Replicas, 3)
		index := spinnaker.VolumeIndex(gate, spinnaker.VolumeMountedAt(gate, "/opt/fairlead/deck"))
		volume := gate.Spec.Template.Spec.Volumes[index].ConfigMap
		expectEqual(t, "optional", *volume.Optional, true)
		expectContains(t, decode[corev1.ConfigMap](t, objects, "ConfigMap", volume.Name).Data[repository.IndexFile],
			deck.PluginID)
	}
}

func TestDeckPlugin_KeepsHalyardsGateSettings(t *testing.T) {
	base := writeTree(t, halyardHome(t, false), map[string]string{gateProfileFile: userGateProfile,
		gateSettingsFile: "env: {A: password-from-env}\nkubernetes: {volumes: [{id: saml, mountPath: /saml}]}"})
	for _, method := range []spinnaker.Method{spinnaker.Halyard, spinnaker.Standalone} {
		out := run(t, detect.Options{Method: method, BasePath: base})
		expectBothDeckPlugins(t, out.read("halyard/"+gateProfileFile))
		expectEqual(t, "volumes", itemNames(yamledit.Get(out.document("halyard/"+gateSettingsFile), "kubernetes",
			"volumes")), "saml "+detect.DeckPluginConfigMap)
	}
}

// Gate's pod would wait for a missing ConfigMap, because Halyard's files keep the volume of an earlier install.
func TestDeckPlugin_LeavesAnEmptyRepositoryWhenOff(t *testing.T) {
	for _, base := range []string{releasedBase, spinnakerServiceFile(t), halyardHome(t, false)} {
		out := run(t, detect.Options{BasePath: base, DeckPlugin: new(false)})
		configMap := decode[corev1.ConfigMap](t, out.build(), "ConfigMap", detect.DeckPluginConfigMap)
		expectEqual(t, "index", configMap.Data[repository.IndexFile], "[]\n")
		expectEqual(t, "mentions of the ConfigMap", strings.Count(out.everything(), configMap.Name), 1)
		expectEqual(t, "mentions of the plugin", strings.Count(out.everything(), deck.PluginID), 0)
	}
}

func TestDeckPlugin_ChoiceIsKeptByAnUpgrade(t *testing.T) {
	upgrade := func(installed objectSet, flag *bool, want, source string) objectSet {
		t.Helper()
		cluster := fakeCluster{objects: installed}.start(t)
		out := run(t, detect.Options{BasePath: releasedBase, DeckPlugin: flag, Cluster: cluster})
		out.expect("Deck plugin", want, source)
		expectEqual(t, "has the plugin", strings.Contains(out.everything(), deck.PluginID), want == "on")
		return out.build()
	}
	off := run(t, detect.Options{BasePath: releasedBase, DeckPlugin: new(false)}).build()
	off = upgrade(off, nil, "off", detect.DeckPluginConfigMap)
	upgrade(upgrade(off, new(true), "on", "--deck-plugin"), nil, "on", detect.DeckPluginConfigMap)
	olderRelease := slices.DeleteFunc(off,
		func(o *unstructured.Unstructured) bool { return o.GetName() == detect.DeckPluginConfigMap })
	upgrade(olderRelease, nil, "on", "default")
}

func TestDeckPlugin_WarnsAndLeavesAnUnsupportedGateUnchanged(t *testing.T) {
	halyard := func(name, content string) string {
		return writeTree(t, halyardHome(t, false), map[string]string{name: content})
	}
	for _, test := range []struct{ base, reason string }{
		{overlayBase(t, gatePatch("{$patch: delete, apiVersion: apps/v1, kind: Deployment, metadata: {name: gate}}")),
			"no Gate Deployment"},
		{overlayBase(t, gatePatch(`[{"op": "remove", "path": "/spec/template/spec/volumes/0/projected"}]`)),
			"not a projected volume"},
		{operatorBase(t, "      gate: 'a: b'"), "as text"},
		{operatorBase(t, "    files: {profiles__gate-local.yml: 'a: b'}"), "as text"},
		{halyard(gateProfileFile, "a: [password-from-gate"), filepath.Base(gateProfileFile)},
		{halyard(gateSettingsFile, "env: {}\nenv: {}"), "duplicate key"},
	} {
		out := run(t, detect.Options{BasePath: test.base})
		expectContains(t, fmt.Sprint(out.Warnings), "Cannot add the Deck plugin to Gate", test.reason)
		expectEqual(t, "mentions of the ConfigMap", strings.Count(out.everything(), detect.DeckPluginConfigMap), 1)
		expectEqual(t, "mentions of the mount", strings.Count(out.everything(), "/opt/fairlead/deck"), 0)
	}
}
