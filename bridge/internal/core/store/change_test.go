package store_test

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/backup"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// everything stands for store.Changes.All in expectations.
const everything = "(everything)"

// logReader follows the changes of tokens, unless a test replaces its cursor.
type logReader struct {
	t      *testing.T
	db     *storetest.DB
	store  *store.Store
	cursor store.ChangeCursor
	// digests counts the checksums. pause is the simulated time before the next poll.
	digests int
	pause   time.Duration
}

func newLogReader(t *testing.T, d *storetest.DB) *logReader {
	r := &logReader{t: t, db: d, store: d.Open(t)}
	r.cursor = store.ChangeCursor{Kind: store.TokenChanges, Digest: func(ctx context.Context) (string, error) {
		r.digests++
		return r.store.TokensDigest(ctx)
	}}
	r.putToken("first")
	r.expect(everything)
	return r
}

func (r *logReader) expect(want ...string) {
	r.t.Helper()
	r.cursor.Age(0, r.pause)
	r.pause = 0
	var got []string
	must.NoError(r.t, r.store.ApplyChanges(r.t.Context(), &r.cursor, func(changes store.Changes) error {
		got = changes.Keys
		if changes.All {
			got = []string{everything}
		}
		return nil
	}))
	if !slices.Equal(got, want) {
		r.t.Fatalf("got the changes %q, want %q", got, want)
	}
}

// expectIdle checks that a poll computes no checksum, and leaves only one entry to read again.
func (r *logReader) expectIdle() {
	r.t.Helper()
	r.digests = 0
	r.expect()
	if r.digests > 0 || r.cursor.RereadEntries() != 1 {
		r.t.Fatalf("got %d checksums and %d entries, want 0 and 1", r.digests, r.cursor.RereadEntries())
	}
}

func (r *logReader) putToken(id string) {
	r.t.Helper()
	must.NoError(r.t, r.store.PutToken(r.t.Context(), store.Token{ID: id, Hash: sha256.Sum256([]byte(id))}, 0))
}

func (r *logReader) revokeWithoutEntry() {
	r.db.Exec(r.t, "UPDATE fairlead_token SET revoked = revoked + 1")
}

func (r *logReader) ageEntries(age time.Duration) {
	r.db.Exec(r.t, "UPDATE fairlead_change SET created = created - ?", age.Milliseconds())
}

// beginEntry returns an open transaction that has logged a token.
func (r *logReader) beginEntry(id string) *sql.Tx {
	tx, err := r.db.SQL.BeginTx(r.t.Context(), nil)
	must.NoError(r.t, err)
	_, err = tx.ExecContext(r.t.Context(), fmt.Sprintf(
		`INSERT INTO fairlead_change (nonce, created, changed) VALUES (1, %d, '{"token":[%q]}')`,
		time.Now().UnixMilli(), id))
	must.NoError(r.t, err)
	return tx
}

func TestChangeLog_MissesNoChange(t *testing.T) {
	t.Parallel()
	server := storetest.Start(t)
	for name, test := range map[string]func(*logReader){
		"commits out of order":       testCommitsOutOfOrder,
		"a rollback":                 testRolledBackEntry,
		"IDs in steps":               testIDSteps,
		"a failing reader":           testFailingReader,
		"a restore that reuses IDs":  testReusedIDs,
		"a restore of unread writes": testRestoreOfUnreadWrites,
		"pruning":                    testPrunedLog,
		"a start after an outage":    testStartAfterOutage,
		"a manual edit":              testManualEdit,
		"a quiet table":              testQuietTable,
		"a missing log":              testMissingLog,
		"every write":                testEveryWriteIsLogged,
		"the end of a session":       testSessionEndRevision,
	} {
		t.Run(name, func(t *testing.T) { test(newLogReader(t, server.NewMigratedDatabase(t))) })
	}
}

func testCommitsOutOfOrder(r *logReader) {
	slow := r.beginEntry("slow")
	r.putToken("fast")
	r.expect("fast")
	r.expect()
	started := &logReader{t: r.t, store: r.store, cursor: store.ChangeCursor{Kind: store.TokenChanges}}
	started.expect(everything)

	must.NoError(r.t, slow.Commit())
	r.expect("slow")
	r.expectIdle()
	started.expect("slow")
}

func testRolledBackEntry(r *logReader) {
	must.NoError(r.t, r.beginEntry("never").Rollback())
	r.putToken("next")
	r.expect("next")
	r.ageEntries(2 * time.Minute)
	r.expectIdle()
}

func testIDSteps(r *logReader) {
	if r.db.IsPostgres {
		r.db.Exec(r.t, "ALTER TABLE fairlead_change ALTER id SET INCREMENT BY 7")
	} else {
		stepping := *r.db
		stepping.DSN += "&auto_increment_increment=7"
		r.store = stepping.Open(r.t)
	}
	for _, id := range []string{"a", "b"} {
		r.putToken(id)
		r.expect(id)
	}
	// Another primary uses the IDs between the steps.
	r.db.Exec(r.t, `INSERT INTO fairlead_change VALUES (3, 1, ?, '{"token":["between"]}')`, time.Now().UnixMilli())
	r.expect("between")
	r.ageEntries(2 * time.Minute)
	r.expectIdle()
}

