package install

import (
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
)

func TestMoveApproval_IsTheDefaultOfAFirstInstallOnly(t *testing.T) {
	expectFirstInstallDefault(t, detect.MoveApprovalEnvVar, "accounts", "requireMoveApproval")
}

func TestNamedOwners_IsTheDefaultOfAFirstInstallOnly(t *testing.T) {
	expectFirstInstallDefault(t, detect.NamedOwnersEnvVar, "accounts", "requireNamedOwners")
}

func TestMetricSummary_IsTheDefaultOfAFirstInstallOnly(t *testing.T) {
	expectFirstInstallDefault(t, detect.SummarizeAgentsEnvVar, "metrics", "summarizeAgents")
}

func expectFirstInstallDefault(t *testing.T, envVar, section, name string) {
	t.Helper()
	variable := func(objects objectSet) string {
		_, bridge := bridgeOf(t, objects, "clouddriver")
		return spinnaker.LiteralEnvValue(bridge, envVar)
	}
	upgrade := func(installed objectSet, configFile string) string {
		return variable(run(t, detect.Options{BasePath: releasedBase, BridgeConfigFile: configFile,
			Cluster: fakeCluster{objects: installed}.start(t)}).build())
	}

	on := run(t, detect.Options{BasePath: releasedBase}).build()
	expectEqual(t, "first install", variable(on), "true")
	expectEqual(t, "upgrade", upgrade(on, ""), "true")
	expectEqual(t, "upgrade with the setting", upgrade(on, tempFile(t, section+": {"+name+": false}")), "")

	offline := run(t, detect.Options{BasePath: releasedBase, UseExistingKey: true})
	expectContains(t, fmt.Sprint(offline.Warnings), section+"."+name)
	key := secretObject(t, "spinnaker", detect.KeySecretName, map[string]string{"key": "k"})
	expectEqual(t, "upgrade without the variable", upgrade(append(offline.build(), key...), ""), "")
}
