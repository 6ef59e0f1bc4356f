package cache_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// maintenanceCall is a call of a Writer for account "a". It returns the method's results.
type maintenanceCall func(store.Fence) (any, error)

// fencedCalls returns the calls that change the tables that seedHandover fills.
func fencedCalls(ctx context.Context, w *cache.Writer) map[string]maintenanceCall {
	return map[string]maintenanceCall{
		"DeleteAllRows":      func(f store.Fence) (any, error) { return nil, w.DeleteAllRows(ctx, f) },
		"DeleteRetainedRows": func(f store.Fence) (any, error) { return nil, w.DeleteRetainedRows(ctx, f) },
		"DeleteOrphanedRows": func(f store.Fence) (any, error) { return w.DeleteOrphanedRows(ctx, f, podGroup) },
		"Sweep": func(f store.Fence) (any, error) {
			return w.Sweep(ctx, f, podGroup, []string{"web/old"})
		},
		"LinkPolledRows": func(f store.Fence) (any, error) { return nil, w.LinkPolledRows(ctx, f) },
		"SweepRetainedRows": func(f store.Fence) (any, error) {
			return w.SweepRetainedRows(ctx, f, cache.RetainedSweep{PolledRows: 3})
		},
	}
}

var handoverTables = []string{"cats_v1_pod", "cats_v1_replicaSet", "cats_v1_applications"}

// seedHandover gives account "a" a retained row, a link, and polled rows with relationships. It returns the fence.
func seedHandover(t *testing.T, b *fixture, d *storetest.DB) store.Fence {
	app, owner := newKey("applications", "", "shop"), newKey("replicaSet", "web", "r")
	for _, table := range handoverTables {
		d.Exec(t, "DELETE FROM "+table)
		d.Exec(t, "DELETE FROM "+table+"_rel")
	}
	b.mustWrite("a", b.attach("a"), putRowChange("a", podKey("old"), "1"), putLinkChange(podKey("old"), owner))
	d.Exec(t, `INSERT INTO fairlead_return VALUES ('a', 'release', 'preparing', '', 1)`)
	must.NoError(t, b.writer.RetainRows(t.Context(), "a"))
	d.Exec(t, "DELETE FROM fairlead_return")
	for _, key := range []*linkv1.Key{app, owner, podKey("new")} {
		d.Exec(t, "INSERT INTO cats_v1_"+key.GetType()+` (id, agent, body_hash, body, last_updated)
 VALUES (?, 'a/KubernetesCoreCachingAgent[1/2]', 'ab', ?, 1)`,
			rowID("a", key), fmt.Sprintf(`{"relationships":{"pod":[%q]}}`, rowID("a", podKey("new"))))
	}
	return store.Fence{Account: "a", HolderInstance: "instance", Epoch: b.attach("a")}
}

func newHandoverFixture(t *testing.T, d *storetest.DB) *fixture {
	b := newFixture(t, d, cache.Options{VerifyEntriesPerSecond: 1e6})
	b.mustWrite("a", b.attach("a"), putRowChange("a", podKey("p"), "1"), // The first write creates the tables.
		putRowChange("a", newKey("replicaSet", "web", "r"), "1"),
		putRowChange("a", newKey("applications", "", "a"), ""))
	return b
}

func storedIDs(t *testing.T, d *storetest.DB) []string {
	return d.QueryStrings(t, `SELECT id FROM cats_v1_pod UNION ALL SELECT id FROM cats_v1_replicaSet
 UNION ALL SELECT id FROM cats_v1_applications UNION ALL SELECT uuid FROM cats_v1_pod_rel
 UNION ALL SELECT uuid FROM cats_v1_replicaSet_rel UNION ALL SELECT uuid FROM cats_v1_applications_rel ORDER BY 1`)
}

func testFencedMaintenance(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	invariant.Fencing(t)
	b := newHandoverFixture(t, d)
	outdated := seedHandover(t, b, d)
	b.attach("a")
	want := storedIDs(t, d)
	for name, call := range fencedCalls(t.Context(), b.writer) {
		if _, err := call(outdated); !errors.Is(err, cache.ErrFenced) || !slices.Equal(storedIDs(t, d), want) {
			t.Errorf("%s: got %v and %q, want ErrFenced and %q", name, err, storedIDs(t, d), want)
		}
	}
}

