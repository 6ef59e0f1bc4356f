package compat

import (
	"maps"
	"os/exec"
	"path/filepath"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// releasedInstall is an installation that starts with the programs of a release.
type releasedInstall struct {
	*testenv.Env

	// programDir has the links from which the bridge, the agents and the CLI start.
	programDir string
	operator   user
}

func startReleasedInstall(t *testing.T, version, database string) *releasedInstall {
	i := &releasedInstall{programDir: t.TempDir()}
	i.Env = testenv.UpForTest(t, testenv.Options{Database: database, Clouddriver: testenv.NoClouddriver,
		WithoutKubectl: true, Cluster: testenv.EmbeddedCluster, Programs: i.linkPrograms(t, buildRelease(t, version))})
	i.operator = user{filepath.Join(i.programDir, testenv.CLIProgram), i.Bridges[0].Admin, i.Bridges[0].AdminTokenFile}
	return i
}

// linkPrograms selects the programs that start from now on, and returns the links to the bridge and the agent.
func (i *releasedInstall) linkPrograms(t *testing.T, programs map[string]string) map[string]string {
	links := map[string]string{}
	for name, file := range programs {
		must.NoError(t, testenv.ReplaceSymlink(file, i.programDir, name))
		links[name] = filepath.Join(i.programDir, name)
	}
	delete(links, testenv.CLIProgram)
	return links
}

// replaceBridge restarts the bridge with other programs, which agents also use when they next start.
func (i *releasedInstall) replaceBridge(t *testing.T, programs map[string]string) {
	i.linkPrograms(t, programs)
	must.NoError(t, i.Restart(must.Context(t, commandTimeout), "bridge", 0, false))
}

// runUpgradeCheck returns the output of the current CLI's check, on one line.
func (i *releasedInstall) runUpgradeCheck(t *testing.T) string {
	out, err := exec.CommandContext(t.Context(), testenv.Program(t, testenv.CLIProgram), "upgrade", "check",
		"--config", filepath.Join(filepath.Dir(i.Bridges[0].AdminTokenFile), "fairlead-bridge.yml")).CombinedOutput()
	t.Logf("fairlead upgrade check:\n%s", out)
	must.NoError(t, err)
	return unwrapLines(out)
}

// startAgent returns the index of a new agent, once that agent is ready. settings are its top-level settings.
func (i *releasedInstall) startAgent(t *testing.T, settings object) int {
	configure := func(config object) { maps.Copy(config, settings) }
	n, err := i.JoinConfiguredAgent(must.Context(t, commandTimeout), configure)
	must.NoError(t, err)
	return n
}

func (i *releasedInstall) stopAgent(t *testing.T, n int) {
	must.NoError(t, i.Stop(must.Context(t, commandTimeout), "agent", n, false))
}

func (i *releasedInstall) restartAgent(t *testing.T, n int) {
	must.NoError(t, i.Restart(must.Context(t, commandTimeout), "agent", n, false))
}

// writeKubeconfig returns the path of a copy of the cluster's kubeconfig, with a change.
func (i *releasedInstall) writeKubeconfig(t *testing.T, change func(*clientcmdapi.Config)) string {
	config, err := clientcmd.LoadFromFile(i.Clusters[0].Kubeconfig)
	must.NoError(t, err)
	change(config)
	file := filepath.Join(t.TempDir(), "kubeconfig")
	must.NoError(t, clientcmd.WriteToFile(*config, file))
	return file
}
