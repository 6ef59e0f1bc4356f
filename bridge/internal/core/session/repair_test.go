package session_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/resync"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
)

const coreCachingAgent = "a/KubernetesCoreCachingAgent[1/1]"

// testRepairsDamagedTables damages the tables in every way that an operator could, and waits for the periodic checks to
// repair them.
func testRepairsDamagedTables(t *testing.T, d *storetest.DB) {
	// With this rate, every check verifies all rows. In a large installation, that would take several checks.
	w := newFixture(t, d, "b", cache.Options{VerifyEntriesPerSecond: 1_000_000})
	m := newSimulatedAgent(w, "a", allKinds()...)
	m.put(newWorkload("web", 5)...)
	m.put(newWorkload("shop", 3)...)
	m.waitForSync("at first")
	for _, damage := range []struct{ name, sql string }{
		{"a table truncated", "TRUNCATE cats_v1_pod"},
		{"a table of links truncated", "TRUNCATE cats_v1_replicaSet_rel"},
		{"every row deleted",
			"DELETE FROM cats_v1_pod; DELETE FROM cats_v1_replicaSet; DELETE FROM cats_v1_replicaSet_rel; DELETE FROM cats_v1_applications; DELETE FROM cats_v1_clusters"},
		{"tables dropped", "DROP TABLE cats_v1_pod, cats_v1_pod_rel, cats_v1_applications"},
		{"rows deleted by hand", "DELETE FROM cats_v1_pod WHERE id LIKE '%-1-1'"},
		{"links deleted by hand", "DELETE FROM cats_v1_replicaSet_rel WHERE rel_id LIKE '%-1-1'"},
		{"a hash edited", "UPDATE cats_v1_pod SET body_hash = REPEAT('0', 64) WHERE id LIKE '%-1-0'"},
		{"a body edited", "UPDATE cats_v1_pod SET body = REPLACE(body, 'node', 'mode') WHERE id LIKE '%-1-0'"},
		{"a link edited", "UPDATE cats_v1_replicaSet_rel SET rel_id = 'kubernetes.v2:infrastructure:pod:a:n:other' WHERE rel_id LIKE '%-1-0'"},
		{"a row given to another agent", "UPDATE cats_v1_service SET agent = 'a/KubernetesCoreCachingAgent[2/2]'"},
		{"a row of nothing added",
			"INSERT INTO cats_v1_pod (id, agent, body_hash, body, last_updated) VALUES ('kubernetes.v2:infrastructure:pod:a:n:ghost', '" + coreCachingAgent + "', REPEAT('1', 64), '{}', 1)"},
		{"a link of nothing added",
			"INSERT INTO cats_v1_replicaSet_rel (uuid, id, rel_id, rel_agent, rel_type, last_updated) VALUES (REPEAT('0', 26), 'x', 'y', 'pod:" + coreCachingAgent + "', 'pod', 1)"},
		{"applications evicted for another account",
			"DELETE FROM cats_v1_applications WHERE id IN ('kubernetes.v2:logical:applications:web')"},
	} {
		d.Exec(t, damage.sql)
		m.waitForSync("after " + damage.name)
		w.waitFor("nobody else's rows are left after "+damage.name, func() bool {
			return d.CountRows(t, "cats_v1_service", "agent <> ?", coreCachingAgent) == 0
		})
	}
}

// testRepairsEvictedApplications deletes application rows as Clouddriver does. With an hourly check interval, only the
// application check can detect that.
func testRepairsEvictedApplications(t *testing.T, d *storetest.DB) {
	w := newFixtureWith(t, d, "b", cache.Options{}, func(c *session.Config) {
		c.CacheCheckInterval, c.CacheTickInterval = time.Hour, 50*time.Millisecond
	})
	mirrors := []*simulatedAgent{newSimulatedAgent(w, "a", allKinds()...), newSimulatedAgent(w, "b", allKinds()...)}
	for _, m := range mirrors {
		m.put(newWorkload("web", 2)...)
		m.waitForSync("at first")
	}
	for range 2 {
		d.Exec(t, "DELETE FROM cats_v1_applications WHERE id = 'kubernetes.v2:logical:applications:web'")
		for _, m := range mirrors {
			m.waitForSync("after the application was deleted for another account")
		}
	}
}

