package polling

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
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

// Without a bridge, the plugin keeps the last namespaces, so polls continue and fail. After a restart, it has none, and
// a poll then runs no command that could fail.
func (f *fixture) testBridgeDown(t *testing.T) {
	ctx := must.Context(t, 5*time.Minute)
	must.NoError(t, f.env.Stop(ctx, "bridge", 0, true))
	f.expectViewsSurvivePolls(ctx, t, 3, `account "demo": the bridge at `)
	must.NoError(t, f.env.Restart(ctx, "clouddriver", 0, false))
	f.expectViewsSurvivePolls(ctx, t, 3, `account "demo" because its namespaces are unknown`)
	must.NoError(t, f.env.Start(ctx, "bridge", 0))
	f.scaleAndAwaitViews(ctx, t, 2)
}

// expectViewsSurvivePolls fails as soon as the views change, and returns when Clouddriver has logged several more
// failed polls with a message.
func (f *fixture) expectViewsSurvivePolls(ctx context.Context, t *testing.T, replicas int, message string) {
	t.Helper()
	want := f.countInLog(t, message) + 6
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		failures := f.countInLog(t, message)
		views, err := f.Views(ctx)
		must.NoError(t, err)
		must.NoError(t, scenario.Running(replicas)(views))
		if failures < want {
			return fmt.Errorf("Clouddriver has logged %q %d times, want %d", message, failures, want)
		}
		return nil
	}))
}

// countInLog returns how often Clouddriver has logged a message.
func (f *fixture) countInLog(t *testing.T, message string) int {
	t.Helper()
	log, err := os.ReadFile(f.env.Clouddriver.Log)
	must.NoError(t, err)
	return strings.Count(string(log), message)
}
