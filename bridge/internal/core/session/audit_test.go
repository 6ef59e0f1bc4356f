package session_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// digestCountingCache counts the comparisons that agents start.
type digestCountingCache struct {
	session.Cache
	digests atomic.Int64
}

func (c *digestCountingCache) Digest(ctx context.Context, account string, g *linkv1.Group,
	mode cache.VerifyMode) (count, xor uint64, err error) {
	c.digests.Add(1)
	return c.Cache.Digest(ctx, account, g, mode)
}

// auditedFleet is a bridge with synced agents, on which no periodic check runs automatically.
type auditedFleet struct {
	*fixture
	agents  []*simulatedAgent
	counter digestCountingCache
}

func newAuditedFleet(t *testing.T, d *storetest.DB) *auditedFleet {
	f := &auditedFleet{}
	f.fixture = newFixtureWith(t, d, "b", cache.Options{VerifyEntriesPerSecond: 1_000_000}, func(c *session.Config) {
		c.AuditThreshold = 1
		c.CacheCheckInterval = 24 * time.Hour
		c.ApplicationCheckInterval = time.Hour
		f.counter.Cache = c.Cache
		c.Cache = &f.counter
	})
	for i := range 4 {
		agent := newSimulatedAgent(f.fixture, fmt.Sprint("a", i))
		agent.put(newWorkload("web", 2)...)
		agent.markLive(allKinds()...)
		f.agents = append(f.agents, agent)
	}
	f.waitForRepair("at first")
	return f
}

// waitForRepair waits until the tables match and no comparison is in progress.
func (f *auditedFleet) waitForRepair(when string) {
	for _, agent := range f.agents {
		agent.waitForSync(when)
		f.waitFor("every row group is compared "+when, func() bool {
			return f.service.CountGroupsInSync(agent.account) >= agent.countGroups()
		})
	}
}

func (m *simulatedAgent) countGroups() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.inventory.Groups())
}

func TestAudit_ReadsEachTableOnce(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	proxy := d.NewFaultProxy(t)
	f := newAuditedFleet(t, proxy.DB)
	statementsBefore := len(proxy.Statements())
	digestsBefore := f.counter.digests.Load()

	d.Exec(t, "DELETE FROM cats_v1_pod WHERE id LIKE '%-1-1'")
	f.service.NewAuditRunner(t.Context())(60)

	queries := 0
	for _, statement := range proxy.Statements()[statementsBefore:] {
		if strings.Contains(strings.ToLower(statement), "replicaset_rel") && strings.Contains(statement, "COUNT(") {
			queries++
		}
	}
	if queries != 1 {
		t.Errorf("%d queries read the digests of one table, want 1", queries)
	}

	f.waitForRepair("after the audit")
	if got := f.counter.digests.Load() - digestsBefore; got != 2*int64(len(f.agents)) {
		t.Errorf("the agents sent %d digests, want one before and one after each repair", got)
	}
}

func TestAudit_TableScansDoNotReadCurrentRows(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	d.RequireMySQL(t, "handler counters")
	writer := cache.New(cache.Options{Store: d.Open(t)})
	const linksPerAccount = 50
	var accounts, links []string
	for i := range 40 {
		accounts = append(accounts, fmt.Sprint("a", i))
		for range linksPerAccount {
			links = append(links,
				fmt.Sprintf("('%d', 'x', 'y', 'service:a%d/KubernetesCoreCachingAgent[1/1]', 'service', 1)", len(links), i))
		}
	}
	insertPolledRow(t, d, "a0", "KubernetesCoreCachingAgent[1/2]", "pod", "orphan")
	d.Exec(t, "CREATE TABLE cats_v1_pod_rel LIKE cats_v1_rel_template")
	d.Exec(t, "INSERT INTO cats_v1_pod_rel (uuid, id, rel_id, rel_agent, rel_type, last_updated) VALUES "+
		strings.Join(links, ","))
	countIndexReads := func() (count int) {
		var name string
		row := d.SQL.QueryRowContext(t.Context(), "SHOW GLOBAL STATUS LIKE 'Handler_read_next'")
		must.NoError(t, row.Scan(&name, &count))
		return count
	}
	before := countIndexReads()

	orphans, err := writer.FindOrphanedRows(t.Context(), accounts)
	must.NoError(t, err)
	populated, err := writer.PopulatedGroups(t.Context())
	must.NoError(t, err)

	if len(orphans) != 1 || len(populated) != 2 {
		t.Errorf("got orphans %v and row groups %v", orphans, populated)
	}
	if reads := countIndexReads() - before; reads >= len(links)/2 {
		t.Errorf("the scans read %d index entries of %d links", reads, len(links))
	}
}

