package session_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// fakeMarks describes a database that was never restored.
type fakeMarks struct{}

func (fakeMarks) Current() []byte    { return nil }
func (fakeMarks) Return([]byte)      {}
func (fakeMarks) LastRestore() int64 { return 0 }

// startLossBridge starts a bridge on which only the check for lost rows can repair anything.
func startLossBridge(t *testing.T, d *storetest.DB, name string, fleetSize int, opts cache.Options) *fixture {
	return newFixtureWith(t, d, name, opts, func(c *session.Config) {
		c.DatabaseMarks = fakeMarks{}
		c.FleetSize = func() int { return fleetSize }
		c.CacheCheckInterval = 24 * time.Hour
		c.CacheTickInterval = checkInterval
	})
}

func joinAccounts(w *fixture, prefix string, count int) *syncedFleet {
	f := &syncedFleet{fixture: w}
	for i := range count {
		agent := newSimulatedAgent(w, fmt.Sprint(prefix, i))
		agent.put(newWorkload("web", 3)...)
		agent.put(newWorkload("shop", 1)...)
		agent.markLive(allKinds()...)
		f.agents = append(f.agents, agent)
	}
	f.waitForRepair("at first")
	return f
}

// expectRepair runs damage. It requires a repair of each agent, and correct rows as soon as that repair has ended.
func (w *fixture) expectRepair(what string, damage func(), agents ...*simulatedAgent) {
	w.t.Helper()
	logStart := len(w.log.String())
	damage()
	for _, agent := range agents {
		w.waitFor("the repair of "+agent.account+" after "+what, func() bool {
			for line := range strings.Lines(w.log.String()[logStart:]) {
				if strings.Contains(line, "cache repaired") && strings.HasSuffix(line, "account="+agent.account+"\n") {
					return true
				}
			}
			return false
		})
		if diff := agent.cacheDiff(); diff != "" {
			w.t.Fatalf("after %s, the repair of %s ended too early: %s", what, agent.account, diff)
		}
	}
}

func TestLoss_RepairsSmallFleet(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	f := joinAccounts(startLossBridge(t, d, "b", smallFleet, cache.Options{}), "a", 2)
	rowTables, linkTables, err := f.store.CacheTables(t.Context())
	must.NoError(t, err)

	untouchedEpoch := f.agents[1].lastEpoch()
	f.expectRepair("the loss of one row", func() {
		d.Exec(t, "DELETE FROM cats_v1_pod WHERE id LIKE '%:a0:n:shop-%'")
	}, f.agents[0])
	if f.agents[1].lastEpoch() != untouchedEpoch {
		t.Error("an intact account was repaired")
	}

	for _, statement := range []string{
		"TRUNCATE cats_v1_replicaSet_rel",
		"DROP TABLE cats_v1_pod_rel", // This table is empty.
		"DROP TABLE " + strings.Join(append(rowTables, linkTables...), ", "),
	} {
		f.expectRepair(statement, func() { d.Exec(t, statement) }, f.agents...)
	}
}

func TestLoss_IsFoundUnderChurnAndPendingUntilRepaired(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	f := joinAccounts(startLossBridge(t, d, "b", smallFleet, cache.Options{}), "a", 1)
	agent := f.agents[0]
	agent.step(func(time.Time) { agent.machine.NotLive(agent.account, "service") }) // The repair cannot end.
	isPending := func() bool {
		lost, err := f.store.AccountsWithLostRows(t.Context())
		must.NoError(t, err)
		return len(lost) > 0
	}

	d.Exec(t, "TRUNCATE cats_v1_pod")
	f.waitFor("the loss is recorded", func() bool {
		agent.remove(cats.Key{Type: "pod", Scope: "n", Name: "web-1-0"})
		agent.put(newWorkload("web", 3)...)
		return isPending()
	})
	f.sleepThroughChecks()
	if !isPending() {
		t.Error("the repair ended before every kind was compared")
	}
	f.expectRepair("the list", func() { agent.markLive("service") }, agent)
}

func TestLoss_IgnoresChurnRejectionsAndEvictions(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	f := joinAccounts(startLossBridge(t, d, "b", smallFleet, cache.Options{}), "a", 1)
	agent := f.agents[0]
	epoch := agent.lastEpoch()

	for i := range 3 {
		agent.remove(cats.Key{Type: "pod", Scope: "n", Name: fmt.Sprint("web-1-", i)})
		d.Exec(t, "DELETE FROM cats_v1_applications")
		f.waitForRepair("after an eviction")
	}
	oversized := newWorkload("shop", 2)[4]
	oversized["spec"] = map[string]any{"nodeName": strings.Repeat("x", 2<<20)}
	agent.put(oversized)
	for range 2 {
		_, err := f.service.Resyncs.Resync(must.Context(t, waitTimeout), agent.account, "")
		must.NoError(t, err)
		f.sleepThroughChecks()
	}

	if agent.lastEpoch() != epoch || strings.Contains(f.log.String(), "lost cached rows") {
		t.Error("ordinary work counted as a loss")
	}
}

func TestLoss_InManyAccountsRepairsAllBridges(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	first := joinAccounts(startLossBridge(t, d, "first", largeFleet, cache.Options{}), "a", 11)
	second := joinAccounts(startLossBridge(t, d, "second", largeFleet, cache.Options{}), "b", 1)

	damage := func() { d.Exec(t, "DELETE FROM cats_v1_service WHERE agent LIKE 'a%'") }
	second.expectRepair("a loss at another bridge", func() { first.expectRepair("a loss", damage, first.agents...) },
		second.agents...)
}

func TestLoss_FillsAnotherTableNamespaceAfterResume(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	f := joinAccounts(startLossBridge(t, d, "old", largeFleet, cache.Options{}), "a", 2)
	next := startLossBridge(t, d, "new", largeFleet, cache.Options{TableNamespace: "blue"})

	next.expectRepair("the move", func() {
		for _, agent := range f.agents {
			agent.bridge.Store(next)
		}
		f.service.Drain(t.Context(), "restart")
	}, f.agents...)
	if got, want := d.CountRows(t, "cats_v1_blue_pod", "TRUE"), d.CountRows(t, "cats_v1_pod", "TRUE"); got != want {
		t.Errorf("the new table has %d pods, want %d", got, want)
	}
}

func TestLoss_RepairEndsDespiteUnlistableKind(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	f := joinAccounts(startLossBridge(t, d, "b", smallFleet, cache.Options{}), "a", 1)
	agent := f.agents[0]
	agent.step(func(time.Time) {
		agent.machine.NotLive(agent.account, "service")
		agent.machine.SetFacts(&linkv1.Facts{Account: agent.account,
			ListFailures: []*linkv1.ListFailure{{Type: "service"}}})
	})

	f.expectRepair("a loss in the fleet", func() { must.NoError(t, f.store.MarkAllRowsLost(t.Context())) }, agent)
}