// testRepairsRestoredDatabase restores an old backup of the whole database while the agent is connected and after
// almost everything has changed.
func testRepairsRestoredDatabase(t *testing.T, d *storetest.DB) {
	invariant.Fencing(t)
	w := newFixture(t, d, "b", cache.Options{VerifyEntriesPerSecond: 1_000_000})
	m := newSimulatedAgent(w, "a", allKinds()...)
	m.put(newWorkload("web", 5)...)
	m.waitForSync("at first")
	old := d.QueryStrings(t, "SELECT CONCAT(epoch, ' ', holder) FROM fairlead_fence WHERE account = 'a'")[0]
	dump := func(from, to string) {
		d.Exec(t, d.Pick("CREATE DATABASE IF NOT EXISTS "+to+" CHARACTER SET utf8mb4 COLLATE utf8mb4_unicode_ci",
			"CREATE SCHEMA IF NOT EXISTS "+to))
		for _, table := range d.QueryStrings(t, "SELECT table_name FROM information_schema.tables WHERE table_schema = ?",
			from) {
			// The agent keeps writing, so the backup must replace rows that were written after the TRUNCATE. MySQL
			// could abort the copy in a deadlock with those writes, so lock the tables, as mysqldump does.
			d.Exec(t, fmt.Sprintf(d.Pick(
				"CREATE TABLE IF NOT EXISTS %[2]s.%[3]s LIKE %[1]s.%[3]s; TRUNCATE %[2]s.%[3]s; "+
					"LOCK TABLES %[1]s.%[3]s READ, %[2]s.%[3]s WRITE; "+
					"REPLACE INTO %[2]s.%[3]s SELECT * FROM %[1]s.%[3]s; UNLOCK TABLES",
				"CREATE TABLE IF NOT EXISTS %[2]s.%[3]s (LIKE %[1]s.%[3]s); TRUNCATE %[2]s.%[3]s; INSERT INTO %[2]s.%[3]s SELECT * FROM %[1]s.%[3]s"), from, to, table))
		}
	}
	live, backup := d.Pick(d.Name, "public"), d.Name+"_backup"
	t.Cleanup(func() { d.Exec(t, "DROP DATABASE IF EXISTS "+backup) })
	dump(live, backup)

	// Simulate an hour: the account is reattached, resources change, and another account is added.
	for i := range 3 {
		if _, _, err := w.store.Attach(t.Context(), "a", "somebody else", 0); err != nil {
			t.Fatal(err)
		}
		m.put(newWorkload("shop", 2)...)
		m.remove(cats.Key{Type: "pod", Scope: "n", Name: "web-1-1"})
		m.put(newWorkload("web", 7+i)...)
		m.waitForSync("while the hour passes")
	}
	late := newSimulatedAgent(w, "late", allKinds()...)
	late.put(newWorkload("web", 2)...)
	late.waitForSync("at its first attach")
	w.waitFor("the late account's session is stored", func() bool {
		return d.CountRows(t, "fairlead_session", "account = 'late'") == 1
	})
	// In an hour, the registry would have polled the changed accounts. Looking up an unknown account forces a poll.
	w.registry.Find(t.Context(), "unknown")
	before, lateBefore := m.lastEpoch(), late.lastEpoch()

	dump(backup, live)
	w.waitFor("the agent has a fence again", func() bool {
		n := fenceEpoch(t, d, "a")
		return n > before && n == m.lastEpoch()
	})
	w.waitFor("the late agent has a fence again", func() bool {
		epoch := late.lastEpoch()
		return epoch > lateBefore && d.CountRows(t, "fairlead_fence", "account = 'late' AND epoch = ?", epoch) == 1
	})
	m.waitForSync("after the restore")
	late.waitForSync("after the restore")
	w.waitFor("the late account is back", func() bool {
		return d.CountRows(t, "fairlead_account", "name = 'late'") == 1
	})
	w.waitFor("the late account's session is stored again", func() bool {
		return d.CountRows(t, "fairlead_session", "account = 'late'") == 1
	})
	// A writer with the epoch from the backup must be fenced.
	var oldEpoch uint64
	var holder string
	if _, err := fmt.Sscan(old, &oldEpoch); err != nil {
		t.Fatal(err)
	}
	_, holder, _ = strings.Cut(old, " ")
	done := make(chan cache.Result, 1)
	stale := podBatch("a", oldEpoch, 1, "stale", 10).GetBatch().GetChanges()
	if err := w.cache.Submit(t.Context(), cache.Write{Account: "a", AgentInstance: holder, Epoch: oldEpoch,
		Changes: stale},
		func(r cache.Result) { done <- r }); err != nil {
		t.Fatal(err)
	}
	if r := <-done; !errors.Is(r.Err, cache.ErrFenced) {
		t.Errorf("a writer of before the restore ended with %v", r.Err)
	}
	m.waitForSync("in the end")
}

