package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/kubectlcmd"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// groupFixture is a bridge with the group "shops", whose first wave is one cluster, and the hidden group "empty".
type groupFixture struct {
	t      *testing.T
	bridge *bridgetest.Bridge
	db     *storetest.DB
	// clusters runs the operations. Its pods are not ready until a test changes that.
	clusters bridgetest.FakeClusters
}

func newGroupFixture(t *testing.T) *groupFixture {
	t.Helper()
	f := &groupFixture{t: t, db: storetest.Migrated(t)}
	f.clusters.SetReady(func(string) bool { return false })
	cfg := bridgetest.NewConfig(t, f.db.DSN)
	cfg.Accounts.Groups = []groupspec.Spec{
		{Name: "shops", Accounts: []string{"shop-*"}, Waves: []config.Wave{{Accounts: 1}}, ReadinessTimeout: time.Hour},
		{Name: "empty", Accounts: []string{"none-*"}},
	}
	f.bridge = bridgetest.Run(t, cfg)
	f.bridge.WaitForReady()
	setEnv(t, "FAIRLEAD_BRIDGE", f.bridge.URL)
	setEnv(t, "FAIRLEAD_ADMIN_TOKEN_FILE", cfg.Admin.TokenFile)
	return f
}

func (f *groupFixture) connect(accounts ...string) {
	f.t.Helper()
	f.bridge.ConnectAgent(bridgetest.NewHello("agent-"+accounts[0], accounts...)).HandleOperations(f.clusters.Handle)
	for _, account := range accounts {
		f.await("account show "+account, "CONNECTION     Connected")
	}
}

// deploy starts a rollout as "fairlead kubectl" does. The channel gets the command's error.
func (f *groupFixture) deploy() <-chan error { return f.deployTo("shops") }

func (f *groupFixture) deployTo(group string) <-chan error {
	const manifest = `{"apiVersion":"apps/v1","kind":"Deployment",` +
		`"metadata":{"name":"web","namespace":"shop","generation":1},"spec":{"replicas":1,"template":{}}}`
	o := &cmdutil.Options{BridgeURL: f.bridge.URL, TokenFile: f.bridge.Config.Admin.TokenFile,
		IsTerminal: cmdutil.IsTerminal}
	client, err := o.Client()
	must.NoError(f.t, err)
	done := make(chan error, 1)
	go func() {
		var out strings.Builder
		err := kubectlcmd.Execute(f.t.Context(), o, client, &adminv1.ExecuteRequest{
			Account: group, Arguments: strings.Fields("apply -o json -f -"), Stdin: []byte(manifest),
		}, &out, &out)
		if err != nil {
			err = fmt.Errorf("%w: %s", err, &out)
		}
		done <- err
	}()
	return done
}

// record stores a rollout of the group "shops" in the journal, as another bridge would.
func (f *groupFixture) record(id, target string, state rollout.State) {
	f.t.Helper()
	plan, err := json.Marshal(map[string]any{"rollout": state})
	must.NoError(f.t, err)
	must.NoError(f.t, f.db.Open(f.t).CreateRollout(f.t.Context(), store.Rollout{
		ID: id, Group: "shops", Verb: "deploy", Target: target, TargetKey: target, Owner: "other", Bridge: "other",
		State: string(state.Outcome), Plan: string(plan), EncryptedCommand: []byte{},
	}))
	// A heartbeat in the future keeps the rollout alive however slow the test is.
	f.db.Exec(f.t, `UPDATE fairlead_group_change SET seen = seen + 3600000 WHERE id = ? AND state = 'running'`, id)
}

func (f *groupFixture) await(args, want string) {
	f.t.Helper()
	f.bridge.WaitFor(fmt.Sprintf("%q prints %q", args, want), func() bool {
		out, _ := runCLI(f.t, args)
		return strings.Contains(out, want)
	})
}

// expectOutput runs a command and checks its exit code and its output, in which runs of spaces count as one.
func expectOutput(t *testing.T, args string, code int, wants ...string) string {
	t.Helper()
	out, got := runCLI(t, args)
	t.Logf("$ fairlead %s\n%s", args, out)
	if got != code {
		t.Errorf("fairlead %s: exit code %d, want %d", args, got, code)
	}
	if strings.ContainsFunc(out, isControlRune) || strings.Contains(out, "\nlevel=ERROR") {
		t.Errorf("fairlead %s prints a cluster's control characters: %q", args, out)
	}
	for _, want := range wants {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			t.Errorf("fairlead %s: output lacks %q", args, want)
		}
	}
	return out
}

// lineWriter sends each write to a channel.
type lineWriter chan string

func (w lineWriter) Write(p []byte) (int, error) {
	w <- string(p)
	return len(p), nil
}

