package group

import (
	"context"
	"io"
	"sync/atomic"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/syncer"
	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// attributionChecker is a call.Runner that checks the group of each operation, as the operation history reads it.
type attributionChecker struct {
	call.Runner

	t         *testing.T
	wantGroup string
	calls     atomic.Int64
}

func (c *attributionChecker) Run(ctx context.Context, account string, op *linkv1.Operation, opts call.Options,
	output io.Writer) (*linkv1.Outcome, error) {
	c.calls.Add(1)
	if got := opts.Group; got != c.wantGroup {
		c.t.Errorf("operation on %s has group %q, want %q: %v", account, got, c.wantGroup, op)
	}
	return c.Runner.Run(ctx, account, op, opts, output)
}

func TestGroups_AttributeMemberOperationsToGroup(t *testing.T) {
	get := &linkv1.Operation{Operation: &linkv1.Operation_Get{
		Get: &linkv1.Get{Kind: "deployment", Namespace: "n", Name: "web"}}}
	run := func(account string, op *linkv1.Operation, mutation bool) func(context.Context, *Groups) error {
		return func(ctx context.Context, g *Groups) error {
			_, err := dispatcherOf(g).Run(ctx, account, op, call.Options{IsMutation: mutation}, io.Discard)
			return err
		}
	}
	for name, test := range map[string]struct {
		wantGroup string
		run       func(ctx context.Context, g *Groups) error
	}{
		"command":          {"shops", run("shops", applyWeb("2").op(), true)},
		"read":             {"shops", run("shops", get, false)},
		"read of a member": {"", run("shop-00", get, false)},
		"rollout": {"shops", func(ctx context.Context, g *Groups) error {
			_, err := deployStage(applyWeb("2")).call(ctx, g)
			return err
		}},
		"planning read": {"shops", func(ctx context.Context, g *Groups) error {
			_, _, err := g.PlanningRead(ctx, "shops", &clouddriverv1.Planning{Member: "shop-00"}, get, io.Discard)
			return err
		}},
		"health check": {"shops", func(ctx context.Context, g *Groups) error {
			_, _, err := g.Reader.CheckHealth(ctx, "shops", get, 0, io.Discard)
			return err
		}},
		"sync": {"shops", func(ctx context.Context, g *Groups) error {
			_, err := g.Syncer.Sync(ctx, allVisible, syncer.Request{Group: "shops"})
			return err
		}},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyWeb("1")))
			g := w.groups()
			checker := &attributionChecker{Runner: g.pool.Runner, t: t, wantGroup: test.wantGroup}
			g.pool.Runner = checker
			must.NoError(t, test.run(t.Context(), g))
			if checker.calls.Load() == 0 {
				t.Error("no operation reached a member")
			}
		})
	}
}
