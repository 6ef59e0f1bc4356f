package endtoend

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const (
	bridgePackages    = "github.com/fairlead/fairlead/bridge/internal/"
	coreBridgePackage = bridgePackages + "bridgetest/corebridge"
)

// TestDeploy_WithOnlyTheCore runs the deploys through a bridge that is built without any optional part.
func TestDeploy_WithOnlyTheCore(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.PluginHost, Cluster: testenv.EmbeddedCluster, WithoutKubectl: true,
		ConfigureAgent: cacheFullManifests,
		Programs:       map[string]string{testenv.BridgeProgram: buildCoreBridge(t)},
	})
	testHostDeploys(t, env, hostClient{db: openDB(t, env)}, newApplication(t, env, "storefront"))
}

// buildCoreBridge returns the path of a bridge that links only the directories core and base.
func buildCoreBridge(t *testing.T) string {
	t.Helper()
	for _, dependency := range strings.Fields(runGo(t, "list", "-deps", coreBridgePackage)) {
		path, isInBridge := strings.CutPrefix(dependency, bridgePackages)
		directory, _, _ := strings.Cut(path, "/")
		isAllowed := directory == "core" || directory == "base" || dependency == coreBridgePackage
		if isInBridge && !isAllowed {
			t.Errorf("the core depends on %s", dependency)
		}
	}

	program := filepath.Join(t.TempDir(), "corebridge")
	runGo(t, "build", "-ldflags=-s -w", "-o", program, coreBridgePackage)
	return program
}

func runGo(t *testing.T, arguments ...string) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), "go", arguments...)
	command.Stderr = t.Output()
	output, err := command.Output()
	must.NoError(t, err)
	return string(output)
}
