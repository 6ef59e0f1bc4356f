package endtoend

import (
	"archive/zip"
	"bytes"
	"os"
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
	optionalClasses   = "io/fairlead/clouddriver/optional/"
)

// TestDeploy_WithOnlyTheCore runs the deploys through a bridge and a plugin that contain no optional part.
func TestDeploy_WithOnlyTheCore(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{
		Cluster: testenv.EmbeddedCluster, WithoutKubectl: true,
		Programs: map[string]string{
			testenv.PluginProgram: buildCorePlugin(t),
			testenv.BridgeProgram: buildCoreBridge(t),
		},
	})
	testDeploys(t, env, newApplication(t, env, storefrontApp))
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

// buildCorePlugin returns the path of a copy of the plugin's jar without the classes of its optional parts.
func buildCorePlugin(t *testing.T) string {
	t.Helper()
	fullPath, err := testenv.PluginJar(t.Context(), t.Output())
	testenv.SkipIfMissing(t, "the plugin", err)
	full, err := zip.OpenReader(fullPath)
	must.NoError(t, err)
	defer func() { _ = full.Close() }()

	var content bytes.Buffer
	writer := zip.NewWriter(&content)
	omitted := 0
	for _, file := range full.File {
		if strings.HasPrefix(file.Name, optionalClasses) {
			omitted++
			continue
		}
		if !file.FileInfo().IsDir() {
			must.NoError(t, writer.Copy(file))
		}
	}
	must.NoError(t, writer.Close())
	if omitted == 0 {
		t.Fatalf("the jar has no class in %s", optionalClasses)
	}

	corePath := filepath.Join(t.TempDir(), testenv.PluginProgram)
	must.NoError(t, os.WriteFile(corePath, content.Bytes(), 0o600))
	return corePath
}

func runGo(t *testing.T, arguments ...string) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), "go", arguments...)
	command.Stderr = t.Output()
	output, err := command.Output()
	must.NoError(t, err)
	return string(output)
}
