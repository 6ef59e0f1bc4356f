package store_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
)

const podTable, podLinkTable = "cats_v1_pod", "cats_v1_pod_rel"

// conditionTable is a table whose rows differ in little more than the columns that conditions compare, so that a
// statement without one of its conditions matches too many rows.
type conditionTable struct {
	name, columns, rows string
	// label is the SQL expression that identifies a row in expectations.
	label string
}

func conditionTables() []conditionTable {
	return []conditionTable{
		{"fairlead_account", "name, folded, declaration, facts, agent, last_seen, removing, revision",
			`('a', 'a', '{}', '{}', '', 0, FALSE, 5), ('b', 'b', '{}', '{}', '', 0, FALSE, 5),
 ('removing', 'removing', '{}', '{}', '', 0, TRUE, 5), ('other', 'other', '{}', '{}', '', 0, TRUE, 5)`,
			"'account', name"},
		{"fairlead_fence", "account, epoch, tracked_epoch, holder, polling, repaired",
			`('a', 1, 1, 'i', FALSE, 0), ('b', 1, 1, 'i', FALSE, 0), ('vacant', 1, 0, '', FALSE, 0),
 ('polled', 1, 0, 'i', TRUE, 0), ('lost', 1, 1, 'i', FALSE, -1), ('repaired', 1, 1, 'i', FALSE, 9)`,
			"'fence', account"},
		{"fairlead_claim", "name, is_group, reason, permissions, handover",
			`('a', FALSE, 'r', '', ''), ('a', TRUE, 'r', '', ''), ('group', FALSE, 'r', '', ''),
 ('group', TRUE, 'r', '', ''), ('released', FALSE, 'r', '', ''), ('removing', FALSE, 'r', '', ''),
 ('only group', TRUE, 'r', '', '')`,
			"CASE WHEN is_group THEN 'group reservation' ELSE 'reservation' END, name"},
		{"fairlead_group", "name, definition, actor, since", `('group', '{}', '', 1)`, "'group', name"},
		{"fairlead_release", "account, since", `('released', 1)`, "'release', account"},
		{"fairlead_return", "account, cause, phase, outcome, since",
			`('preparing', '', 'preparing', '', 1), ('draining', '', 'draining', '', 1)`, "'return', account"},
		{"fairlead_cache_revision", "slot, account, revision", `(1, 'a', 1), (1, 'b', 1)`, "'revision', account"},
		{"fairlead_mode", "pattern, mode, since", `('a', 'failover', 1), ('b', 'failover', 1)`, "'mode', pattern"},
		{podTable, "id, agent, body_hash, body, application, last_updated",
			`('p', 'a/x', '1', '', '', 1), ('q', 'a/x', '1', '', NULL, 1), ('p', 'b/x', '1', '', '', 1),
 ('upper', 'A/x', '1', '', '', 1), ('old', 'a/old', '1', '', '', 1), ('longer', 'ab/x', '1', '', '', 1)`,
			"'row', id, agent"},
		{podLinkTable, "uuid, id, rel_id, rel_agent, rel_type",
			`('1', 'p', 'n', 'node:a/x', 'node'), ('2', 'upper', 'n', 'node:A/x', 'node'),
 ('3', 'old', 'n', 'node:a/old', 'node'), ('4', 'longer', 'n', 'node:ab/x', 'node')`,
			"'link', id"},
	}
}

// resetConditionTables inserts the rows of conditionTables, and deletes all other rows of those tables.
func resetConditionTables(t *testing.T, d *storetest.DB) {
	t.Helper()
	for _, table := range conditionTables() {
		d.Exec(t, "DELETE FROM "+table.name)
		d.Exec(t, fmt.Sprintf("INSERT INTO %s (%s) VALUES %s", table.name, table.columns, table.rows))
	}
}

