package group

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/dispatch"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/healthcheck"
	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
)

var errCrashed = errors.New("the bridge has crashed")

// fakeBridge is one process's connection to the fixture. After a crash, it reaches neither members nor the database.
type fakeBridge struct {
	*fixture

	// crashAfter is the number of the call after whose effect the bridge crashes, or 0.
	calls, crashAfter int
	dead              bool
	cancel            func()
}

func (b *fakeBridge) countCall() {
	if b.calls++; b.calls == b.crashAfter {
		b.crash()
	}
}

func (b *fakeBridge) crash() {
	b.dead = true
	b.cancel()
}

func (b *fakeBridge) crashErr() error {
	if b.dead {
		return errCrashed
	}
	return nil
}

// newCrashableBridge returns a bridge, and a context that is canceled when the bridge crashes.
func (w *fixture) newCrashableBridge(t *testing.T) (*fakeBridge, context.Context) {
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	return &fakeBridge{fixture: w, cancel: cancel}, ctx
}

// groups starts a new bridge.
func (w *fixture) groups() *Groups { return (&fakeBridge{fixture: w}).groups() }

func (b *fakeBridge) groups() *Groups {
	return b.groupsWithMetrics(prometheus.NewRegistry())
}

func (b *fakeBridge) groupsWithMetrics(metrics *prometheus.Registry) *Groups {
	log := slog.New(slog.DiscardHandler)
	policy := func(account string) readiness.Policy { return b.policies[account] }
	return New(Options{
		Directory: &registry.Directory{
			Accounts: b,
			Specs:    b.currentSpecs,
			Owners:   singleOwner{},
		},
		Members: member.PoolOptions{
			Runner: b,
			AgentProcessIDs: func(account string) (processes []string) {
				b.withLock(func() { processes = strings.Fields(b.clusters[account].process) })
				return processes
			},
		},
		Breaker:      registry.NewCircuitBreaker(b, func() int { return 20 }, metrics, log),
		Journal:      b,
		DesiredState: b,
		Audit:        b,
		Encrypter:    noopEncrypter{},
		TaskLeases:   fakeTaskLeases{},
		DescribeFreeze: func(name string) (freeze string) {
			b.withLock(func() { freeze = b.frozen[name] })
			return freeze
		},
		HealthPolicy: policy,
		Checker:      healthcheck.New(healthcheck.Options{Runner: b, Policy: policy, Metrics: metrics}),
		RolloutURL:   func(string) string { return "" },
		BridgeName:   "bridge",
		Metrics:      metrics,
		Log:          log,
	})
}

// dispatcherOf returns the core's dispatcher with g attached, for tests that also use single accounts.
func dispatcherOf(g *Groups) *dispatch.Dispatcher {
	return &dispatch.Dispatcher{Accounts: g.Directory.Accounts, Router: g.pool.Runner, Checker: g.Reader.Checker,
		CheckFreeze: func(string) error { return nil }, Groups: g}
}

// singleOwner is a fleet in which one identity serves every account.
type singleOwner struct{}

func (singleOwner) Owners() ([]groupspec.Owner, bool) {
	return []groupspec.Owner{{Identity: "token", Patterns: []string{"*"}}}, true
}

func (singleOwner) RefreshOwners(context.Context) error { return nil }
