package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const commandTimeout = 4 * time.Minute

// The test follows docs/guides/upgrade.md from the output of the previous release, on a real API server.
func TestInstall_UpgradesAndRollsBackFromEarlierOutput(t *testing.T) {
	t.Parallel()
	releasedCLI := testenv.Release(t, matrix.PreviousRelease(t).Commit)[testenv.CLIProgram]
	currentCLI, dir := testenv.Program(t, testenv.CLIProgram), t.TempDir()
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver, WithoutFairlead: true})
	must.NoError(t, os.CopyFS(dir+"/base", os.DirFS("../install/testdata/spinnaker-kustomize")))
	variables := []string{pathWithKubectl(t, env.Kubectl), "KUBECONFIG=" + env.Clusters[0].Kubeconfig, "HOME=" + dir}
	run := func(program string, arguments ...string) string {
		t.Helper()
		command := exec.CommandContext(must.Context(t, commandTimeout), program, arguments...)
		command.Dir = dir
		command.Env = variables
		out, err := command.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %v\n%s", command.Args, err, out)
		}
		return string(out)
	}
	// The nodes are simulated, so no bridge starts for --apply to check. This runs the printed step instead.
	install := func(cli, outputDir string, flags ...string) {
		t.Helper()
		arguments := []string{"install", "--registry", "registry.example.com/fairlead", "--base", "base"}
		run(cli, slices.Concat(arguments, flags, []string{"--output-dir", outputDir})...)
		run(env.Kubectl, "apply", "-k", outputDir)
	}
	readInstalled := func() string {
		return run(env.Kubectl, "-n", "spinnaker", "get", "deployment/clouddriver", "secret/fairlead-keys",
			"configmap/fairlead-bridge-config", "-o", `jsonpath={range .items[*]}{.spec}{.data}{"\n"}{end}`)
	}

	run(env.Kubectl, "create", "namespace", "spinnaker")
	run(env.Kubectl, "apply", "-k", "base")
	install(releasedCLI, "earlier", "--agent-address", "bridges.example.com:9091")
	before := readInstalled()

	install(currentCLI, "upgraded")
	if readInstalled() == before {
		t.Fatal("the upgrade changed nothing")
	}

	run(env.Kubectl, "apply", "-k", "earlier")
	if diff := cmp.Diff(before, readInstalled()); diff != "" {
		t.Errorf("the rollback differs from the earlier installation (-want +got):\n%s", diff)
	}
	install(currentCLI, "upgraded-again")
}

// pathWithKubectl returns a PATH variable that finds the given kubectl first.
func pathWithKubectl(t *testing.T, kubectl string) string {
	dir := t.TempDir()
	must.NoError(t, os.Symlink(kubectl, filepath.Join(dir, "kubectl")))
	return "PATH=" + dir + string(os.PathListSeparator) + os.Getenv("PATH")
}
