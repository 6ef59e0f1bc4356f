package compat

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

const pipelineStepTimeout = 5 * time.Minute

// pipelineInstall is a Spinnaker whose Fairlead components start from symbolic links.
type pipelineInstall struct {
	*testenv.Env

	programDir string
	orca       *orca.Client
	app        *scenario.Application
	// deploys counts the Deploy stages, each of which has its own revision.
	deploys int
}

// The test replaces one component at a time while a real Orca runs pipelines.
func TestUpgrade_FailsNoStage(t *testing.T) {
	commit := matrix.PreviousRelease(t).Commit
	released, current := testenv.Release(t, commit), testenv.Programs(t)
	released[testenv.PluginProgram] = testenv.ReleasePlugin(t, commit)
	var err error
	current[testenv.PluginProgram], err = testenv.PluginJar(t.Context(), t.Output())
	must.NoError(t, err)
	i := startPipelineInstall(t, released)

	// The order is that of docs/guides/upgrade.md.
	i.replaceUnderLoad(t, "bridge", current[testenv.BridgeProgram])
	i.replacePlugin(t, current[testenv.PluginProgram])
	i.replaceUnderLoad(t, "agent", current[testenv.AgentProgram])

	i.replaceUnderLoad(t, "agent", released[testenv.AgentProgram])
	i.replaceUnderLoad(t, "bridge", released[testenv.BridgeProgram])
	i.replacePlugin(t, released[testenv.PluginProgram])
	t.Logf("%d Deploy stages succeeded", i.deploys)
}

func startPipelineInstall(t *testing.T, programs map[string]string) *pipelineInstall {
	i := &pipelineInstall{programDir: t.TempDir()}
	links := maps.Clone(programs)
	delete(links, testenv.CLIProgram)
	for name, file := range links {
		must.NoError(t, testenv.ReplaceSymlink(file, i.programDir, name))
		links[name] = filepath.Join(i.programDir, name)
	}
	i.Env = testenv.UpForTest(t, testenv.Options{Orca: true, Cluster: testenv.EmbeddedCluster, Bridges: 2,
		AgentsPerCluster: 2, Programs: links})
	i.orca = orca.NewClient(i.Env)

	kube, err := i.Kube(0)
	must.NoError(t, err)
	i.app = &scenario.Application{Kube: kube, Account: i.Clusters[0].Account, App: "compat", Namespace: "compat"}
	must.NoError(t, i.app.EnsureNamespace(t.Context()))
	must.NoError(t, i.deploy(must.Context(t, pipelineStepTimeout)))
	return i
}

func (i *pipelineInstall) newDeployStage() map[string]any {
	i.deploys++
	return orca.DeployStage(i.app.Account, i.app.App, i.app.Manifests(i.deploys%3+1, fmt.Sprint("v", i.deploys))...)
}

func (i *pipelineInstall) deploy(ctx context.Context) error {
	_, err := i.orca.RunToSuccess(ctx, i.app.App, i.newDeployStage())
	return err
}

// replaceUnderLoad replaces both bridges or both agents, each while a pipeline deploys.
func (i *pipelineInstall) replaceUnderLoad(t *testing.T, component, program string) {
	name := map[string]string{"bridge": testenv.BridgeProgram, "agent": testenv.AgentProgram}[component]
	must.NoError(t, testenv.ReplaceSymlink(program, i.programDir, name))
	for _, n := range []int{1, 0} {
		i.restartDuringPipeline(t, component, n, i.newDeployStage(), i.newDeployStage())
	}
}

// replacePlugin restarts the only Clouddriver while a pipeline waits between two deploys. Without a second replica, a
// running Deploy stage would fail with or without Fairlead.
func (i *pipelineInstall) replacePlugin(t *testing.T, jar string) {
	ctx := must.Context(t, 2*pipelineStepTimeout)
	must.NoError(t, testenv.ReplaceSymlink(jar, i.programDir, testenv.PluginProgram))
	wait := map[string]any{"type": "wait", "waitTime": time.Hour.Seconds()}
	id, err := i.orca.Start(ctx, i.app.App, "plugin", i.newDeployStage(), wait, i.newDeployStage())
	must.NoError(t, err)
	execution, err := i.orca.Wait(ctx, id, func(e *orca.Execution) bool {
		return e.Finished() || isRunning(e.Stage(1))
	})
	must.NoError(t, err)

	must.NoError(t, i.Restart(ctx, "clouddriver", 0, false))
	skipWait := fmt.Sprintf("/pipelines/%s/stages/%s", id, execution.Stage(1).ID)
	must.NoError(t, i.orca.REST.Do(ctx, http.MethodPatch, skipWait, map[string]any{"skipRemainingWait": true}, nil))
	i.requireSuccess(ctx, t, id, "the plugin")
}

func (i *pipelineInstall) restartDuringPipeline(t *testing.T, component string, n int, stages ...map[string]any) {
	ctx := must.Context(t, pipelineStepTimeout)
	id, err := i.orca.Start(ctx, i.app.App, component, stages...)
	must.NoError(t, err)
	_, err = i.orca.Wait(ctx, id, func(e *orca.Execution) bool {
		return e.Finished() || slices.ContainsFunc(e.Stages, isRunning)
	})
	must.NoError(t, err)

	must.NoError(t, i.Restart(ctx, component, n, false))
	i.requireSuccess(ctx, t, id, fmt.Sprint(component, " ", n))
}

func isRunning(s orca.Stage) bool { return s.Status == "RUNNING" }

func (i *pipelineInstall) requireSuccess(ctx context.Context, t *testing.T, id, replaced string) {
	t.Helper()
	execution, err := i.orca.Wait(ctx, id, (*orca.Execution).Finished)
	must.NoError(t, err)
	if execution.Status != orca.Succeeded {
		t.Fatalf("while %s was replaced, the pipeline was %s", replaced, execution)
	}
}
