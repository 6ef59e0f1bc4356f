package failover

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

// fault is a failure that is injected while resources change and operations run.
type fault struct {
	name string
	// inject causes the fault and returns when the fault is over.
	inject func(ctx context.Context, i *install) error
	// allowed lists the outcomes that a caller may receive.
	allowed []outcome
	// callers lists the bridges that receive operations. If it is nil, all bridges do.
	callers []int
	// mustRespond requires a response to every accepted operation.
	mustRespond bool
}

// anyOutcome allows every outcome for an operation in flight, provided that the outcome is true.
var anyOutcome = []outcome{outcomeSucceeded, outcomeNotStarted, outcomeUnknown}

// gracefulRestarts must not fail an accepted operation. No timeout has to expire for them, so they run with the
// default timeouts.
var gracefulRestarts = []fault{
	{"Clouddriver restarts", func(ctx context.Context, i *install) error {
		return i.Restart(ctx, "clouddriver", 0, false)
	}, []outcome{outcomeSucceeded}, nil, true},
	{"a rolling restart of bridges and agents completes accepted operations",
		func(ctx context.Context, i *install) error {
			for _, part := range []struct {
				name string
				n    int
			}{{"bridge", 1}, {"bridge", 2}, {"agent", 0}, {"agent", 1}} {
				if err := cmp.Or(i.Restart(ctx, part.name, part.n, false), pause(ctx, 2*time.Second)); err != nil {
					return err
				}
			}
			return nil
		}, []outcome{outcomeSucceeded}, []int{0}, true},
	{"the calling bridge completes accepted operations on shutdown",
		func(ctx context.Context, i *install) error {
			return i.Restart(ctx, "bridge", 1, false)
		}, []outcome{outcomeSucceeded, outcomeNotStarted}, []int{0, 1}, true},
}

