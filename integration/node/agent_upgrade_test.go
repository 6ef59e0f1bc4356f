package node

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

var pause = flag.Duration("pause", 0, "keep the joined agents of TestAgentUpgrade_FailsNoStage for manual tests instead")

func TestAgentUpgrade_FailsNoStage(t *testing.T) {
	f := newPodFleet(t, testenv.Options{Orca: true})
	accounts := []string{"pod-1", "pod-2", "pod-3"}
	var members []testenv.KubeCluster
	var checks []func(string)
	for _, account := range accounts {
		f.join(t, account, "deploy", "")
		members, checks = append(members, testenv.KubeCluster{Account: account}), append(checks, f.remember(t, account))
	}
	expectVersion := func(version string) {
		for _, check := range checks {
			check(version)
		}
	}
	f.createGroup(t, groupTarget, members, workload{})
	targets := append(accounts, groupTarget)
	f.awaitAccounts(t, targets...)
	if *pause > 0 {
		t.Logf("environment: %s\nagents connect to %s\nCLI: %s", f.env.Dir(), f.bridgeAddress, f.command(t, f.cli))
		time.Sleep(*pause)
		t.Skip("-pause is set")
	}
	defer f.runPipelines(t, targets)()

	f.expectUpgrade(t, 0, "pending pending pending", "pod-*", "--dry-run")
	expectVersion(oldVersion)
	f.expectUpgrade(t, 1, "failed/ImagePullFailed pending pending", "pod-*", "--version", missingVersion)
	expectVersion(oldVersion)
	f.expectUpgrade(t, 1, "failed/CrashLoop pending pending", "pod-*", "--version", crashingVersion)
	expectVersion(oldVersion)
	f.expectUpgrade(t, 0, "upgraded upgraded upgraded", "pod-*")
	expectVersion(currentVersion)
	f.expectUpgrade(t, 0, "current current current", "pod-*")
}

// runPipelines deploys to each target continuously. After stop is called, each target gets one more pipeline.
func (f *podFleet) runPipelines(t *testing.T, targets []string) (stop func()) {
	var isStopped atomic.Bool
	var loops errgroup.Group
	client := orca.NewClient(f.env)
	for _, target := range targets {
		loops.Go(func() error {
			count := 0
			for isLast := false; !isLast; count++ {
				isLast = isStopped.Load()
				ctx, name := must.Context(t, caseTimeout), fmt.Sprintf("%s-%d", target, count)
				manifest := workload{Name: name, Kind: "Deployment"}.manifest(t, "", target, f.env.Clusters[0].Image)
				id, err := client.Start(ctx, application, name, object{"type": "deployManifest", "account": target,
					"cloudProvider": "kubernetes", "source": "text", "manifests": []any{manifest},
					"moniker": object{"app": application}})
				if err != nil {
					return err
				}
				e, err := client.Wait(ctx, id, (*orca.Execution).Finished)
				if err != nil {
					return err
				}
				if e.Status != orca.Succeeded {
					t.Errorf("pipeline %s: %s: %s", name, e.Status, e.ErrorText())
				}
			}
			t.Logf("%s: %d pipelines", target, count)
			return nil
		})
	}
	return func() {
		isStopped.Store(true)
		must.NoError(t, loops.Wait())
	}
}

// upgradeCase is a test of one agent, whose account has the name of the case.
type upgradeCase struct {
	name, rbac, patch string
	run               func(t *testing.T, account string, expectVersion func(string))
}

func (c upgradeCase) testName() string { return c.name }

// unsafeSpec would lose the cluster if only the image were changed.
const unsafeSpec = `{"spec": {"strategy": {"type": "Recreate", "rollingUpdate": null},
	"template": {"spec": {"containers": [{"name": "agent", "readinessProbe": null}]}}}}`

func TestAgentUpgrade_KeepsClusterConnected(t *testing.T) {
	f := newPodFleet(t, testenv.Options{Bridges: 2})
	run := func(t *testing.T, c upgradeCase) {
		f.join(t, c.name, cmp.Or(c.rbac, "deploy"), c.patch)
		c.run(t, c.name, f.remember(t, c.name))
	}
	failThenUpgrade := func(t *testing.T, account string, expectVersion func(string)) {
		f.expectUpgrade(t, 1, "failed/Mismatch", account, "--version", mislabeledVersion)
		expectVersion(oldVersion)
		f.expectUpgrade(t, 0, "upgraded", account)
		expectVersion(currentVersion)
	}
	// start returns when the new pod has connected.
	start := func(t *testing.T, account string) *exec.Cmd {
		command := f.command(t, f.cli, "agent", "upgrade", "--yes", account)
		command.Stdout = command.Stderr
		must.NoError(t, command.Start())
		f.awaitAgents(t, account, 2)
		return command
	}
	runConcurrently(t, []upgradeCase{
		{name: "recreate", patch: unsafeSpec, run: failThenUpgrade},
		{name: "replicas", patch: `{"spec": {"replicas": 4}}`, run: failThenUpgrade},
		{name: "read-only", rbac: "view", run: func(t *testing.T, account string, expectVersion func(string)) {
			f.expectUpgrade(t, 6, "skipped/Forbidden", account)
			expectVersion(oldVersion)
		}},
		{name: "quota", run: func(t *testing.T, account string, expectVersion func(string)) {
			f.kubectl(t, account, nil, "create", "quota", "pods", "--hard=pods=1")
			f.expectUpgrade(t, 1, "failed/CreationDenied", account)
			expectVersion(oldVersion)
		}},
		{name: "downgrade", run: func(t *testing.T, account string, expectVersion func(string)) {
			command := start(t, account)
			f.expectUpgrade(t, 6, "skipped/Progressing", account)
			must.NoError(t, command.Wait())
			expectVersion(currentVersion)
			f.expectUpgrade(t, 0, "upgraded", account, "--version", oldVersion)
		}},
		{name: "builds", run: func(t *testing.T, account string, expectVersion func(string)) {
			for _, version := range []string{earlierBuild, laterBuild} {
				f.env.Node.PushAgentImage(t, version, testenv.VersionedAgent(t, "", version))
				f.expectUpgrade(t, 0, "upgraded", account, "--version", version)
				expectVersion(version)
			}
			f.expectUpgrade(t, 0, "current", account, "--version", laterBuild)
		}},
		{name: "ctrl-c", run: func(t *testing.T, account string, expectVersion func(string)) {
			command := start(t, account)
			must.NoError(t, command.Process.Signal(os.Interrupt))
			if err := command.Wait(); command.ProcessState.ExitCode() != 130 {
				t.Errorf("got %v, want exit code 130", err)
			}
			must.NoError(t, poll(must.Context(t, caseTimeout), "the cleanup", func() (bool, error) {
				return !isUpgrading(f.deployment(t, account)), nil
			}))
			expectVersion(oldVersion)
		}},
	}, run)
	runConcurrently(t, []upgradeCase{
		{name: "bridge-crash", patch: unsafeSpec, run: func(t *testing.T, account string, expectVersion func(string)) {
			command := start(t, account)
			for n := range f.env.Bridges {
				must.NoError(t, f.env.Restart(must.Context(t, caseTimeout), "bridge", n, true))
			}
			if command.Wait() == nil {
				t.Error("the command succeeded without a bridge")
			}
			must.NoError(t, poll(must.Context(t, caseTimeout), "the cleanup", func() (bool, error) {
				return !isUpgrading(f.deployment(t, account)), nil
			}))
			expectVersion(oldVersion)
			f.expectUpgrade(t, 0, "upgraded", account)
			expectVersion(currentVersion)
		}},
	}, run)
}