// testStatementFailures fails each statement of each call in turn. A call may still succeed, because writes are
// retried, but only with the results and effects that it has without a failure.
func testStatementFailures(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	proxy := d.NewFaultProxy(t)
	b := newHandoverFixture(t, proxy.DB)
	d.Exec(t, "CREATE TABLE cats_v1_job LIKE cats_v1_resource_template") // An empty table has no known type.
	ctx, w, accounts := t.Context(), b.writer, []string{"a"}
	longName := strings.Repeat("n", 150)
	insertShortenedAgent := func() { // Only a query finds the account of this caching agent.
		d.Exec(t, `INSERT INTO cats_v1_pod (id, agent, body_hash, body, last_updated) VALUES (?, ?, '', '{}', 1)`,
			rowID(longName, podKey("p")), d.Dialect().AgentName(longName, "pod", true))
	}
	calls := fencedCalls(ctx, w)
	maps.Copy(calls, map[string]maintenanceCall{
		"RemoveAccount": func(store.Fence) (any, error) { return w.RemoveAccount(ctx, "a") },
		"StoredGroups":  func(store.Fence) (any, error) { return w.StoredGroups(ctx, "a") },
		"StoredCachingAgents": func(store.Fence) (any, error) {
			insertShortenedAgent()
			return w.StoredCachingAgents(ctx)
		},
		"FindOrphanedRows": func(store.Fence) (any, error) {
			insertShortenedAgent()
			return w.FindOrphanedRows(ctx, []string{"a", longName})
		},
		"PopulatedGroups":  func(store.Fence) (any, error) { return w.PopulatedGroups(ctx) },
		"Entries":          func(store.Fence) (any, error) { return w.Entries(ctx, "a", podGroup) },
		"Digests":          func(store.Fence) (any, error) { return w.Digests(ctx, accounts, cats.Type("pod")) },
		"FindEditedGroups": func(store.Fence) (any, error) { return w.FindEditedGroups(ctx, "a") },
		"Digest": func(store.Fence) (any, error) {
			count, xor, err := w.Digest(ctx, "a", podGroup, cache.VerifyAlways)
			return []uint64{count, xor}, err
		},
		"Entries of links": func(store.Fence) (any, error) {
			return w.Entries(ctx, "a", &linkv1.Group{Type: "pod", RelType: "replicaSet"})
		},
		"Sweep on a new bridge": func(f store.Fence) (any, error) {
			w.ForgetTables()
			return calls["Sweep"](f)
		},
		"RetainRows": func(f store.Fence) (any, error) {
			d.Exec(t, `INSERT INTO fairlead_return VALUES ('a', 'release', 'preparing', '', 1)`)
			defer d.Exec(t, "DELETE FROM fairlead_return")
			err := w.RetainRows(ctx, "a")
			unchanged := d.CountRows(t, "fairlead_fence", "epoch = ?", f.Epoch)
			for _, table := range handoverTables {
				unchanged += d.CountRows(t, table, "body_hash = 'ab'")
			}
			return unchanged, err
		},
		"GroupDigests": func(store.Fence) (any, error) {
			groups := map[string][]*linkv1.Group{"a": {podGroup}}
			digests, withoutLinkTable, err := w.GroupDigests(ctx, groups, []cats.Type{"job"})
			return []any{digests, withoutLinkTable}, err
		},
	})
	for name, call := range calls {
		run := func(position int) (resultAndEffects string, err error) {
			const unsupportedStatement = 1235 // The store does not retry this MySQL error.
			proxy.InjectFault(0, storetest.Fault{})
			fence := seedHandover(t, b, d)
			proxy.InjectFault(position, storetest.Fault{ErrorNumber: unsupportedStatement})
			result, err := call(fence)
			return fmt.Sprint(result, storedIDs(t, d)), err
		}
		want, err := run(0)
		must.NoError(t, err)
		isInTransaction := false
		for i, statement := range proxy.Statements() {
			if tableWithoutType.MatchString(statement) {
				t.Errorf("%s queries a table without a type: %.80q", name, statement)
			}
			if isInTransaction { // testFaultInjection covers these statements, and each retry has a delay.
				isInTransaction = !strings.EqualFold(statement, "COMMIT")
				continue
			}
			isInTransaction = transactionStart.MatchString(statement)
			if got, err := run(i + 1); err == nil && got != want {
				t.Errorf("%s succeeded although %.80q failed:\ngot  %s\nwant %s", name, statement, got, want)
			}
		}
	}
}

var (
	transactionStart = regexp.MustCompile(`(?i)^(START TRANSACTION|BEGIN)`)
	tableWithoutType = regexp.MustCompile(`FROM .?cats_v1_(_rel)?\b`)
)
