package polling

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/integration/scenario"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

func (f *fixture) testAgentDown(t *testing.T) {
	ctx := must.Context(t, 4*time.Minute)
	must.NoError(t, f.env.Stop(ctx, "agent", 0, true))
	f.expectViewsSurvivePolls(ctx, t, 3, `account "demo" was not polled: no agent is connected`)
	must.NoError(t, f.env.Start(ctx, "agent", 0))
	f.scaleAndAwaitViews(ctx, t, 2)
}

func (f *fixture) testPause(t *testing.T) {
	ctx := must.Context(t, 4*time.Minute)
	_, err := f.admin.PauseAccount(ctx, connect.NewRequest(&adminv1.PauseAccountRequest{Name: f.Account}))
	must.NoError(t, err)
	f.expectViewsSurvivePolls(ctx, t, 2, `account "demo" was not polled: caching is paused`)
	_, err = f.admin.ResumeAccount(ctx, connect.NewRequest(&adminv1.ResumeAccountRequest{Name: f.Account}))
	must.NoError(t, err)
	f.scaleAndAwaitViews(ctx, t, 3)
}

// Without a bridge, Clouddriver soon replaces the account's namespaces with an empty list. A poll then runs no command
// that could fail.
func (f *fixture) testBridgeDown(t *testing.T) {
	ctx := must.Context(t, 5*time.Minute)
	must.NoError(t, f.env.Stop(ctx, "bridge", 0, true))
	f.expectViewsSurvivePolls(ctx, t, 3, `account "demo" because its namespaces are unknown`)
	must.NoError(t, f.env.Start(ctx, "bridge", 0))
	f.scaleAndAwaitViews(ctx, t, 2)
}

// expectViewsSurvivePolls fails as soon as the views change, and returns when Clouddriver has logged several more
// failed polls with a message.
func (f *fixture) expectViewsSurvivePolls(ctx context.Context, t *testing.T, replicas int, message string) {
	t.Helper()
	countFailures := func() int {
		log, err := os.ReadFile(f.env.Clouddriver.Log)
		must.NoError(t, err)
		return strings.Count(string(log), message)
	}
	want := countFailures() + 6
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		failures := countFailures()
		views, err := f.Views(ctx)
		must.NoError(t, err)
		must.NoError(t, scenario.Running(replicas)(views))
		if failures < want {
			return fmt.Errorf("Clouddriver has logged %q %d times, want %d", message, failures, want)
		}
		return nil
	}))
}

func (f *fixture) testMoveToSQL(t *testing.T) {
	ctx := must.Context(t, 8*time.Minute)
	file := filepath.Join(f.env.Dir(), "bridge-0", "fairlead-bridge.yml")
	config, err := os.ReadFile(file)
	must.NoError(t, err)
	must.NoError(t, os.WriteFile(file, []byte(strings.Replace(string(config), "mode: polling", "mode: sql", 1)), 0o600))
	must.NoError(t, f.env.Restart(ctx, "bridge", 0, false))
	// Until Clouddriver follows, the bridge reports the mismatch.
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		if problems := f.status(ctx, t).GetProblems(); !strings.Contains(fmt.Sprint(problems), `set cache.mode to "polling"`) {
			return fmt.Errorf("the problems are %q", problems)
		}
		return nil
	}))

	must.NoError(t, f.env.MoveToSQLCache(ctx))
	_, _, err = f.AwaitViews(ctx, scenario.Running(2))
	must.NoError(t, err)
	f.scaleAndAwaitViews(ctx, t, 1)
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		// Check only the bridge's own problems, because an earlier subtest leaves a stopped rollout.
		status := f.status(ctx, t)
		if problems := status.GetBridges()[0].GetProblems(); status.GetRowsWritten() == 0 || len(problems) > 0 {
			return fmt.Errorf("the bridge wrote %d rows and has the problems %q", status.GetRowsWritten(), problems)
		}
		return nil
	}))
}
