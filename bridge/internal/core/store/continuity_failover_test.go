package store_test

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv/testdb"
)

// decide creates a join token, and returns its ID.
func decide(t *testing.T, s *store.Store) string {
	t.Helper()
	id := rand.Text()[:12]
	must.NoError(t, s.PutToken(t.Context(), store.Token{ID: id, Hash: sha256.Sum256([]byte(id)), MaxUses: 1}, 0))
	return id
}

// failoverFixture has two bridges. It simulates a replica with a copy of fairlead_continuity.
type failoverFixture struct {
	t    *testing.T
	db   *storetest.DB
	a, b *store.Store
}

func (f failoverFixture) stopReplication() {
	f.db.Exec(f.t, "DROP TABLE IF EXISTS replica")
	f.db.Exec(f.t, "CREATE TABLE replica AS SELECT * FROM fairlead_continuity")
}

func (f failoverFixture) promote() {
	f.db.Exec(f.t, "DELETE FROM fairlead_continuity")
	f.db.Exec(f.t, "INSERT INTO fairlead_continuity SELECT * FROM replica")
}

func (f failoverFixture) advanceBoth() {
	advanceMark(f.t, f.a)
	advanceMark(f.t, f.b)
}

// failOver loses a mark of each bridge, and lets both check their decisions.
func (f failoverFixture) failOver() {
	f.advanceBoth()
	f.promote()
	f.advanceBoth()
}

func (f failoverFixture) expectOnlyFailovers(want int) {
	f.t.Helper()
	expectRestores(f.t, f.db, f.a, 0)
	if got := f.db.CountRows(f.t, "fairlead_audit", "action = 'database.failover'"); got != want {
		f.t.Fatalf("got %d failovers, want %d", got, want)
	}
}

func TestFailover(t *testing.T) {
	server := storetest.Start(t)
	for name, test := range map[string]func(*testing.T, failoverFixture){
		"lost heartbeats start only repairs":         testLostHeartbeats,
		"routine writes are no decisions":            testLostRoutineWrites,
		"decisions before and after are not lost":    testKeptDecisions,
		"an agent returns before its bridge":         testAgentBeforeConfirmation,
		"the second bridge has lost a decision":      testDecisionOfSecondBridge,
		"a decision is lost without a mark":          testDecisionWithoutMark,
		"a bridge fails together with the database":  testBridgeNeverConfirms,
		"a bridge ran only during the lost period":   testDecisionOfUnknownBridge,
		"a long loss is a restore":                   testLongLoss,
		"the record of a restore is lost":            testLostRestoreRecord,
		"a revocation works without the marks":       testDecisionWithoutTable,
		"old decisions are pruned without detection": testPrunedDecisions,
	} {
		t.Run(name, func(t *testing.T) {
			d := server.NewDatabase(t)
			f := failoverFixture{t: t, db: d, a: d.Open(t), b: d.Open(t)}
			f.advanceBoth()
			f.stopReplication()
			test(t, f)
		})
	}
}

func testLostHeartbeats(t *testing.T, f failoverFixture) {
	epoch, _, err := f.a.Attach(t.Context(), "prod", "agent", 0)
	must.NoError(t, err)
	cursor := &store.ChangeCursor{Kind: store.TokenChanges, Digest: f.a.TokensDigest}
	reloadsAll := func() (all bool) {
		must.NoError(t, f.a.ApplyChanges(t.Context(), cursor, func(c store.Changes) error {
			all = c.All
			return nil
		}))
		return all
	}
	reloadsAll()

	for count := 1; count <= 2; count++ {
		f.stopReplication()
		agent := advanceMark(t, f.b)
		f.failOver()
		f.a.ReturnMark(agent)
		f.expectOnlyFailovers(count)
		if !reloadsAll() {
			t.Error("the reader of the change log keeps its state")
		}

		got, err := f.a.AttachUnlessHeld(t.Context(),
			store.AttachRequest{Account: "prod", Instance: "agent", ResumeEpoch: epoch})
		if err != nil || !got.NeedsRepair || got.LastRestore != advanceMark(t, f.b).LastLoss {
			t.Fatalf("got %+v, %v, want a repair", got, err)
		}
		epoch = got.Epoch
		fence := store.Fence{Account: "prod", HolderInstance: "agent", Epoch: epoch}
		must.NoError(t, f.a.CompleteRepair(t.Context(), fence, got.LastRestore))
	}
}