func fenceEpoch(t *testing.T, d *storetest.DB, account string) (n uint64) {
	t.Helper()
	if _, err := fmt.Sscan(d.QueryStrings(t, "SELECT epoch FROM fairlead_fence WHERE account = ?", account)[0],
		&n); err != nil {
		t.Fatal(err)
	}
	return n
}

// insertPolledRow writes a row as Clouddriver's multithreaded polling would.
func insertPolledRow(t *testing.T, d *storetest.DB, account, agent, typ, name string) {
	t.Helper()
	d.Exec(t, fmt.Sprintf("CREATE TABLE IF NOT EXISTS cats_v1_%s LIKE cats_v1_resource_template", typ))
	d.Exec(t, fmt.Sprintf(
		"REPLACE INTO cats_v1_%s (id, agent, body_hash, body, last_updated) VALUES (?, ?, SHA2('{}', 256), '{}', 1)", typ),
		fmt.Sprintf("kubernetes.v2:infrastructure:%s:%s:n:%s", typ, account, name), account+"/"+agent)
}

// testDeletesPolledRows attaches an account that Clouddriver is still polling.
func testDeletesPolledRows(t *testing.T, d *storetest.DB) {
	poll := func() {
		for _, agent := range []string{"KubernetesCoreCachingAgent[1/1]", "KubernetesCoreCachingAgent[1/2]",
			"KubernetesCoreCachingAgent[2/2]"} {
			for _, typ := range []string{"pod", "deployment", "ingress"} {
				insertPolledRow(t, d, "a", agent, typ, "web-1-0")
				insertPolledRow(t, d, "a", agent, typ, "of-stock")
			}
		}
		insertPolledRow(t, d, "other", "KubernetesCoreCachingAgent[1/2]", "pod", "p")
	}
	poll()
	w := newFixture(t, d, "b", cache.Options{})
	// The pod list is still in progress, so the polled pod rows must stay.
	m := newSimulatedAgent(w, "a", "deployment", "replicaSet", "service")
	m.put(newWorkload("web", 3)...)
	foreign := func(typ string) int {
		return d.CountRows(t, "cats_v1_"+typ, "agent LIKE 'a/%' AND (agent <> ? OR id LIKE '%:of-stock')", coreCachingAgent)
	}
	w.waitFor("the rows of polled deployments have gone", func() bool { return foreign("deployment") == 0 })
	for range 2 { // Only the periodic scan finds these rows, and that scan also finds the pods.
		insertPolledRow(t, d, "a", "KubernetesCoreCachingAgent[1/2]", "deployment", "of-stock")
		w.waitFor("the scan has deleted a polled deployment", func() bool { return foreign("deployment") == 0 })
	}
	if n := foreign("pod"); n != 5 {
		t.Errorf("%d rows of polled pods are left of 5, although their snapshot is not complete", n)
	}
	m.markLive("pod", cats.Applications, cats.Clusters)
	clean := func(when string) {
		for _, typ := range []string{"pod", "deployment", "ingress"} {
			w.waitFor("no row of polling is left in "+typ+" "+when, func() bool { return foreign(typ) == 0 })
		}
		m.waitForSync(when)
	}
	clean("after the snapshot is complete")
	// An old Clouddriver polls once more.
	poll()
	clean("after a late poll")
	if d.CountRows(t, "cats_v1_pod", "agent LIKE 'other/%'") != 1 {
		t.Error("a row of an account that is not ours was deleted")
	}
}