// faults run after shortenTimeouts, because most of them must outlast the silence timeout.
var faults = []fault{
	{"a bridge is killed and restarted", func(ctx context.Context, i *install) error {
		bridge := max(i.bridgeOf(ctx, "demo"), 0)
		return cmp.Or(i.Stop(ctx, "bridge", bridge, true), pause(ctx, 2*time.Second),
			i.Start(ctx, "bridge", bridge))
	}, anyOutcome, nil, false},
	{"a paused bridge resumes with stale batches",
		func(ctx context.Context, i *install) error {
			bridge := max(i.bridgeOf(ctx, "demo-b"), 0)
			// The pause is longer than the silence timeout of four seconds.
			return cmp.Or(i.Pause("bridge", bridge), pause(ctx, 7*time.Second), i.Resume("bridge", bridge),
				pause(ctx, 2*time.Second))
		}, anyOutcome, nil, false},
	{"an agent is killed, fails over to its replica and restarts", func(ctx context.Context, i *install) error {
		return cmp.Or(i.Stop(ctx, "agent", 0, true), pause(ctx, 9*time.Second), i.Start(ctx, "agent", 0))
	}, anyOutcome, nil, false},
	{"a paused agent resumes after it was replaced",
		func(ctx context.Context, i *install) error {
			return cmp.Or(i.Pause("agent", 1), pause(ctx, 7*time.Second), i.Resume("agent", 1))
		}, anyOutcome, nil, false},
	{"the network is half-open, partitioned, slow and lossy", func(ctx context.Context, i *install) error {
		for _, name := range []string{"half-open", "none", "cut", "none", "slow", "lossy", "none"} {
			wait := 2 * time.Second
			if name == "half-open" {
				wait = 6 * time.Second
			}
			if err := cmp.Or(i.SetNetwork(ctx, faultnet.Presets()[name]), pause(ctx, wait)); err != nil {
				return err
			}
		}
		return nil
	}, anyOutcome, nil, false},
	{"ten minutes of bridge clock skew moves no accounts",
		func(ctx context.Context, i *install) error {
			// Wait for recovery from the previous fault.
			if err := i.awaitBalanced(ctx); err != nil {
				return err
			}
			bridge := max(i.bridgeOf(ctx, "demo"), 0)
			before, err := i.fences(ctx)
			if err != nil {
				return err
			}
			for _, skew := range []time.Duration{10 * time.Minute, -10 * time.Minute, 0} {
				// The pause is longer than the silence timeout and a bridge's heartbeat interval.
				if err := cmp.Or(i.SetClock("bridge", bridge, skew), pause(ctx, 6*time.Second)); err != nil {
					return err
				}
				if after, err := i.fences(ctx); err != nil || !maps.Equal(before, after) {
					return fmt.Errorf("with its clock %s off accounts moved from %v to %v (%w)", skew, before, after,
						err)
				}
			}
			return nil
		}, []outcome{outcomeSucceeded}, nil, true},
	{"agents reconnect across bridges with ten minutes of clock skew",
		func(ctx context.Context, i *install) error {
			return cmp.Or(i.SetClock("bridge", 0, 10*time.Minute), i.SetClock("bridge", 1, -10*time.Minute),
				i.Restart(ctx, "agent", 0, false), i.Restart(ctx, "agent", 1, false),
				pause(ctx, 2*time.Second), i.ResetNetwork(ctx), pause(ctx, 2*time.Second), i.SetClock("bridge", 0, 0),
				i.SetClock("bridge", 1, 0))
		}, []outcome{outcomeSucceeded, outcomeNotStarted}, nil, true},
	{"a NAT and a load balancer drop idle connections",
		func(ctx context.Context, i *install) error {
			return cmp.Or(i.dropConnections(ctx, faultnet.Faults{NATTimeout: 30 * time.Millisecond}),
				i.dropConnections(ctx, faultnet.Faults{IdleTimeout: 30 * time.Millisecond}))
		}, anyOutcome, nil, false},
	{"a proxy enforces a maximum connection age", func(ctx context.Context, i *install) error {
		return cmp.Or(i.SetNetwork(ctx, faultnet.Faults{MaxAge: 3 * time.Second}), pause(ctx, 7*time.Second),
			i.SetNetwork(ctx, faultnet.Faults{}))
	}, anyOutcome, nil, false},
	{"the database is killed, paused and made read-only", func(ctx context.Context, i *install) error {
		if err := cmp.Or(i.Restart(ctx, "mysql", 0, true), pause(ctx, time.Second), i.Pause("mysql", 0),
			pause(ctx, 4*time.Second), i.Resume("mysql", 0)); err != nil {
			return err
		}
		return cmp.Or(i.setReadOnly(ctx, true), pause(ctx, 4*time.Second),
			i.setReadOnly(ctx, false))
	}, anyOutcome, nil, false},
	{"the database is far away and slow", func(ctx context.Context, i *install) error {
		i.dbProxy.SetFaults(faultnet.Presets()["slow"])
		defer i.dbProxy.SetFaults(faultnet.Faults{})
		return pause(ctx, 10*time.Second)
	}, []outcome{outcomeSucceeded}, nil, true},
}

func TestFailover_LosesNothingAndReportsTrueOutcomes(t *testing.T) {
	markInvariants(t)
	i := newInstall(t)
	ctx := must.Context(t, waitTimeout)
	must.NoError(t, i.awaitBalanced(ctx))
	must.NoError(t, testenv.Wait(ctx, i.checkTables))
	i.trackWrites(ctx, t)
	i.injectFaults(t, gracefulRestarts)
	i.shortenTimeouts(must.Context(t, 4*time.Minute), t)
	i.injectFaults(t, faults)
	t.Run("replicas share the accounts again",
		func(t *testing.T) { must.NoError(t, i.awaitBalanced(must.Context(t, waitTimeout))) })
	t.Run("the database is restored to an earlier state", func(t *testing.T) { i.testDatabaseRestore(t) })
}

// markInvariants marks a test that checks that no operation runs twice and that no replaced agent or bridge writes.
func markInvariants(t *testing.T) {
	t.Helper()
	invariant.AtMostOnce(t)
	invariant.Fencing(t)
}

// injectFaults runs one subtest for each fault, under load.
func (i *install) injectFaults(t *testing.T, faults []fault) {
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			markInvariants(t)
			ctx := must.Context(t, 4*time.Minute) // Clouddriver alone may take a minute to start
			callers := f.callers
			if callers == nil {
				callers = []int{0, 1, 2}
			}
			l := i.startLoad(ctx, callers...)
			must.NoError(t, pause(ctx, time.Second))
			err := f.inject(ctx, i)
			start := time.Now()
			must.NoError(t, err)
			must.NoError(t, i.awaitServing(ctx))
			t.Logf("all accounts do operations at all bridges %s after the fault",
				time.Since(start).Round(time.Millisecond))
			i.verify(t, l, f.allowed...)
			if f.mustRespond {
				i.expectAllResponded(ctx, t, l)
			}
		})
	}
}

