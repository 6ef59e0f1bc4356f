package cli

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestGroupSettings_AreShownUnderTheirFileKeys(t *testing.T) {
	t.Parallel()
	f := newGroupFixture(t)
	f.connect("shop-1", "shop-2")
	expectOutput(t, "group set eu --accounts shop-* --readiness-timeout 2m --max-failures 1", 0)
	expectOutput(t, "group show eu", 0, `SETTINGS accounts: ["shop-*"], maxFailures: 1, readinessTimeout: "2m"`)
	for _, flag := range []string{" --dry-run", ""} {
		expectOutput(t, "group set eu --accounts shop-* --readiness-timeout 5m"+flag, 0,
			`removes the settings {maxFailures: 1}`, "fairlead group edit")
	}
	if out := expectOutput(t, "group set eu --accounts shop-1 --readiness-timeout 1m", 0); hasWarning(out) {
		t.Errorf("got %q, want no warning", out)
	}
	expectOutput(t, "group edit eu --auto-rollback --max-failures 1", 0)
	out := expectOutput(t, "group set eu --accounts shop-1 --readiness-timeout 1m --auto-rollback=false --max-failures 0", 0)
	if hasWarning(out) {
		t.Errorf("got %q, want no warning about settings that flags turn off", out)
	}
	expectOutput(t, "group edit eu --auto-rollback", 0)
	file := filepath.Join(t.TempDir(), "eu.yaml")
	must.NoError(t, os.WriteFile(file, []byte("{accounts: [shop-1], readinessTimeout: 1m}"), 0o600))
	expectOutput(t, "group set eu -f "+file, 0, "removes the settings {autoRollback: true}")
	if out := expectOutput(t, "group set eu -f "+file, 0); hasWarning(out) {
		t.Errorf("got %q, want no warning for an unchanged file", out)
	}
	expectOutput(t, "group edit eu --max-failure 1", cmdutil.ExitUsage, "(did you mean --max-failures?)")
}

func TestDiff_WarnsAboutPlaceholdersThatAreNotReplaced(t *testing.T) {
	t.Parallel()
	f := newGroupFixture(t)
	f.connect("shop-1")
	file := filepath.Join(t.TempDir(), "settings.yaml")
	must.NoError(t, os.WriteFile(file,
		[]byte("{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {b: ((fairlead.account))}}"), 0o600))
	expectOutput(t, "group set on --accounts shop-* --substitute", 0)
	for group, want := range map[string]bool{"shops": true, "on": false} {
		if out, _ := runCLI(t, "diff "+group+" -n shop -f "+file); strings.Contains(out, "substitute: true") != want {
			t.Errorf("group %s: got %q, want warning: %t", group, out, want)
		}
	}
}

func TestKubectl_ExplainsInterruptedRollout(t *testing.T) {
	t.Parallel()
	f := newGroupFixture(t)
	f.connect("shop-1", "shop-2")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	o := newTerminalOptions(t)
	c := newRootCommand(o)
	c.SetIn(strings.NewReader(`{"apiVersion":"apps/v1","kind":"Deployment",` +
		`"metadata":{"name":"web","namespace":"shop","generation":1},"spec":{"replicas":1,"template":{}}}`))
	c.SetOut(io.Discard)
	c.SetErr(io.Discard)
	c.SetArgs(strings.Fields("kubectl shops -- apply -f -"))
	result := make(chan error, 1)
	go func() { result <- c.ExecuteContext(ctx) }()
	f.await("group status shops", "progressing")
	interrupt()
	err := must.Receive(t, time.Minute, "the command", result)
	if o.ExitCode(err) != cmdutil.ExitInterrupted || !strings.Contains(err.Error(), "fairlead group status shops") {
		t.Errorf("got %v, want an interruption with advice", err)
	}
}

func TestKubectl_InterruptedReadReportsNoChanges(t *testing.T) {
	t.Parallel()
	f := newGroupFixture(t)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	f.bridge.ConnectAgent(bridgetest.NewHello("agent", "shop-1")).HandleOperations(
		func(start *linkv1.Start) (string, *linkv1.Failure) {
			interrupt()
			return f.clusters.Handle(start)
		})
	f.await("account show shop-1", "CONNECTION     Connected")
	o := newTerminalOptions(t)
	c := newRootCommand(o)
	c.SetOut(io.Discard)
	c.SetErr(io.Discard)
	c.SetArgs(strings.Fields("kubectl shops -- get configmap settings -n shop"))
	err := c.ExecuteContext(ctx)
	if o.ExitCode(err) != cmdutil.ExitInterrupted || strings.Contains(err.Error(), "may have changed") {
		t.Errorf("got %v, want a plain interruption", err)
	}
}

func TestKubectl_IsRecordedWhenTheBridgeShutsDown(t *testing.T) {
	t.Parallel()
	f := newGroupFixture(t)
	agent := f.bridge.ConnectAgent(bridgetest.NewHello("agent", "shop-1"))
	agent.HandleOperations(f.clusters.Handle)
	f.await("account show shop-1", "CONNECTION     Connected")
	file := writeTempFile(t, "web.json", `{"apiVersion":"v1","kind":"Service","metadata":{"name":"web"}}
{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web","generation":1},"spec":{"replicas":1}}`)
	var command sync.WaitGroup
	defer command.Wait()
	command.Go(func() {
		expectOutput(t, "kubectl shops -- apply -f "+file, cmdutil.ExitUnreachable, "fairlead group status")
	})
	f.await("group status shops", "progressing")
	agent.Disconnect() // The fake would not leave a draining bridge.
	must.NoError(t, f.bridge.Stop())
	command.Wait()

	bridgetest.Run(t, f.bridge.Config).WaitForReady()
	expectOutput(t, "audit list", 0, "account.execute")
	expectOutput(t, "group show shops", 0, "stopped", "Deployment web and 1 more")
}