func testFailingReader(r *logReader) {
	r.putToken("a")
	failure := errors.New("failed")
	err := r.store.ApplyChanges(r.t.Context(), &r.cursor, func(store.Changes) error { return failure })
	if !errors.Is(err, failure) {
		r.t.Errorf("got %v, want the reader's error", err)
	}
	r.expect("a")
}

func testReusedIDs(r *logReader) {
	restore := backup.Take(r.t, r.db.DSN)
	r.putToken("lost")
	r.expect("lost")
	restore()
	r.putToken("same ID")
	r.expect(everything)
	r.expect()

	r.revokeWithoutEntry() // A restore replaces the tokens long after the log.
	r.expect(everything)
	r.cursor.Age(time.Hour, 0)
	r.expect(everything)
	r.putToken("later")
	r.expect("later")
}

func testRestoreOfUnreadWrites(r *logReader) {
	restore := backup.Take(r.t, r.db.DSN)
	advanceMark(r.t, r.store)
	restore()
	advanceMark(r.t, r.store)
	r.expect(everything)
	r.revokeWithoutEntry()
	r.expect(everything)
}

func testPrunedLog(r *logReader) {
	for range 3 { // A reader that keeps polling does not notice.
		r.ageEntries(6 * time.Minute)
		must.NoError(r.t, r.store.PruneChanges(r.t.Context()))
		r.expectIdle()
	}

	r.putToken("missed")
	r.ageEntries(time.Hour)
	must.NoError(r.t, r.store.PruneChanges(r.t.Context()))
	if n := r.db.CountRows(r.t, "fairlead_change", "TRUE"); n != 2 {
		r.t.Errorf("%d entries remain, want 2", n)
	}
	r.expect(everything)
}

func testStartAfterOutage(r *logReader) {
	r.ageEntries(time.Hour)
	r.cursor = store.ChangeCursor{Kind: r.cursor.Kind, Digest: r.cursor.Digest}
	r.expect(everything)
	must.NoError(r.t, r.store.PruneChanges(r.t.Context()))
	r.expectIdle()
}

func testManualEdit(r *logReader) {
	r.revokeWithoutEntry()
	r.expectIdle()
	r.cursor.Age(5*time.Minute, 0)
	r.expect(everything)
	r.expectIdle()
}

func testQuietTable(r *logReader) {
	compare := func(want ...string) {
		r.t.Helper()
		r.cursor.Age(5*time.Minute, 0)
		r.expect(want...)
		r.expectIdle()
	}
	compare(everything)
	compare()

	for _, edit := range []string{"revoked = 1", "expires = 1", "uses = 1", "role = 'admin'", `patterns = '["a"]'`} {
		r.db.Exec(r.t, "UPDATE fairlead_token SET "+edit)
		compare(everything)
		compare()
	}
	r.db.Exec(r.t, "UPDATE fairlead_token SET hash = ?", slices.Repeat([]byte{0xff}, sha256.Size))
	compare(everything)

	// The checksum does not show a row that the reader has loaded, and that was then deleted manually.
	r.cursor.Recheck([]string{"deleted"})
	r.expect("deleted")
	compare(everything)

	compare(everything)
	r.cursor.HasUnloggedColumns = true
	compare(everything)
}

func testMissingLog(r *logReader) {
	r.db.Exec(r.t, "DROP TABLE fairlead_change")
	r.expect(everything)
	r.expect()
	r.putToken("a")
	r.expect(everything)
}

func testEveryWriteIsLogged(r *logReader) {
	s, ctx := r.store, r.t.Context()
	follow := func(kind store.ChangeKind) {
		r.cursor = store.ChangeCursor{Kind: kind}
		r.expect(everything)
	}
	expectLogged := func(_ any, err error) {
		r.t.Helper()
		must.NoError(r.t, err)
		r.expect("a")
	}

	expectLogged(nil, s.PutToken(ctx, store.Token{ID: "a", MaxUses: 1}, 0))
	expectLogged(s.RedeemToken(ctx, "a", [32]byte{1}, "agent"))
	expectLogged(nil, s.RestoreTokenKey(ctx, store.TokenKey{TokenID: "a", Hash: make([]byte, 32)}))
	expectLogged(s.RevokeToken(ctx, "a"))
	expectLogged(s.PruneTokens(ctx, -time.Hour.Milliseconds(), 10))

	follow(store.FenceChanges)
	expectLogged(s.AttachUnlessHeld(ctx, store.AttachRequest{Account: "a", Instance: "i"}))
	expectLogged(nil, s.ReleaseFences(ctx, "i", []string{"a"}))
	expectLogged(nil, s.PauseCaching(ctx, "a"))

	follow(store.SessionChanges)
	expectLogged(nil, s.PutAgents(ctx, []store.Agent{{SessionID: "a", BridgeName: "b", Accounts: []string{"x", "y"}}}))
	expectLogged(nil, s.DeleteSessionAccounts(ctx, "a", []string{"x"}))
	expectLogged(nil, s.RegisterBridge(ctx, store.Bridge{Name: "b"}))
	must.NoError(r.t, s.ReplaceAgents(ctx, []string{"a"}, nil))
	r.expect("ended:a")

	follow(store.AccountChanges)
	expectLogged(s.PutAccount(ctx, "a", "{}", "agent", store.AccountPreconditions{}))
	expectLogged(s.PutClusterInfo(ctx, "a", "{}", 0))
	expectLogged(s.UpdateDeclaration(ctx, "a", func(store.Account) (string, error) { return "{}", nil }))
	must.NoError(r.t, s.BeginReturn(ctx, "a", store.CauseRemoval))
	returns, err := s.Returns(ctx)
	must.NoError(r.t, err)
	expectLogged(s.AdvanceReturn(ctx, returns["a"], store.PhaseSweeping))
	expectLogged(s.MarkAccountRemoving(ctx, "a"))
	expectLogged(nil, s.DeleteAccount(ctx, "a"))
}