// watch runs "group status shops --watch". The returned function waits for output that contains a text.
func (f *groupFixture) watch() (awaitOutput func(string), done <-chan error) {
	lines, result, c := make(lineWriter, 1000), make(chan error, 1), newRootCommand(newOptions(f.t))
	c.SetOut(lines)
	c.SetErr(lines)
	c.SetArgs(strings.Fields("group status shops --watch"))
	go func() { result <- c.ExecuteContext(f.t.Context()) }()
	return func(want string) {
		f.t.Helper()
		must.ReceiveFirst(f.t, time.Minute, want, lines, func(line string) bool {
			f.t.Log("watch: " + line)
			return strings.Contains(line, want)
		})
	}, result
}

func TestGroupAbort_StopsRolloutUntilRedeploy(t *testing.T) {
	t.Parallel()
	f := newGroupFixture(t)
	f.connect("shop-1", "shop-2", "shop-3")
	expectOutput(t, "group show shops", 0, "MEMBERS shop-1, shop-2, shop-3", "No recent rollouts")
	expectOutput(t, "group status shops", cmdutil.ExitNotFound, "no recent rollouts")
	expectOutput(t, "group abort shops", 0, "No rollout is running")

	deployed := f.deploy()
	f.await("group status shops", "progressing")
	expectOutput(t, "group status shops", cmdutil.ExitFailed, "still running", "2 shop-2, shop-3 pending no")
	awaitOutput, watched := f.watch()
	awaitOutput("wave 1 of 2: shop-1 progressing")
	expectOutput(t, "group abort shops", 0, "(apply shop/Deployment web): 1 of 3 clusters changed", "keep the change",
		"Undo Rollout")
	if must.Receive(t, time.Minute, "the deploy", deployed) == nil {
		t.Error("the aborted deploy succeeded")
	}
	if err := must.Receive(t, time.Minute, "the watch", watched); !strings.Contains(fmt.Sprint(err), "aborted by") {
		t.Errorf("the watch returned %v, want the abort", err)
	}
	id := f.db.QueryStrings(t, `SELECT id FROM fairlead_group_change`)[0]
	expectOutput(t, "group abort shops --rollout "+id, 0, "is not running (state: stopped)")
	expectOutput(t, "group status shops -o json", cmdutil.ExitFailed, `"state": "stopped"`)
	next := "fairlead group show shops --rollout " + id
	expectOutput(t, "status", 0, "aborted by", next, `group "empty": no account matches`)
	expectOutput(t, "doctor", 0, "warning groups-rollouts", "aborted by", next, "warning groups-available")
	for _, path := range []string{"/healthz", "/readyz"} {
		if code, body := f.bridge.Get(path); code != http.StatusOK || strings.Contains(body, id) {
			t.Errorf("%s reports the rollout: %d %s", path, code, body)
		}
	}
	secret, err := os.ReadFile(f.bridge.Config.Plugin.SecretFile)
	must.NoError(t, err)
	_, health := f.bridge.WithToken(strings.TrimSpace(string(secret))).Post(
		"http://"+f.bridge.Config.Plugin.Address+clouddriverv1connect.ClouddriverServiceGetStatusProcedure, "{}")
	if !strings.Contains(health, "none-*") || strings.Contains(health, id) {
		t.Errorf("Clouddriver's health is %s, want the hidden group and no rollout", health)
	}

	deployed = f.deploy()
	f.await("group status shops", "still running")
	awaitOutput, watched = f.watch()
	awaitOutput("shop-1 progressing")
	f.clusters.SetReady(nil)
	awaitOutput("wave 2 of 2: 2 of 2 clusters done")
	must.NoError(t, must.Receive(t, time.Minute, "the deploy", deployed))
	must.NoError(t, must.Receive(t, time.Minute, "the watch", watched))
	expectOutput(t, "group show shops", 0, "STATE complete", "2 shop-2, shop-3 healthy yes", id, "stopped 1/3")
	expectOutput(t, "group show shops -o yaml --rollout "+id, 0, "name: shops", "state: stopped")
	for _, args := range []string{"status", "doctor"} {
		if out := expectOutput(t, args, 0); strings.Contains(out, id) {
			t.Errorf("%s still reports the stopped rollout after a redeploy", args)
		}
	}
}

