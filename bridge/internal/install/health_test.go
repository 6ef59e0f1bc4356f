package install

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
)

func TestFailAfter_IsKeptByAnUpgrade(t *testing.T) {
	configFile := filepath.Join(writeTree(t, t.TempDir(), map[string]string{"c": "health: {failAfter: 1m}\n"}), "c")
	variable := func(objects objectSet) string {
		_, bridge := bridgeOf(t, objects, "clouddriver")
		return spinnaker.LiteralEnvValue(bridge, detect.HealthFailAfterEnvVar)
	}
	upgrade := func(installed objectSet, options detect.Options) string {
		options.BasePath, options.Cluster = releasedBase, fakeCluster{objects: installed}.start(t)
		return variable(run(t, options).build())
	}

	on := run(t, detect.Options{BasePath: releasedBase, HealthFailAfter: "90s"}).build()
	expectEqual(t, "upgrade", upgrade(on, detect.Options{}), "90s")
	expectEqual(t, "upgrade with the setting in a file", upgrade(on, detect.Options{BridgeConfigFile: configFile}), "")

	plain := run(t, detect.Options{BasePath: releasedBase}).build()
	expectEqual(t, "first install", variable(plain), "")
	expectEqual(t, "upgrade without the variable", upgrade(plain, detect.Options{}), "")
	expectEqual(t, "upgrade with the flag", upgrade(plain, detect.Options{HealthFailAfter: "0s"}), "0s")
	expectEqual(t, "upgrade to the default", upgrade(on, detect.Options{HealthFailAfter: "5m"}), "")
}

func TestFailAfter_RejectsInvalidDuration(t *testing.T) {
	for _, value := range []string{"30", "-1m"} {
		options := detect.Options{Registry: testRegistry, OutputDir: t.TempDir(), HealthFailAfter: value}
		expectContains(t, fmt.Sprint(options.Validate()), fmt.Sprintf("--fail-after: invalid duration %q", value))
	}
}