func testSessionEndRevision(r *logReader) {
	s, ctx := r.store, r.t.Context()
	account, err := s.PutAccount(ctx, "a", "{}", "agent", store.AccountPreconditions{})
	must.NoError(r.t, err)
	must.NoError(r.t, s.RegisterBridge(ctx, store.Bridge{Name: "b"}))
	endSession := func() store.AccountHeader {
		must.NoError(r.t, s.PutAgents(ctx, []store.Agent{{SessionID: "s", BridgeName: "b", Accounts: []string{"a"}}}))
		must.NoError(r.t, s.ReplaceAgents(ctx, []string{"s"}, nil))
		headers, err := s.ChangedAccounts(ctx, store.Changes{Keys: []string{"a"}})
		must.NoError(r.t, err)
		return headers[0]
	}

	if got := endSession(); got.Revision != account.Revision || got.LastSeenAt == 0 {
		r.t.Errorf("got %+v, want a last-seen time and revision %d", got, account.Revision)
	}
}

// loadTableDefinitions opens every table. MySQL 8 counts the rows of its data dictionary as scanned when a table is
// first used.
func loadTableDefinitions(t *testing.T, d *storetest.DB) {
	t.Helper()
	if d.IsPostgres {
		return
	}
	for _, table := range d.QueryStrings(t, "SHOW TABLES") {
		d.Exec(t, "SELECT 1 FROM "+table+" LIMIT 0")
	}
}

func TestReconnect_ScansNoTable(t *testing.T) {
	t.Parallel()
	const fleetSize, maxRows = 2000, 50
	d := storetest.Migrated(t)
	s, ctx := d.Open(t), t.Context()
	must.NoError(t, s.RegisterBridge(ctx, store.Bridge{Name: "b"}))
	var agents []store.Agent
	for i := range fleetSize {
		id := fmt.Sprint(i)
		agents = append(agents, store.Agent{SessionID: id, BridgeName: "b", Accounts: []string{id}})
	}
	must.NoError(t, s.PutAgents(ctx, agents))
	d.Exec(t, `INSERT INTO fairlead_account SELECT account, account, '{}', '{}', '', 0, FALSE, 1 FROM fairlead_session`)
	d.Exec(t, `INSERT INTO fairlead_fence (account, epoch, holder) SELECT account, 1, 'i' FROM fairlead_session`)
	d.Exec(t, `INSERT INTO fairlead_continuity SELECT account, 1, 0 FROM fairlead_session`)
	d.Exec(t, `INSERT INTO fairlead_change (nonce, created, changed) SELECT 1, 1, '{}' FROM fairlead_session`)
	d.Exec(t, d.Pick("ANALYZE TABLE fairlead_account, fairlead_agent, fairlead_session, fairlead_change", "ANALYZE"))
	loadTableDefinitions(t, d)
	d.SQL.SetMaxIdleConns(0) // PostgreSQL publishes the counters of a session when it ends.
	must.Eventually(t, time.Minute, "the setup is counted", func() bool {
		scanned, err := s.RowsScanned(ctx)
		must.NoError(t, err)
		return !d.IsPostgres || scanned >= 4*fleetSize
	})
	before, err := s.RowsScanned(ctx)
	must.NoError(t, err)

	check := func(_ any, err error) { must.NoError(t, err) }
	changes := store.Changes{Keys: []string{"7"}}
	check(s.AttachUnlessHeld(ctx, store.AttachRequest{Account: "7", Instance: "i", ResumeEpoch: 1}))
	must.NoError(t, s.ReplaceAgents(ctx, changes.Keys, agents[7:8]))
	must.NoError(t, s.ApplyChanges(ctx, &store.ChangeCursor{}, func(store.Changes) error { return nil }))
	check(s.ChangedAgents(ctx, changes))
	check(s.ChangedFences(ctx, changes))
	check(s.ChangedAccounts(ctx, changes))
	after, err := s.RowsScanned(ctx)
	must.NoError(t, err)
	if after-before > maxRows {
		t.Errorf("scanned %d rows, want at most %d", after-before, maxRows)
	}
}
