package install

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
)

func TestFailAfter_IsOnInAFirstInstall(t *testing.T) {
	for _, method := range []spinnaker.Method{spinnaker.Kustomize, spinnaker.Operator, spinnaker.Halyard,
		spinnaker.Standalone} {
		out := run(t, detect.Options{Method: method})
		var files strings.Builder
		for _, file := range out.Files {
			files.WriteString(out.read(file))
		}
		if !regexp.MustCompile(detect.HealthFailAfterEnvVar + `(, value)?: "?5m`).MatchString(files.String()) {
			t.Errorf("the files of method %s do not set %s to 5m", method, detect.HealthFailAfterEnvVar)
		}
	}
}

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

	off := run(t, detect.Options{BasePath: releasedBase, UseExistingKey: true}).build()
	expectEqual(t, "offline upgrade", variable(off), "")
	off = append(off, secretObject(t, "spinnaker", detect.KeySecretName, map[string]string{"key": "k"})...)
	expectEqual(t, "upgrade without the variable", upgrade(off, detect.Options{}), "")
	expectEqual(t, "upgrade with the flag", upgrade(off, detect.Options{HealthFailAfter: "2m"}), "2m")
}

func TestFailAfter_RejectsInvalidDuration(t *testing.T) {
	for _, value := range []string{"30", "-1m"} {
		options := detect.Options{Registry: testRegistry, OutputDir: t.TempDir(), HealthFailAfter: value}
		expectContains(t, fmt.Sprint(options.Validate()), fmt.Sprintf("--fail-after: invalid duration %q", value))
	}
}