// readConditionTables returns each row as "LABEL=COLUMNS".
func readConditionTables(t *testing.T, d *storetest.DB) sets.Set[string] {
	t.Helper()
	rows := sets.New[string]()
	for _, table := range conditionTables() {
		rows.Insert(d.QueryStrings(t, fmt.Sprintf("SELECT CONCAT(CONCAT_WS(' ', %s), '=', CONCAT_WS(' ', %s)) FROM %s",
			table.label, table.columns, table.name))...)
	}
	return rows
}

func testWriteConditions(t *testing.T, d *storetest.DB) {
	invariant.Fencing(t)
	s, ctx := d.Open(t), t.Context()
	must.NoError(t, s.EnsureTables(ctx, podTable, podLinkTable))
	resetConditionTables(t, d)
	initial := readConditionTables(t, d)
	// expect checks which rows the preceding write has changed, and then reverts the write.
	expect := func(err error, want ...string) {
		t.Helper()
		must.NoError(t, err)
		changed := sets.New[string]()
		for row := range initial.SymmetricDifference(readConditionTables(t, d)) {
			label, _, _ := strings.Cut(row, "=")
			changed.Insert(label)
		}
		if !changed.Equal(sets.New(want...)) {
			t.Errorf("changed %q, want %q", sets.List(changed), want)
		}
		if len(changed) > 0 {
			resetConditionTables(t, d)
		}
	}

	checkFenceConditions(t, s, expect)
	checkAccountConditions(t, s, expect)
	checkReservationConditions(t, s, expect)
	checkCacheConditions(t, s, expect)
	expect(s.SetOperationMode(ctx, "a", ""), "mode a")
	expect(s.SetOperationMode(ctx, "a", "failover"))
}

// changeExpectation checks that a write has succeeded, and has changed exactly the rows with the given labels.
type changeExpectation func(err error, labels ...string)

// reporting returns a function that turns an unexpected report of a conditional write into an error.
func reporting(want bool) func(bool, error) error {
	return func(got bool, err error) error {
		if err == nil && got != want {
			return fmt.Errorf("the write reported %t, want %t", got, want)
		}
		return err
	}
}

func firstFence(account string) store.Fence {
	return store.Fence{Account: account, HolderInstance: "i", Epoch: 1}
}

func checkFenceConditions(t *testing.T, s *store.Store, expect changeExpectation) {
	ctx := t.Context()
	for _, c := range []struct {
		account, instance string
		wantResumed       bool
	}{{"a", "i", true}, {"a", "other", false}, {"a", "i ", false}, {"polled", "i", false}, {"lost", "i", false}} {
		_, resumed, err := s.Attach(ctx, c.account, c.instance, 1)
		expect(reporting(c.wantResumed)(resumed, err), "fence "+c.account)
	}
	for account, want := range map[string]error{"removing": store.ErrAccountRemoving,
		"preparing": store.ErrCachingPaused, "draining": store.ErrCachingPaused} {
		if _, _, err := s.Attach(ctx, account, "i", 0); !errors.Is(err, want) {
			t.Errorf("attach %s: got %v, want %v", account, err, want)
		}
		expect(nil)
	}

	expect(s.ReleaseFences(ctx, "i", []string{"a"}), "fence a")
	expect(s.CompleteRepair(ctx, firstFence("a"), 7), "fence a")
	expect(reporting(true)(s.MarkRowsLost(ctx, firstFence("a"))), "fence a")
	expect(reporting(false)(s.MarkRowsLost(ctx, firstFence("lost"))))
	expect(s.MarkAllRowsLost(ctx), "fence a", "fence b", "fence repaired")
}