// testReleasedAccount hands an account back to polling and then resumes it.
func testReleasedAccount(t *testing.T, d *storetest.DB) {
	invariant.Fencing(t)
	w := newFixture(t, d, "b", cache.Options{})
	m := newSimulatedAgent(w, "a", allKinds()...)
	m.put(newWorkload("web", 3)...)
	m.waitForSync("at first")
	deleted, found, err := w.registry.Return(t.Context(), "a")
	if err != nil || !found || deleted == 0 {
		t.Fatalf("%d rows, %v, %v", deleted, found, err)
	}
	if all, _, _ := w.registry.List(); len(all) != 0 {
		t.Errorf("accounts %v are listed", all)
	}
	for _, table := range d.QueryStrings(t,
		"SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name LIKE 'cats\\_v1%'") {
		if n := d.CountRows(t, table, "TRUE"); n != 0 {
			t.Errorf("%d rows are left in %s", n, table)
		}
	}
	w.waitFor("the agent was told", func() bool { return strings.Contains(m.rejectionReason(), "account resume a") })
	// Polled rows must stay unchanged, regardless of what the agent observes.
	insertPolledRow(t, d, "a", "KubernetesCoreCachingAgent[1/1]", "pod", "web-1-0")
	insertPolledRow(t, d, "a", "KubernetesCoreCachingAgent[1/1]", "pod", "of-stock")
	m.put(newWorkload("web", 6)...)
	w.sleepThroughChecks()
	if got := d.QueryStrings(t, "SELECT body FROM cats_v1_pod"); len(got) != 2 || got[0] != "{}" {
		t.Errorf("what Clouddriver polled is %v", got)
	}
	if _, _, err := w.store.Attach(t.Context(), "a", "another process", 0); !errors.Is(err, store.ErrAccountReturned) {
		t.Errorf("a released account could be attached: %v", err)
	}
	if _, found, err := w.registry.Return(t.Context(), "nobody"); found || err != nil {
		t.Errorf("an account that is not there was released: %v", err)
	}
	// Another bridge also treats the account as released.
	other := newFixture(t, d, "other", cache.Options{})
	otherAgent := newSimulatedAgent(other, "a", allKinds()...)
	other.waitFor("the other bridge refuses it too", func() bool { return otherAgent.rejectionReason() != "" })
	// Either agent can get the account, so both must observe the same cluster.
	otherAgent.put(newWorkload("web", 6)...)

	if found, err := w.registry.ResumeAccount(t.Context(), "a"); err != nil || !found {
		t.Fatal(found, err)
	}
	if found, err := w.registry.ResumeAccount(t.Context(), "a"); err != nil || found {
		t.Errorf("resumed twice: %v, %v", found, err)
	}
	w.waitFor("an agent has it again", func() bool {
		return d.CountRows(t, "cats_v1_pod", "agent = ? AND body <> '{}'", coreCachingAgent) > 0
	})
	w.waitFor("what was polled has gone", func() bool { return d.CountRows(t, "cats_v1_pod", "body = '{}'") == 0 })
}

// testResumedAccount resumes an account in its previous session, which is the only session.
func testResumedAccount(t *testing.T, d *storetest.DB) {
	invariant.Fencing(t)
	w := newFixture(t, d, "b", cache.Options{})
	m := newSimulatedAgent(w, "a", allKinds()...)
	m.put(newWorkload("web", 3)...)
	m.waitForSync("at first")
	before := m.lastEpoch()
	w.notifyRemovals.Store(true)
	if _, found, err := w.registry.Return(t.Context(), "a"); err != nil || !found {
		t.Fatal(found, err)
	}
	w.waitFor("the agent was told", func() bool { return strings.Contains(m.rejectionReason(), "account resume a") })
	insertPolledRow(t, d, "a", "KubernetesCoreCachingAgent[1/2]", "pod", "of-stock")
	m.put(newWorkload("web", 6)...)
	if found, err := w.registry.ResumeAccount(t.Context(), "a"); err != nil || !found {
		t.Fatal(found, err)
	}
	w.waitFor("the agent has it again", func() bool { return m.lastEpoch() > before })
	m.waitForSync("after it was resumed")
	w.waitFor("what was polled has gone", func() bool {
		return d.CountRows(t, "cats_v1_pod", "agent LIKE '%/2]'") == 0
	})
}