// dropConnections makes the network drop both agents' connections as soon as they are idle, and waits until both agents
// have reconnected.
func (i *install) dropConnections(ctx context.Context, f faultnet.Faults) error {
	before, err := i.NetworkState(ctx)
	if err != nil {
		return err
	}
	for {
		if err := cmp.Or(i.SetNetwork(ctx, f), pause(ctx, 500*time.Millisecond),
			i.SetNetwork(ctx, faultnet.Faults{})); err != nil {
			return err
		}
		waitCtx, cancel := context.WithTimeout(ctx, 20*time.Second)
		err := testenv.Wait(waitCtx, func(ctx context.Context) error {
			current, err := i.NetworkState(ctx)
			if err == nil && current.Accepted < before.Accepted+len(i.Agents) {
				err = fmt.Errorf("%d new connections", current.Accepted-before.Accepted)
			}
			return err
		})
		cancel()
		// On a busy machine, a connection may never have been idle. Retry in that case.
		if err == nil || ctx.Err() != nil {
			return err
		}
	}
}

// testDatabaseRestore restores an earlier copy of the epochs, sessions, accounts and rows under load.
func (i *install) testDatabaseRestore(t *testing.T) {
	markInvariants(t)
	ctx := must.Context(t, 2*time.Minute)
	tables := []string{"fairlead_fence", "fairlead_session", "fairlead_account", "fairlead_change",
		"cats_v1_service", "cats_v1_service_rel"}
	for _, table := range tables {
		must.NoError(t, i.exec(ctx, "CREATE TABLE kept_"+table+" AS SELECT * FROM "+table))
	}
	l := i.startLoad(ctx, 0)
	must.NoError(t, pause(ctx, time.Second))
	// Advance the epochs by moving accounts to the other agent and back.
	must.NoError(t, cmp.Or(i.Restart(ctx, "agent", 0, true), pause(ctx, 4*time.Second)))
	must.NoError(t, i.exec(ctx, "DROP TRIGGER failover_noted"+i.MySQL.Pick("", " ON cats_v1_service")))
	// Retry, because the restore can conflict with writers.
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error { return i.restore(ctx, tables) }))
	start := time.Now()
	must.NoError(t, i.awaitServing(ctx))
	operations := l.finish()
	i.expectTrueOutcomes(ctx, t, operations)
	must.NoError(t, testenv.Wait(ctx, i.checkTables))
	must.NoError(t, testenv.Wait(ctx, i.checkViews))
	must.NoError(t, i.awaitBalanced(ctx))
	t.Logf("%d operations; tables, views and shares agree %s after the restore", len(operations),
		time.Since(start).Round(time.Millisecond))
}

func (i *install) restore(ctx context.Context, tables []string) error {
	tx, err := i.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // a no-op after Commit
	for _, table := range tables {
		for _, statement := range []string{"DELETE FROM " + table, "INSERT INTO " + table + " SELECT * FROM kept_" +
			table} {
			if _, err := tx.ExecContext(ctx, statement); err != nil {
				return err
			}
		}
	}
	return tx.Commit()
}

// awaitServing waits until an operation on each account succeeds through each bridge.
func (i *install) awaitServing(ctx context.Context) error {
	for bridge := range i.Bridges {
		for _, account := range accounts {
			err := testenv.Wait(ctx, func(ctx context.Context) error {
				if got, text := i.create(ctx, bridge, account, nextID("probe")); got != outcomeSucceeded {
					return &operationError{bridge, account, got, text}
				}
				return nil
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

type operationError struct {
	bridge  int
	account string
	outcome outcome
	text    string
}

func (e *operationError) Error() string {
	return "operation on " + e.account + ": " + e.outcome.String() + ": " + e.text
}

func (i *install) exec(ctx context.Context, statement string) error {
	_, err := i.db.ExecContext(ctx, statement)
	return err
}

// pause lets a fault last for d. No assertion depends on its duration.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