func checkAccountConditions(t *testing.T, s *store.Store, expect changeExpectation) {
	ctx := t.Context()
	expect(errorOf(s.PutAccount(ctx, "a", "{}", "agent", store.AccountPreconditions{})), "account a")
	expect(errorOf(s.PutAccount(ctx, "removing", "{}", "agent", store.AccountPreconditions{
		IsExpected: func(store.Account) bool { return false },
		Admission: func(_ string, listed bool) string {
			if listed {
				return "an account that is being removed counts as listed"
			}
			return ""
		},
	})), "account removing")

	update := func(store.Account) (string, error) { return "{}", nil }
	expect(reporting(true)(s.UpdateDeclaration(ctx, "a", update)), "account a")
	expect(reporting(false)(s.UpdateDeclaration(ctx, "removing", update)))
	_, err := s.UpdateDeclaration(ctx, "a", func(store.Account) (string, error) { return "", errors.ErrUnsupported })
	if !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("got %v, want the error of the update function", err)
	}
	expect(nil)

	for _, c := range []struct {
		account  string
		revision uint64
		want     []string
	}{{"a", 5, []string{"account a"}}, {"a", 4, nil}, {"removing", 5, nil}} {
		expect(errorOf(s.PutClusterInfo(ctx, c.account, "{}", c.revision)), c.want...)
		expect(s.RepairAccount(ctx, store.Account{Name: c.account, Revision: c.revision}, 9), c.want...)
	}
	expect(reporting(true)(s.MarkAccountRemoving(ctx, "a")), "account a")
	expect(s.DeleteAccount(ctx, "removing"), "account removing")
}

func checkReservationConditions(t *testing.T, s *store.Store, expect changeExpectation) {
	ctx := t.Context()
	account := store.ReservationKey{Name: "a"}
	expect(s.AddReservations(ctx, []store.ReservationKey{account, {Name: "new"}}, "other"), "reservation new")
	expect(reporting(true)(s.UpdateHandover(ctx, store.Reservation{ReservationKey: account, Reason: "r"}, "{}")),
		"reservation a")
	for _, outdated := range []store.Reservation{
		{ReservationKey: account, Reason: "other"}, {ReservationKey: account, Reason: "r", HandoverJSON: "[]"},
	} {
		expect(reporting(false)(s.UpdateHandover(ctx, outdated, "{}")))
	}

	for key, want := range map[store.ReservationKey][]string{
		{Name: "a"}:                    nil,
		{Name: "released"}:             nil,
		{Name: "group", IsGroup: true}: nil,
		{Name: "a", IsGroup: true}:     {"group reservation a"},
		{Name: "group"}:                {"reservation group"},
		{Name: "removing"}:             {"reservation removing"},
	} {
		expect(reporting(want != nil)(s.DeleteReservation(ctx, key)), want...)
	}
}

func checkCacheConditions(t *testing.T, s *store.Store, expect changeExpectation) {
	ctx := t.Context()
	write := func(change store.TableChange) error {
		change.RowTable, change.LinkTable = podTable, podLinkTable
		return errorOf(s.WriteCache(ctx, []store.Fence{firstFence("a")},
			func(map[string]bool) []store.TableChange { return []store.TableChange{change} }))
	}
	rows := []store.Row{{ID: "p", CachingAgent: "a/x", BodyHash: "2", Body: "new", IndexValue: "shop"}}
	expect(write(store.TableChange{RowsToPut: rows}), "row p a/x")
	expect(write(store.TableChange{RowsToDelete: rows, LinkUUIDsToDelete: []string{"1"}}), "row p a/x", "link p")
	// MySQL's collation treats these keys as equal to those of other rows.
	expect(write(store.TableChange{RowsToDelete: []store.Row{
		{ID: "P", CachingAgent: "a/x"}, {ID: "upper", CachingAgent: "a/x"},
	}}))

	expect(s.IndexRows(ctx, firstFence("a"), 1, podTable, rows), "row p a/x", "revision a")
	expect(s.DeleteRevisions(ctx, firstFence("a")), "revision a")
	expect(s.RetainRows(ctx, podTable, "preparing", rows), "row p a/x")
	expect(s.RetainRows(ctx, podTable, "draining", rows))
	expect(s.PutMarker(ctx, podTable, store.Row{ID: "old", CachingAgent: "a/old"}), "row old a/old")
}

