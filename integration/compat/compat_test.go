// Package compat tests that the previous release works with the current programs, as it must during an upgrade and a
// rollback.
package compat

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// step replaces one component of an install with another version.
type step struct {
	component string
	index     int
	toCurrent bool // true for the current version, false for the released version
}

// upgradeSteps starts and ends with the released version everywhere. As in a real upgrade, both versions of a component
// run together for a while.
var upgradeSteps = []step{
	{"bridge", 1, true}, {"bridge", 0, true}, {"agent", 0, true}, {"agent", 1, true},
	{"bridge", 1, false}, {"bridge", 0, false}, {"agent", 0, false}, {"agent", 1, false},
}

// TestUpgrade_WithoutClouddriver deploys through the bridge's plugin endpoint and reads Clouddriver's tables.
func TestUpgrade_WithoutClouddriver(t *testing.T) {
	t.Parallel() // Most of the time is spent waiting.
	upgradeAndRollBack(t, testenv.NoClouddriver, testenv.DefaultDatabase())
}

// TestUpgrade_WithClouddriver deploys through a Clouddriver that runs the released plugin, and reads its views.
func TestUpgrade_WithClouddriver(t *testing.T) {
	for _, clouddriver := range matrix.Select(t, testenv.AvailableVersions(t)) {
		t.Run("clouddriver-"+clouddriver, func(t *testing.T) {
			testenv.RequireClouddriver(t, clouddriver)
			upgradeAndRollBack(t, clouddriver, testenv.DefaultDatabase())
		})
	}
}

func TestUpgrade_OnPostgres(t *testing.T) {
	t.Parallel()
	upgradeAndRollBack(t, testenv.NoClouddriver, testenv.PostgresDatabase)
}

// upgradeAndRollBack starts an install of the previous release and runs the upgrade steps on it.
func upgradeAndRollBack(t *testing.T, clouddriver, database string) {
	commit := matrix.PreviousRelease(t).Commit
	released, current := testenv.Release(t, commit), testenv.Programs(t)
	dir := t.TempDir()
	options := testenv.Options{
		Database: database, Clouddriver: clouddriver, WithoutKubectl: clouddriver == testenv.NoClouddriver,
		Cluster: testenv.EmbeddedCluster, Bridges: 2, AgentsPerCluster: 2, Programs: map[string]string{},
		// Revisions are recognized by an annotation, which reduced rows lack.
		ConfigureAgent: func(config map[string]any) { config["kubernetes"].(map[string]any)["cacheFields"] = "full" },
	}
	for _, program := range []string{testenv.BridgeProgram, testenv.AgentProgram} {
		must.NoError(t, testenv.ReplaceSymlink(released[program], dir, program))
		options.Programs[program] = filepath.Join(dir, program)
	}
	if clouddriver != testenv.NoClouddriver {
		options.Programs[testenv.PluginProgram] = testenv.ReleasePlugin(t, commit)
	}
	i := startInstall(t, options, []string{released[testenv.CLIProgram], current[testenv.CLIProgram]})
	i.runUpgradeCheck(current[testenv.CLIProgram])
	i.runSteps(upgradeSteps, dir, released, current)
}

// runSteps replaces the links to the programs in dir, one step at a time, and checks the install after each step.
func (i *install) runSteps(steps []step, dir string, released, current map[string]string) {
	t := i.t
	for _, s := range steps {
		action, files := "rollback", released
		if s.toCurrent {
			action, files = "upgrade", current
		}
		name := fmt.Sprintf("%s-%s-%d", action, s.component, s.index)
		passed := t.Run(name, func(t *testing.T) {
			i.t = t
			program := map[string]string{"bridge": testenv.BridgeProgram, "agent": testenv.AgentProgram}[s.component]
			must.NoError(t, testenv.ReplaceSymlink(files[program], dir, program))
			i.restartUnderLoad(name, s.component, s.index)
			i.requireBinary(s.component, s.index, files[program])
			i.expectWorking(name)
		})
		if !passed {
			return // later steps depend on this one and would only wait for their timeouts
		}
	}
}

// install is an installation that is upgraded under load.
type install struct {
	*testenv.Env

	t *testing.T
	// clis has the CLI of each version.
	clis     []string
	app      *scenario.Application
	replicas int
}

// startInstall starts an environment and checks that it works.
func startInstall(t *testing.T, options testenv.Options, clis []string) *install {
	t.Helper()
	i := &install{t: t, clis: clis, Env: testenv.UpForTest(t, options)}
	kube, err := i.Kube(0)
	must.NoError(t, err)
	i.app = &scenario.Application{Kube: kube, Account: i.Clusters[0].Account, App: "compat", Namespace: "compat"}
	if i.Clouddriver != nil {
		i.app.REST = i.REST()
	}
	must.NoError(t, i.app.EnsureNamespace(t.Context()))
	i.awaitAgents()
	i.expectWorking("released")
	return i
}

