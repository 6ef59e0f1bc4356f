package install

import (
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
)

func caFile(t *testing.T) string {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	bundle := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	return filepath.Join(writeTree(t, t.TempDir(), map[string]string{"ca.pem": string(bundle)}), "ca.pem")
}

func TestUpgrade_WithoutFlagsChangesNothing(t *testing.T) {
	inputs := writeTree(t, t.TempDir(),
		map[string]string{"config": "log: {level: debug}\n", "password": "password-from-file\n"})
	for _, method := range []spinnaker.Method{spinnaker.Kustomize, spinnaker.Standalone} {
		installed := run(t, detect.Options{Method: method, BasePath: releasedBase, AgentAddress: "bridges.example.com",
			TLSNames: []string{"old.example.com"}, LoadBalancerSourceRanges: []string{"10.0.0.0/8"},
			ImagePullSecret:    "pull",
			ServiceAnnotations: []string{"example.com/internal=true"}, FiatURL: "https://fiat.example.com",
			DatabaseDSN:          "fairlead@tcp(writer:3306)/clouddriver",
			DatabasePasswordFile: filepath.Join(inputs, "password"),
			DatabaseCAFile:       caFile(t), BridgeConfigFile: filepath.Join(inputs, "config")}).build()
		upgrade := run(t, detect.Options{BasePath: releasedBase, Cluster: fakeCluster{objects: installed}.start(t)})
		expectEqual(t, "resources after the upgrade", toYAML(t, upgrade.build()), toYAML(t, installed))
		if strings.Contains(fmt.Sprint(upgrade.Steps), "Back up") {
			t.Errorf("the upgrade announces a new key: %v", upgrade.Steps)
		}
	}
}

func TestUpgrade_FollowsAChangedPassword(t *testing.T) {
	installed := run(t, detect.Options{BasePath: releasedBase}).build()
	base := writeTree(t, overlayBase(t, ""), map[string]string{
		"upstream/base/clouddriver/files/clouddriver.yml": "sql.migration.password: password-from-rotation"})
	out := run(t, detect.Options{BasePath: base, Cluster: fakeCluster{objects: installed}.start(t)})
	expectEqual(t, "password", out.read("fairlead/secrets/fairlead-database/password"), "password-from-rotation")
}

func TestUpgrade_LeavesAManuallyCreatedKeyAlone(t *testing.T) {
	keys := secretObject(t, "spinnaker", detect.KeySecretName,
		map[string]string{"key": "k", "database-password": "password-from-keys"})
	installed := append(run(t, detect.Options{BasePath: releasedBase, UseExistingKey: true,
		DatabasePasswordSecret: "fairlead-keys/database-password"}).build(), keys...)
	out := run(t, detect.Options{BasePath: releasedBase, Cluster: fakeCluster{objects: installed}.start(t)})
	objects := out.build()
	if objects.find("Secret", detect.KeySecretName) != nil {
		t.Error("the output contains the key Secret")
	}
	d, bridge := bridgeOf(t, objects, "clouddriver")
	expectEqual(t, "password", mountedFile(t, keys, d, bridge, detect.PasswordFileEnvVar), "password-from-keys")
}

func TestKey_DiffersInTypeBetweenRuns(t *testing.T) {
	first := decode[corev1.Secret](t, run(t, detect.Options{Method: spinnaker.Halyard}).build(), "Secret",
		detect.KeySecretName)
	second := decode[corev1.Secret](t, run(t, detect.Options{Method: spinnaker.Halyard}).build(), "Secret",
		detect.KeySecretName)
	if first.Type == second.Type || slices.Equal(first.Data[detect.KeySecretDataKey],
		second.Data[detect.KeySecretDataKey]) {
		t.Errorf("two runs generated the same key or type %s", first.Type)
	}
}

func TestKey_IsOmittedWithExistingKey(t *testing.T) {
	out := run(t, detect.Options{BasePath: releasedBase, UseExistingKey: true})
	if out.build().find("Secret", detect.KeySecretName) != nil {
		t.Error("the output contains the key Secret")
	}
	expectContains(t, fmt.Sprint(out.Steps), "annotate secret fairlead-keys "+corev1.LastAppliedConfigAnnotation+"-")
}

func TestKey_IsNotGeneratedForAnInstalledBridge(t *testing.T) {
	installed := slices.DeleteFunc(run(t, detect.Options{BasePath: releasedBase}).build(),
		func(o *unstructured.Unstructured) bool { return o.GetName() == detect.KeySecretName })
	_, err := Run(t.Context(), detect.Options{Registry: testRegistry, OutputDir: t.TempDir(), BasePath: releasedBase,
		Cluster: fakeCluster{objects: installed}.start(t)})
	expectContains(t, fmt.Sprint(err), "restore it from your backup")
}

func TestUpgrade_ToStandaloneIgnoresGeneratedVariables(t *testing.T) {
	installed := run(t, detect.Options{BasePath: releasedBase}).build()
	out := run(t, detect.Options{Method: spinnaker.Standalone, BasePath: releasedBase,
		Cluster: fakeCluster{objects: installed}.start(t)})
	if warnings := fmt.Sprint(out.Warnings); strings.Contains(warnings, "The installed bridge sets") {
		t.Errorf("unexpected warning: %s", warnings)
	}
}

func TestKey_IsOmittedAfterRotation(t *testing.T) {
	installed := run(t, detect.Options{BasePath: releasedBase}).build()
	installed.find("Secret", detect.KeySecretName).Object["type"] = "fairlead.io/rotated-key-1"
	out := run(t, detect.Options{BasePath: releasedBase, Cluster: fakeCluster{objects: installed}.start(t)})
	if out.build().find("Secret", detect.KeySecretName) != nil {
		t.Error("the output contains the key Secret")
	}
}

func TestKey_StaysOmittedAfterExistingKey(t *testing.T) {
	first := run(t, detect.Options{BasePath: releasedBase}).build()
	installed := append(run(t, detect.Options{BasePath: releasedBase, UseExistingKey: true,
		Cluster: fakeCluster{objects: first}.start(t)}).build(), first.find("Secret", detect.KeySecretName))
	out := run(t, detect.Options{BasePath: releasedBase, Cluster: fakeCluster{objects: installed}.start(t)})
	if out.build().find("Secret", detect.KeySecretName) != nil {
		t.Error("the output contains the key Secret")
	}
}
