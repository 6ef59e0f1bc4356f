package session_test

import (
	"fmt"
	"slices"
	"strings"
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

// These sizes select the budget of the cache checks, whatever the number of agents in a test.
const (
	smallFleet = 1
	largeFleet = 2000
)

// syncedFleet is a bridge with synced agents.
type syncedFleet struct {
	*fixture
	agents []*simulatedAgent
}

// newLargeFleet returns a bridge on which no account is due during a test, and no fence records a loss.
func newLargeFleet(t *testing.T, d *storetest.DB) *syncedFleet {
	w := newFixtureWith(t, d, "b", cache.Options{}, func(c *session.Config) {
		c.FleetSize = func() int { return largeFleet }
		c.CacheCheckInterval = 24 * time.Hour
		c.CacheTickInterval = checkInterval
	})
	return joinAccounts(w, "a", 4)
}

// waitForRepair waits until the tables match and no comparison is in progress.
func (f *syncedFleet) waitForRepair(when string) {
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

func TestCacheCheck_ReadsAllAccountsWithOneStatement(t *testing.T) {
	t.Parallel()
	proxy := storetest.Migrated(t).NewFaultProxy(t)
	f := joinAccounts(startLossBridge(t, proxy.DB, "b", smallFleet, cache.Options{}), "a", 4)
	before := len(proxy.Statements())

	var reads []string
	f.waitFor("a check has read the digests", func() bool {
		reads = slices.DeleteFunc(slices.Clone(proxy.Statements()[before:]), func(s string) bool {
			return !strings.Contains(s, "COUNT(") || !strings.Contains(s, "UNION ALL")
		})
		return len(reads) > 1 // The first check may have been planned before the last account was in sync.
	})
	statement := strings.ToLower(reads[1])
	linkReads := strings.Count(statement, "cats_v1_replicaset_rel")
	if linkReads != 1 || !strings.Contains(statement, "cats_v1_pod") {
		t.Errorf("the statement reads a link table %d times, want once along with the pods: %s", linkReads, statement)
	}
}

func TestCacheCheck_TableScansDoNotReadCurrentRows(t *testing.T) {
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

func TestCacheCheck_RepairsDamageBeforeSchedule(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	f := newLargeFleet(t, d)

	d.Exec(t, "DELETE FROM cats_v1_pod WHERE id LIKE '%-1-1'")
	f.waitForRepair("after rows were deleted")

	d.Exec(t, "DROP TABLE cats_v1_service, cats_v1_service_rel")
	f.waitForRepair("after a table was dropped")
}

func TestCacheCheck_MovesRowsAfterCustomResourcesChange(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	f := newLargeFleet(t, d)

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
	f.waitFor("the rows of the previous caching agent are gone", func() bool {
		return d.CountRows(t, "cats_v1_pod", "agent LIKE '%CoreCachingAgent%'") == 0
	})
	f.waitForRepair("after the move")
}

func TestCacheCheck_RepairsEditedRows(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	w := newFixtureWith(t, d, "b", cache.Options{VerifyEntriesPerSecond: 1_000_000}, func(c *session.Config) {
		c.IsCacheCheckIntervalFixed = false
		c.CacheTickInterval = checkInterval
		c.CacheCheckInterval = 5 * time.Second
	})
	f := joinAccounts(w, "a", 2)
	f.agents[0].relistsToCatchUp.Store(true) // This agent sends a second digest before its snapshot.

	d.Exec(t, "UPDATE cats_v1_pod SET body = REPLACE(body, 'node', 'mode') WHERE id LIKE '%-1-0'")
	d.Exec(t, "UPDATE cats_v1_replicaSet_rel SET rel_id = 'other' WHERE rel_id LIKE '%-1-0'")
	f.waitForRepair("after the edit")
}
