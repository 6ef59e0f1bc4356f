package store_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// resetSequences does to the generated IDs what logical replication does. MySQL never goes below the highest row.
func resetSequences(t *testing.T, d *storetest.DB) {
	t.Helper()
	for _, table := range tablesWithGeneratedIDs(t, d) {
		d.Exec(t, "ALTER TABLE "+table+d.Pick(" AUTO_INCREMENT = 1", " ALTER id RESTART"))
	}
}

func tablesWithGeneratedIDs(t *testing.T, d *storetest.DB) []string {
	t.Helper()
	tables := d.QueryStrings(t, `SELECT table_name FROM information_schema.columns
 WHERE table_name LIKE 'fairlead%' AND `+
		d.Pick(`table_schema = DATABASE() AND extra = 'auto_increment'`,
			`(is_identity = 'YES' OR column_default LIKE 'nextval%')`))
	slices.Sort(tables)
	return tables
}

func TestGeneratedIDs_SurviveSequenceReset(t *testing.T) {
	t.Parallel()
	server := storetest.Start(t)
	for name, test := range map[string]func(*testing.T, *storetest.DB){
		"every table has a case":    testTablesWithGeneratedIDs,
		"a running reader":          testRevocationAfterReset,
		"a restarted reader":        testRestartAfterReset,
		"concurrent writers":        testConcurrentWritesAfterReset,
		"the audit log":             testAuditLogAfterReset,
		"the record of a restore":   testRestoreAfterReset,
		"waves":                     testWavesAfterReset,
		"migrations":                testMigrationAfterReset,
		"a user that owns no table": testWritesWithoutOwnership,
	} {
		t.Run(name, func(t *testing.T) { test(t, server.NewMigratedDatabase(t)) })
	}
}

func testTablesWithGeneratedIDs(t *testing.T, d *storetest.DB) {
	want := []string{"fairlead_audit", "fairlead_change", "fairlead_schema", "fairlead_wave"}
	if got := tablesWithGeneratedIDs(t, d); !slices.Equal(got, want) {
		t.Errorf("got the tables %q, want %q; write a new one with insertInOrder, and add a case", got, want)
	}
}

// newSettledReader returns a reader that is past ten entries.
func newSettledReader(t *testing.T, d *storetest.DB) *logReader {
	r := newLogReader(t, d)
	for i := range 10 {
		r.putToken(fmt.Sprint(i))
		r.expect(fmt.Sprint(i))
	}
	r.ageEntries(2 * time.Minute)
	return r
}

func revoke(t *testing.T, s *store.Store, id string) {
	t.Helper()
	_, err := s.RevokeToken(t.Context(), id)
	must.NoError(t, err)
}

func testRevocationAfterReset(t *testing.T, d *storetest.DB) {
	r, other := newSettledReader(t, d), d.Open(t)
	resetSequences(t, d)
	revoke(t, other, "first")
	r.expect("first")
	r.ageEntries(2 * time.Minute)
	r.expectIdle()
}

func testRestartAfterReset(t *testing.T, d *storetest.DB) {
	r := newSettledReader(t, d)
	resetSequences(t, d)
	// A bridge of an earlier release has already written an entry with a low ID.
	d.Exec(t, `INSERT INTO fairlead_change (nonce, created, changed) VALUES (1, 1, '{}')`)

	r.store = d.Open(t)
	r.cursor = store.ChangeCursor{Kind: r.cursor.Kind, Digest: r.cursor.Digest}
	r.expect(everything)
	revoke(t, d.Open(t), "first")
	r.expect("first")

	r.ageEntries(time.Hour)
	must.NoError(t, r.store.PruneChanges(t.Context()))
	if n := d.CountRows(t, "fairlead_change", "TRUE"); n != 2 {
		t.Errorf("%d entries remain, want 2", n)
	}
}

func testConcurrentWritesAfterReset(t *testing.T, d *storetest.DB) {
	r := newSettledReader(t, d)
	resetSequences(t, d)
	ids := []string{"0", "1", "2", "3", "4", "5", "6", "7"}
	var writers sync.WaitGroup
	for _, id := range ids {
		writers.Go(func() {
			if _, err := r.store.RevokeToken(t.Context(), id); err != nil {
				t.Error(err)
			}
		})
	}
	writers.Wait()

	r.expect(ids...)
	if reused := d.QueryStrings(t, "SELECT id FROM fairlead_change GROUP BY id HAVING COUNT(*) > 1"); len(reused) > 0 {
		t.Errorf("the IDs %q were issued twice", reused)
	}
}

func testAuditLogAfterReset(t *testing.T, d *storetest.DB) {
	s := d.Open(t)
	add := func(action string) {
		t.Helper()
		must.NoError(t, s.AddAuditEntry(t.Context(), store.AuditEntry{Action: action}))
	}
	add("pruned")
	add("old")
	resetSequences(t, d)
	add("after a duplicate ID")
	d.Exec(t, "DELETE FROM fairlead_audit WHERE action = 'pruned'")
	resetSequences(t, d)
	add("after an unused ID")

	entries, err := s.AuditEntries(t.Context(), store.AuditFilter{Limit: 10})
	must.NoError(t, err)
	var got []string
	for _, entry := range entries {
		got = append(got, entry.Action)
	}
	if want := []string{"after an unused ID", "after a duplicate ID", "old"}; !slices.Equal(got, want) {
		t.Errorf("got the entries %q, want %q", got, want)
	}
}

func testRestoreAfterReset(t *testing.T, d *storetest.DB) {
	s := d.Open(t)
	must.NoError(t, s.AddAuditEntry(t.Context(), store.AuditEntry{Action: "old"}))
	advanceMark(t, s)
	d.Exec(t, "DELETE FROM fairlead_continuity")
	resetSequences(t, d)
	expectRestores(t, d, s, 1)
}

func testWavesAfterReset(t *testing.T, d *storetest.DB) {
	s := d.Open(t)
	first, err := s.CreateWave(t.Context(), "admin", []string{"a"})
	must.NoError(t, err)
	resetSequences(t, d)
	second, err := s.CreateWave(t.Context(), "admin", []string{"b"})
	if err != nil || second <= first {
		t.Errorf("got wave %d, %v after wave %d", second, err, first)
	}
}

func testMigrationAfterReset(t *testing.T, d *storetest.DB) {
	s := d.Open(t)
	resetSequences(t, d)
	next := fstest.MapFS{"09999_next.sql": {Data: []byte("-- +goose Up\nCREATE TABLE fairlead_next (id int);\n")}}
	must.NoError(t, s.MigrateWithFiles(must.Context(t, 20*time.Second), next))
	if got := d.QueryStrings(t, "SELECT version_id FROM fairlead_schema ORDER BY id DESC LIMIT 1"); got[0] != "9999" {
		t.Errorf("the last migration is %s, want 9999", got[0])
	}
}

// On PostgreSQL, such a user has no privileges on the sequences, and needs none while they are correct.
func testWritesWithoutOwnership(t *testing.T, d *storetest.DB) {
	restricted := *d
	restricted.DSN = d.RestrictedDSN(t)
	r := newLogReader(t, &restricted)
	revoke(t, r.store, "first")
	r.expect("first")
	must.NoError(t, r.store.AddAuditEntry(t.Context(), store.AuditEntry{Action: "a"}))
}