// awaitAgents waits until each bridge lists both agents. A bridge learns of another bridge's agent from the database,
// shortly after that agent is ready.
func (i *install) awaitAgents() {
	i.t.Helper()
	ctx, cancel := context.WithTimeout(i.t.Context(), time.Minute)
	defer cancel()
	for _, bridge := range i.Bridges {
		client, err := bridge.AdminClient()
		must.NoError(i.t, err)
		token, err := readSecret(bridge.AdminTokenFile)
		must.NoError(i.t, err)
		must.NoError(i.t, testenv.Wait(ctx, func(ctx context.Context) error {
			request := connect.NewRequest(&adminv1.ListAgentsRequest{})
			request.Header().Set("Authorization", "Bearer "+token)
			response, err := client.ListAgents(ctx, request)
			if err == nil && len(response.Msg.GetAgents()) != len(i.Agents) {
				err = fmt.Errorf("bridge %s lists %v, want %d agents", bridge.Admin, response.Msg, len(i.Agents))
			}
			return err
		}))
	}
}

// restartUnderLoad restarts a component with its new binary while operations run. No operation may be applied twice,
// and no row may be written.
func (i *install) restartUnderLoad(run, component string, n int) {
	i.t.Helper()
	ctx, cancel := context.WithTimeout(i.t.Context(), 3*time.Minute)
	defer cancel()
	must.NoError(i.t, testenv.Wait(ctx, i.checkRolledOut))
	_, err := i.WaitForIdleCache(ctx)
	must.NoError(i.t, err)
	before, err := i.CacheRowsChanged(ctx)
	must.NoError(i.t, err)
	load, stopLoad := context.WithCancel(ctx)
	results := make(chan map[string]bool, 1)
	go func() { results <- i.createConfigMaps(load, run) }()
	err = i.Restart(ctx, component, n, false)
	stopLoad()
	succeeded := <-results
	must.NoError(i.t, err)
	i.expectAtMostOnce(ctx, run, succeeded)
	after, err := i.CacheRowsChanged(ctx)
	must.NoError(i.t, err)
	for table, count := range after {
		if count != before[table] {
			i.t.Errorf("%d rows of %s were written though nothing that is cached had changed", count-before[table],
				table)
		}
	}
}

// checkRolledOut returns an error until the last deploy's rollout has finished. The views can show the right number of
// pods while old pods are still being replaced, and on a busy machine a pause in the rollout looks like an idle cache.
func (i *install) checkRolledOut(ctx context.Context) error {
	d, err := i.app.Kube.AppsV1().Deployments(i.app.Namespace).Get(ctx, i.app.App+"-web", metav1.GetOptions{})
	if err != nil {
		return err
	}
	if s, want := d.Status, *d.Spec.Replicas; s.ObservedGeneration < d.Generation || s.Replicas != want ||
		s.UpdatedReplicas != want || s.AvailableReplicas != want {
		return fmt.Errorf("the rollout goes on: %+v", s)
	}
	return nil
}

// runUpgradeCheck runs "upgrade check" of the current CLI against the install and checks the output.
func (i *install) runUpgradeCheck(cli string) {
	i.t.Helper()
	check := exec.CommandContext(i.t.Context(), cli, "upgrade", "check",
		"--config", filepath.Join(filepath.Dir(i.Bridges[0].AdminTokenFile), "fairlead-bridge.yml"))
	out, err := check.CombinedOutput()
	i.t.Logf("fairlead upgrade check:\n%s", out)
	for _, part := range []string{"the configuration is valid for this version\n", "2 bridges are running version",
		"2 agents are running version", "supported by this version", "now fails a stage after 5m"} {
		if err != nil || !strings.Contains(string(out), part) {
			i.t.Errorf("got error %v, want success and %q", err, part)
		}
	}
}

// requireBinary fails the test unless a component runs the given executable.
func (i *install) requireBinary(component string, n int, file string) {
	i.t.Helper()
	pid := map[string]int{"bridge": i.Bridges[n].PID, "agent": i.Agents[n].PID}[component]
	running, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
	must.NoError(i.t, err)
	if want, err := filepath.EvalSymlinks(file); err != nil || running != want {
		i.t.Fatalf("%s %d runs %s, want %s (%v)", component, n, running, want, err)
	}
}