func testQueryConditions(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	must.NoError(t, s.EnsureTables(ctx, podTable, podLinkTable))
	resetConditionTables(t, d)
	d.Exec(t, `INSERT INTO fairlead_freeze (pattern, until, reason, actor, since) VALUES ('expired', 1, '', '', 1)`)
	expect := func(result queryResult, want ...string) {
		t.Helper()
		slices.Sort(result.keys)
		if result.err != nil || !slices.Equal(result.keys, want) {
			t.Errorf("got %q, %v; want %q", result.keys, result.err, want)
		}
	}
	rowIDs := listKeys(func(r store.Row) string { return r.ID })
	linkIDs := listKeys(func(l store.Link) string { return l.ID })

	expect(mapKeys(s.RepairedAccounts(ctx, 9)), "polled", "repaired")
	expect(mapKeys(s.AccountsWithLostRows(ctx)), "lost")
	expect(mapKeys(s.TrackedFences(ctx, []string{"a", "polled"})), "a")
	expect(listKeys(func(f store.Freeze) string { return f.Pattern })(s.Freezes(ctx)))
	if reservation, err := s.AccountReservation(ctx, "only group"); err != nil || reservation.Reason != "" {
		t.Errorf("got %+v, %v; want no reservation of an account", reservation, err)
	}

	// No query may return the rows of the accounts "A" and "ab", because the caller deletes what it does not expect.
	expect(rowIDs(s.RowsOfAccount(ctx, podTable, "a", 9)), "old", "p", "q")
	expect(rowIDs(s.RowsOfAccount(ctx, podTable, "a_", 9)))
	expect(rowIDs(s.RowsOfAccount(ctx, podTable, "%", 9)))
	expect(rowIDs(s.RowHashesOfAccount(ctx, podTable, "a")), "old", "p", "q")
	expect(rowIDs(s.RowsOfOtherCachingAgents(ctx, podTable, "a", "a/x", 9)), "old")
	expect(rowIDs(s.RowsOfOtherCachingAgents(ctx, podTable, "a", "a/old", 9)), "p", "q")
	expect(listKeys(func(e store.RowEntry) string { return e.ID })(s.RowEntries(ctx, podTable, "a/x")), "p", "q")
	expect(linkIDs(s.LinksOfAccount(ctx, podLinkTable, "node", "a", 9)), "old", "p")
	expect(linkIDs(s.LinkEndsOfAccount(ctx, podLinkTable, "node", "a")), "old", "p")
	expect(linkIDs(s.LinksOfOtherCachingAgents(ctx, podLinkTable, "node", "a", "node:a/old", 9)), "p")
	expect(linkIDs(s.LinkEntries(ctx, podLinkTable, "node:a/x")), "p")
	if found, err := s.ProbeAccount(ctx, "B", []store.TableProbe{{Table: podTable}}); err != nil || len(found) > 0 {
		t.Errorf("got %v, %v; want no table with rows of account B", found, err)
	}

	rows := []store.Row{{ID: "p", CachingAgent: "a/x"}, {ID: "upper", CachingAgent: "a/x"}}
	expect(mapKeys(s.ExistingRows(ctx, podTable, rows)), "p")
	var bodies queryResult
	bodies.err = s.ReadRowBodies(ctx, podTable, rows, func(id string, _ []byte) {
		bodies.keys = append(bodies.keys, id)
	})
	expect(bodies, "p")
}

type queryResult struct {
	keys []string
	err  error
}

func mapKeys[V any](found map[string]V, err error) queryResult {
	return queryResult{slices.Collect(maps.Keys(found)), err}
}

func listKeys[T any](key func(T) string) func([]T, error) queryResult {
	return func(found []T, err error) queryResult {
		result := queryResult{err: err}
		for _, item := range found {
			result.keys = append(result.keys, key(item))
		}
		return result
	}
}