func TestGroupSync_FailsIfRolloutIsRejected(t *testing.T) {
	t.Parallel()
	f := newGroupFixture(t)
	f.clusters.SetReady(nil)
	f.connect("shop-1")
	must.NoError(t, must.Receive(t, time.Minute, "the deploy", f.deploy()))
	f.connect("shop-2")
	f.clusters.SetReject(func(bridgetest.Write) *linkv1.Failure {
		return &linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Reason: "Forbidden", Code: 403,
			Message: maliciousText}
	})
	for _, output := range []string{"table", "json"} {
		expectOutput(t, "group sync shops -o "+output, cmdutil.ExitFailed, "sync failed", "nothing was changed",
			"alert(1)")
		expectOutput(t, "group sync shops --dry-run -o "+output, cmdutil.ExitFailed, "rejected the change")
		expectOutput(t, "group show shops -o "+output, 0, "refused", "alert(1)")
	}
	f.clusters.SetReject(nil)
	expectOutput(t, "group sync shops", 0, "shop-2 deployment/shop/web missing created")
}

func TestGroupStatus_WatchSurvivesBridgeRestart(t *testing.T) {
	t.Parallel()
	f := newGroupFixture(t)
	f.record("R1", "shop/Deployment web", rollout.State{Outcome: rollout.Running, Members: []rollout.Member{
		{Name: "shop-1", Wave: 1, Phase: rollout.Progressing, Changed: true},
	}})
	awaitOutput, watched := f.watch()
	awaitOutput("shop-1 progressing")
	must.NoError(t, f.bridge.Stop())
	awaitOutput("retrying")
	f.db.Exec(t, `UPDATE fairlead_group_change SET state = 'complete', plan = REPLACE(plan, 'progressing', 'healthy')`)
	bridgetest.Run(t, f.bridge.Config)
	awaitOutput("wave 1 of 1: 1 of 1 cluster done")
	must.NoError(t, must.Receive(t, time.Minute, "the watch", watched))
}

func TestGroupShow_FoldsWavesOfAllRunningRollouts(t *testing.T) {
	t.Parallel()
	f := newGroupFixture(t)
	large := rollout.State{Outcome: rollout.Running}
	for i := range 200 {
		m := rollout.Member{Name: fmt.Sprint("shop-", i), Wave: 1, Phase: rollout.Healthy, Changed: true}
		if i >= 193 {
			m.Phase, m.Reason = rollout.Failed, "quota exceeded"
		}
		large.Members = append(large.Members, m)
	}
	f.record("LARGE", "shop/Deployment web", large)
	f.record("PAUSED", "shop/Deployment api", rollout.State{Outcome: rollout.Running, ReasonCode: reasoncode.Paused,
		Reason: "paused: " + maliciousText})
	f.record("LOST", "shop/Deployment cart", rollout.State{Outcome: "interrupted"})
	expectOutput(t, "group show shops", 0, "ROLLOUT LARGE", "ROLLOUT PAUSED", "1 193 clusters healthy",
		"shop-197 and 2 more failed yes quota exceeded", "-o wide", "PROBLEM no account matches")
	expectOutput(t, "group status shops --rollout LARGE -o wide", cmdutil.ExitFailed, "1 shop-199 failed yes quota exceeded")
	for _, args := range []string{"status", "doctor"} {
		out := expectOutput(t, args, 0, "is paused", "fairlead group abort shops --rollout PAUSED", "was interrupted")
		if strings.Contains(out, "LARGE") {
			t.Errorf("%s reports a rollout that is running normally", args)
		}
	}
	f.db.Exec(t, `UPDATE fairlead_group_change SET seen = seen - 8 * 24 * 3600000 WHERE id = 'LOST'`)
	if out := expectOutput(t, "status", 0); strings.Contains(out, "LOST") {
		t.Error("status reports a rollout that is older than the journal's retention")
	}
	for i := range 11 {
		f.record(fmt.Sprint("S", i), fmt.Sprint("shop/Job job-", i), rollout.State{Outcome: rollout.Stopped})
	}
	expectOutput(t, "status", 0, "(2 in shops)")
	expectOutput(t, "group show shops", 0, "ROLLOUT LARGE")

	for _, verb := range []string{"show", "status", "abort"} {
		expectOutput(t, "group "+verb+" nothing", cmdutil.ExitNotFound, `group "nothing" not found`, "fairlead group list")
		expectOutput(t, "group "+verb+" shops --rollout NONE", cmdutil.ExitNotFound, "no rollout",
			"fairlead group show shops")
		out, _, err := executeCLI(t, cobra.ShellCompRequestCmd, "group", verb, "")
		if err != nil || !strings.Contains(out, "shops\n") || !strings.Contains(out, "empty\n") {
			t.Errorf("group %s: got completions %q, %v; want both groups", verb, out, err)
		}
	}
}

func TestStatus_ReportsUnreadableRollouts(t *testing.T) {
	t.Parallel()
	f := newGroupFixture(t)
	f.db.Exec(t, `RENAME TABLE fairlead_group_change TO unreadable`)
	expectOutput(t, "status", 0, "cannot check rollouts", `group "empty"`)
	expectOutput(t, "doctor --all", 0, "warning groups-rollouts")
}