// createConfigMaps creates ConfigMaps with generated names until ctx ends, alternating between the bridges. It returns
// whether each create reported success.
func (i *install) createConfigMaps(ctx context.Context, run string) map[string]bool {
	succeeded := make(map[string]bool)
	for n := 0; ctx.Err() == nil; n++ {
		name := fmt.Sprintf("%s-%d", run, n)
		manifest := fmt.Sprintf(
			`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"generateName":"made-","labels":{"run":%q,"name":%q}}}`,
			run, name)
		succeeded[name] = i.execute(context.WithoutCancel(ctx), n%2, manifest, "--namespace=compat", "create", "-o",
			"json", "-f", "-") == nil
	}
	return succeeded
}

// expectAtMostOnce compares the reported outcomes with the resources in the cluster.
func (i *install) expectAtMostOnce(ctx context.Context, run string, succeeded map[string]bool) {
	i.t.Helper()
	invariant.AtMostOnce(i.t)
	list, err := i.app.Kube.CoreV1().ConfigMaps("compat").List(ctx, metav1.ListOptions{LabelSelector: "run=" + run})
	must.NoError(i.t, err)
	count := make(map[string]int)
	for _, c := range list.Items {
		count[c.Labels["name"]]++
	}
	done := 0
	for _, name := range slices.Sorted(maps.Keys(succeeded)) {
		if succeeded[name] {
			done++
		}
		if count[name] > 1 || succeeded[name] && count[name] == 0 {
			i.t.Errorf("%s was created %d times; reported success: %t", name, count[name], succeeded[name])
		}
	}
	i.t.Logf("%d of %d operations were done meanwhile", done, len(succeeded))
	if done == 0 {
		i.t.Error("no operation was done meanwhile")
	}
}

// execute runs a kubectl command through a bridge.
func (i *install) execute(ctx context.Context, bridge int, stdin string, arguments ...string) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	client, err := i.Bridges[bridge].AdminClient()
	if err != nil {
		return err
	}
	secret, err := readSecret(i.Bridges[bridge].AdminTokenFile)
	if err != nil {
		return err
	}
	request := connect.NewRequest(&adminv1.ExecuteRequest{Account: i.Clusters[0].Account, Arguments: arguments,
		Stdin: []byte(stdin), TimeoutMs: 20_000})
	request.Header().Set("Authorization", "Bearer "+secret)
	stream, err := client.Execute(ctx, request)
	if err != nil {
		return err
	}
	defer func() { _ = stream.Close() }()
	var stderr bytes.Buffer
	exit := int32(-1)
	for stream.Receive() {
		stderr.Write(stream.Msg().GetStderr())
		if code, ok := stream.Msg().GetFrame().(*adminv1.ExecuteResponse_ExitCode); ok {
			exit = code.ExitCode
		}
	}
	if exit != 0 {
		return errors.Join(stream.Err(), fmt.Errorf("exit code %d: %s", exit, stderr.String()))
	}
	return nil
}

// expectWorking checks that a deploy reaches Clouddriver's cache, and that both bridges serve reads and both CLIs.
func (i *install) expectWorking(revision string) {
	i.t.Helper()
	ctx, cancel := context.WithTimeout(i.t.Context(), 2*time.Minute)
	defer cancel()
	i.replicas = i.replicas%3 + 1
	if i.app.REST == nil {
		must.NoError(i.t, i.deployThroughBridge(ctx, revision))
		must.NoError(i.t, i.awaitTables(ctx, revision))
	} else {
		_, err := i.app.Deploy(ctx, i.app.Manifests(i.replicas, revision)...)
		must.NoError(i.t, err)
		_, _, err = i.app.AwaitViews(ctx, scenario.Running(i.replicas))
		must.NoError(i.t, err)
	}
	for n := range i.Bridges {
		if err := i.execute(ctx, n, "", "-o", "json", "--namespace=compat", "get", "configMap", "-l=a=b"); err != nil {
			i.t.Errorf("%s: by bridge %d: %v", revision, n, err)
		}
		for _, cli := range i.clis {
			list := exec.CommandContext(ctx, cli, "account", "list", "--bridge", i.Bridges[n].Admin, "--token-file",
				i.Bridges[n].AdminTokenFile)
			if out, err := list.CombinedOutput(); err != nil || !strings.Contains(string(out), "Connected") {
				i.t.Errorf("%s: %s at bridge %d: %v: %s", revision, cli, n, err, out)
			}
		}
	}
}

func readSecret(file string) (string, error) {
	content, err := os.ReadFile(file)
	return strings.TrimSpace(string(content)), err
}