func testLostRoutineWrites(t *testing.T, f failoverFixture) {
	ctx := t.Context()
	check := func(_ any, err error) { must.NoError(t, err) }
	rollout := store.Rollout{ID: "1", Plan: "{}", EncryptedCommand: []byte("c"), EncryptedDetail: []byte("d")}
	must.NoError(t, f.a.CreateRollout(ctx, rollout))
	token := decide(t, f.a)
	check(f.a.RedeemToken(ctx, token, [32]byte{1}, "agent"))

	f.stopReplication()
	rollout.IsProgressOnly = true
	check(f.a.SaveRollout(ctx, rollout))
	check(f.a.HeartbeatRollout(ctx, rollout.ID, rollout.Owner))
	check(f.a.RedeemToken(ctx, token, [32]byte{1}, "renewing"))
	check(f.a.RedeemToken(ctx, token, [32]byte{2}, "rejected"))
	check(f.a.RevokeToken(ctx, "unknown"))
	must.NoError(t, f.a.UpdateGroupState(ctx, "g", nil, func(*store.GroupDelivery) error { return nil }))
	f.failOver()
	f.expectOnlyFailovers(1)
}

func testKeptDecisions(t *testing.T, f failoverFixture) {
	decide(t, f.a)
	f.stopReplication()
	f.advanceBoth()
	f.promote()
	decide(t, f.a)
	f.advanceBoth()
	f.expectOnlyFailovers(1)
}

func testAgentBeforeConfirmation(t *testing.T, f failoverFixture) {
	agent := advanceMark(t, f.b)
	f.promote()
	f.a.ReturnMark(agent)
	f.advanceBoth()
	f.advanceBoth()
	f.expectOnlyFailovers(1)
}

func testDecisionOfSecondBridge(t *testing.T, f failoverFixture) {
	advanceMark(t, f.a)
	decide(t, f.b)
	advanceMark(t, f.b)
	f.promote()
	f.advanceBoth()
	expectRestores(t, f.db, f.a, 1)
}

func testDecisionWithoutMark(t *testing.T, f failoverFixture) {
	decide(t, f.a)
	f.promote()
	decide(t, f.a) // A later decision must not hide the loss.
	expectRestores(t, f.db, f.a, 1)
}

func testBridgeNeverConfirms(t *testing.T, f failoverFixture) {
	f.advanceBoth()
	f.promote()
	advanceMark(t, f.a)

	replacement := f.db.Open(t)
	advanceMark(t, replacement)
	if _, err := replacement.LastRestore(t.Context()); !errors.Is(err, store.ErrFailoverUnconfirmed) {
		t.Fatalf("got %v, want an unconfirmed failover", err)
	}

	replacement.ExpireConfirmation()
	advanceMark(t, replacement)
	expectRestores(t, f.db, f.a, 1)
	expectRestores(t, f.db, f.b, 1)
}

func testDecisionOfUnknownBridge(t *testing.T, f failoverFixture) {
	unknown := f.db.Open(t)
	advanceMark(t, unknown)
	decide(t, unknown)
	f.failOver()
	expectRestores(t, f.db, f.a, 1)
}

func testLongLoss(t *testing.T, f failoverFixture) {
	f.db.Exec(t, "UPDATE replica SET mark = mark - 360000")
	f.failOver()
	expectRestores(t, f.db, f.a, 1)
}

func testLostRestoreRecord(t *testing.T, f failoverFixture) {
	f.a.ReturnMark(store.Mark{Counter: "LOST", Value: time.Now().Add(-time.Hour).UnixMilli()})
	f.failOver()
	expectRestores(t, f.db, f.a, 2)
}

func testDecisionWithoutTable(t *testing.T, f failoverFixture) {
	token := decide(t, f.a)
	f.db.Exec(t, "DROP TABLE fairlead_continuity")
	_, err := f.a.RevokeToken(t.Context(), token)
	if err != nil || f.db.CountRows(t, "fairlead_token", "revoked > 0") != 1 {
		t.Errorf("the token is not revoked: %v", err)
	}
}

func testPrunedDecisions(t *testing.T, f failoverFixture) {
	f.db.Exec(t, "INSERT INTO fairlead_continuity VALUES ('decision-0000000000001-A', 1, 0)")
	decide(t, f.a)
	f.advanceBoth()
	if got := f.db.CountRows(t, "fairlead_continuity", "id LIKE 'decision-%'"); got != 1 {
		t.Errorf("got %d decisions, want only the new one", got)
	}
	f.expectOnlyFailovers(0)
}

func TestFailover_IgnoresReadsFromLaggingReplica(t *testing.T) {
	pair := testdb.StartReplicated(t, testdb.DefaultKind())
	primary := &storetest.DB{DSN: pair.PrimaryDSN}
	s := primary.Open(t)
	other := primary.Open(t)
	advanceMark(t, s)
	pair.StopReplication(t)
	replica, err := store.Open(store.Options{DSN: pair.ReplicaDSN})
	must.NoError(t, err)
	defer replica.Close()
	s.SendReadsTo(replica)

	advanceMark(t, s)
	decide(t, s)
	s.ReturnMark(advanceMark(t, other))
	for _, bridge := range []*store.Store{s, s, other} {
		if at, err := bridge.LastLoss(t.Context()); at != 0 || err != nil {
			t.Fatalf("got a loss at %d, %v", at, err)
		}
	}
}