// testRemovedAccountReturns removes an account that its agent still serves.
func testRemovedAccountReturns(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, "b", cache.Options{})
	m := newSimulatedAgent(w, "a", allKinds()...)
	m.put(newWorkload("web", 3)...)
	m.waitForSync("at first")
	before := m.lastEpoch()
	if _, found, err := w.registry.Remove(t.Context(), "a"); err != nil || !found {
		t.Fatal(found, err)
	}
	w.waitFor("the account is back", func() bool {
		return d.CountRows(t, "fairlead_account", "name = 'a' AND NOT removing") == 1
	})
	w.waitFor("the agent has it again", func() bool { return m.lastEpoch() > before })
	m.waitForSync("after it came back")
}

// testManualResync verifies that a requested resync finds differences that periodic checks skip.
func testManualResync(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, "b", cache.Options{VerifyEntriesPerSecond: -1})
	m := newSimulatedAgent(w, "a", allKinds()...)
	m.put(newWorkload("web", 3)...)
	m.waitForSync("at first")
	w.waitFor("everything was compared", func() bool {
		live, pending := w.service.KindStatus("a")
		return len(live) >= 6 && len(pending) == 0
	})
	d.Exec(t, "UPDATE cats_v1_pod SET body = REPLACE(body, 'node', 'mode')")
	w.sleepThroughChecks()
	if d.CountRows(t, "cats_v1_pod", "body LIKE '%mode%'") != 3 {
		t.Error("checks looked at bodies although they should not")
	}
	report, err := w.service.Resyncs.Resync(t.Context(), "a", "pod")
	groups := report.GetGroups()
	if err != nil || len(groups) < 2 || !report.GetListed() {
		t.Fatal(report, err)
	}
	for _, g := range groups {
		if g.GetKind() != "pod" && g.GetLinkedKind() != "pod" || g.GetGaveUp() ||
			g.GetDiffered() != (g.GetKind() == "pod" && g.GetLinkedKind() == "") {
			t.Errorf("%+v", g)
		}
	}
	if m.cacheDiff() != "" || d.CountRows(t, "cats_v1_pod", "body LIKE '%mode%'") != 0 {
		t.Error("the resync has ended and bodies differ")
	}
	if all, err := w.service.Resyncs.Resync(t.Context(), "a", ""); err != nil || len(all.GetGroups()) <= len(groups) {
		t.Errorf("of all kinds: %v, %v", all, err)
	}
	for _, c := range []struct {
		account, kind string
		want          error
	}{{"a", "nothing", resync.ErrKindNotCached}, {"b", "", resync.ErrNotAttached}} {
		if _, err := w.service.Resyncs.Resync(t.Context(), c.account, c.kind); !errors.Is(err, c.want) {
			t.Errorf("%s %s: %v", c.account, c.kind, err)
		}
	}
	for _, kind := range []string{"Pod", "pods", "po"} {
		if r, err := w.service.Resyncs.Resync(t.Context(), "a", kind); err != nil || len(r.GetGroups()) != len(groups) {
			t.Errorf("kind %s: %v, %v", kind, r, err)
		}
	}
	if _, err := w.service.Resyncs.Resync(t.Context(), "a",
		"nothing"); !strings.Contains(fmt.Sprint(err), `"nothing"`) ||
		!strings.Contains(fmt.Sprint(err), "pod, ") {
		t.Errorf("the error does not name the kind and the cached kinds: %v", err)
	}
	// The resync of a kind that is not live times out, and must not block the next resync.
	m.step(func(time.Time) { m.machine.NotLive("a", "pod") })
	ctx, expire := must.WithManualDeadline(t.Context())
	done := make(chan error, 1)
	go func() {
		_, err := w.service.Resyncs.Resync(ctx, "a", "pod")
		done <- err
	}()
	w.sleepThroughChecks()
	if len(done) > 0 {
		t.Fatalf("without a watch, the resync ended before its deadline: %v", <-done)
	}
	expire()
	err = must.Receive(t, waitTimeout, "the end of the resync", done)
	if err == nil || !strings.Contains(err.Error(), "pod") {
		t.Errorf("without a watch: %v", err)
	}
	m.markLive("pod")
	if _, err := w.service.Resyncs.Resync(t.Context(), "a", "pod"); err != nil {
		t.Error(err)
	}
}