func TestAudit_RepairsDamageBeforeSchedule(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	f := newAuditedFleet(t, d)
	runRounds := f.service.NewAuditRunner(t.Context())

	d.Exec(t, "DELETE FROM cats_v1_pod WHERE id LIKE '%-1-1'")
	runRounds(0)
	f.waitFor("the spot check repairs one account", func() bool {
		return d.CountRows(t, "cats_v1_pod", "id LIKE '%-1-1'") > 0
	})
	runRounds(0)
	f.waitForRepair("after one account differed")

	runRounds = f.service.NewAuditRunner(t.Context())
	for range 5 { // Use up the evidence, and wait until all accounts may be audited again.
		runRounds(0)
	}
	d.Exec(t, "DROP TABLE cats_v1_service, cats_v1_service_rel")
	runRounds(5)
	f.waitForRepair("after a table was dropped")
}

func TestAudit_MovesRowsAfterCustomResourcesChange(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	f := newAuditedFleet(t, d)

	for _, agent := range f.agents {
		agent.step(func(now time.Time) {
			account := &linkv1.Account{Name: agent.account,
				CustomResources: []*linkv1.CustomResource{{KubernetesKind: "pod"}}}
			records := catslink.Records{Inventory: agent.inventory}
			agent.machine.SetAccounts(now, []link.Served{{Account: account, Records: records}}, nil)
		})
		f.waitFor("the declaration has changed", func() bool {
			return len(f.registry.Declaration(agent.account).GetCustomResources()) > 0
		})
	}
	f.service.NewAuditRunner(t.Context())(0)
	f.waitFor("the rows of the previous caching agent are gone", func() bool {
		return d.CountRows(t, "cats_v1_pod", "agent LIKE '%CoreCachingAgent%'") == 0
	})
	f.waitForRepair("after the move")
}

func TestAudit_VerificationRepairsEditedRows(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	f := newAuditedFleet(t, d)

	d.Exec(t, "UPDATE cats_v1_pod SET body = REPLACE(body, 'node', 'mode') WHERE id LIKE '%-1-0'")
	d.Exec(t, "UPDATE cats_v1_replicaSet_rel SET rel_id = 'other' WHERE rel_id LIKE '%-1-0'")
	f.service.VerifyAllAccounts(t.Context())
	f.waitForRepair("after the verification")
}

func TestVerification_RepairsEditedRowsOfSmallFleet(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	w := newFixtureWith(t, d, "b", cache.Options{VerifyEntriesPerSecond: 1_000_000}, func(c *session.Config) {
		c.AuditThreshold = session.DefaultAuditThreshold // Comparisons then trust the stored hashes.
		c.CacheCheckInterval = 5 * time.Second
	})
	f := joinAccounts(w, "a", 2)
	f.agents[0].relistsToCatchUp.Store(true) // This agent sends a second digest before its snapshot.

	d.Exec(t, "UPDATE cats_v1_pod SET body = REPLACE(body, 'node', 'mode') WHERE id LIKE '%-1-0'")
	f.waitForRepair("after the edit")
}
