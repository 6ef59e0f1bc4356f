package store_test

import (
	"crypto/rand"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// copyFixture has a database with a running bridge, and a copy of that database with its own bridge.
type copyFixture struct {
	t                          *testing.T
	original, copied           *storetest.DB
	originalBridge, copyBridge *store.Store
}

func newCopyFixture(t *testing.T, server *storetest.Server) copyFixture {
	f := copyFixture{t: t, original: server.NewMigratedDatabase(t), copied: server.NewMigratedDatabase(t)}
	f.originalBridge = f.original.Open(t)
	mark := f.laterMark(f.originalBridge)
	f.copied.Exec(t, "INSERT INTO fairlead_continuity VALUES (?, ?, 0)", mark.Counter, mark.Value)
	f.copyBridge = f.copied.Open(t)
	f.laterMark(f.copyBridge)
	return f
}

// laterMark commits a mark, and returns once the clock has passed it.
func (f copyFixture) laterMark(s *store.Store) store.Mark {
	mark := advanceMark(f.t, s)
	time.Sleep(time.Until(time.UnixMilli(mark.Value + 1)))
	return mark
}

func (f copyFixture) expectNoLoss(s *store.Store) {
	f.t.Helper()
	expectRestores(f.t, f.original, s, 0)
	if at, err := s.LastLoss(f.t.Context()); at != 0 || err != nil {
		f.t.Errorf("got a loss at %d, %v", at, err)
	}
	if _, ok := s.CurrentMark(); !ok {
		f.t.Error("the agent gets no new mark")
	}
}

func TestReturnedMark_FromCopyOfDatabase(t *testing.T) {
	t.Parallel()
	server := storetest.Start(t)
	for name, test := range map[string]func(copyFixture){
		"the original has no restore":              testReturnFromCopy,
		"nor after its bridge has restarted":       testReturnFromCopyAfterRestart,
		"nor after the copy has recorded one":      testReturnFromRestoredCopy,
		"nor after a failover of the original":     testReturnFromCopyAfterFailover,
		"nor if the copy runs an older release":    testReturnFromOlderRelease,
		"the copy has lost the original's writes":  testMoveToCopy,
		"so has a copy whose bridge started later": testMoveToOlderCopy,
		"so has an original whose bridges stopped": testReturnToStoppedOriginal,
	} {
		t.Run(name, func(t *testing.T) { test(newCopyFixture(t, server)) })
	}
}

func testReturnFromCopy(f copyFixture) {
	f.originalBridge.ReturnMark(f.laterMark(f.copyBridge))
	f.expectNoLoss(f.originalBridge)
}

func testReturnFromOlderRelease(f copyFixture) {
	f.originalBridge.ReturnMark(store.Mark{Counter: rand.Text(), Value: time.Now().UnixMilli()})
	f.expectNoLoss(f.originalBridge)
}

func testReturnFromCopyAfterRestart(f copyFixture) {
	agent := f.laterMark(f.copyBridge)
	f.laterMark(f.originalBridge)
	restarted := f.original.Open(f.t)
	f.laterMark(restarted)
	restarted.ReturnMark(agent)
	f.expectNoLoss(restarted)
}

func testReturnFromCopyAfterFailover(f copyFixture) {
	lost := f.laterMark(f.originalBridge)
	f.original.Exec(f.t, "UPDATE fairlead_continuity SET mark = mark - 1 WHERE id = ?", lost.Counter)
	f.laterMark(f.originalBridge)
	f.laterMark(f.originalBridge)
	if n := f.original.CountRows(f.t, "fairlead_audit", "action = 'database.failover'"); n != 1 {
		f.t.Fatalf("got %d failovers, want 1", n)
	}

	f.originalBridge.ReturnMark(f.laterMark(f.copyBridge))
	f.laterMark(f.originalBridge)
	f.originalBridge.ExpireConfirmation()
	f.laterMark(f.originalBridge)
	expectRestores(f.t, f.original, f.originalBridge, 0)
}

func testReturnFromRestoredCopy(f copyFixture) {
	moveToCopy(f)
	testReturnFromCopy(f)
}

// moveToCopy returns a mark of the original to the copy, whose bridge waits in vain for a confirmation.
func moveToCopy(f copyFixture) {
	f.copyBridge.ReturnMark(f.laterMark(f.originalBridge))
	f.laterMark(f.copyBridge)
	f.copyBridge.ExpireConfirmation()
	f.laterMark(f.copyBridge)
}

func testMoveToCopy(f copyFixture) {
	moveToCopy(f)
	expectRestores(f.t, f.copied, f.copyBridge, 1)
}

// The original's bridge has restarted since the copy was made, so the copy lacks its counter.
func testMoveToOlderCopy(f copyFixture) {
	restarted := f.original.Open(f.t)
	f.laterMark(restarted)
	next := f.copied.Open(f.t)
	f.laterMark(next)
	next.ReturnMark(f.laterMark(restarted))
	expectRestores(f.t, f.copied, next, 1)
}

func testReturnToStoppedOriginal(f copyFixture) {
	f.laterMark(f.originalBridge)
	agent := f.laterMark(f.copyBridge)
	restarted := f.original.Open(f.t)
	f.laterMark(restarted)
	restarted.ReturnMark(agent)
	expectRestores(f.t, f.original, restarted, 1)
}

func TestAttach_RepairsOnlyAccountThatWasCachedElsewhere(t *testing.T) {
	t.Parallel()
	s, ctx := storetest.Migrated(t).Open(t), t.Context()
	attach := func(account string, resumeEpoch uint64) store.AttachResult {
		result, err := s.AttachUnlessHeld(ctx,
			store.AttachRequest{Account: account, Instance: "agent", ResumeEpoch: resumeEpoch})
		must.NoError(t, err)
		return result
	}
	attach("stayed", 0)
	attach("left", 0)

	if got := attach("stayed", 1); got.NeedsRepair || !got.Resumed {
		t.Errorf("got %+v for the account that stayed, want a resume", got)
	}
	left := attach("left", 2)
	lostAt, err := s.AccountsWithLostRows(ctx)
	must.NoError(t, err)
	if _, isPending := lostAt["left"]; !left.NeedsRepair || !isPending || len(lostAt) != 1 {
		t.Fatalf("got %+v and the pending accounts %v, want a repair of one account", left, lostAt)
	}

	fence := store.Fence{Account: "left", HolderInstance: "agent", Epoch: left.Epoch}
	must.NoError(t, s.CompleteRepair(ctx, fence, left.LastRestore))
	if got := attach("left", left.Epoch); got.NeedsRepair || !got.Resumed {
		t.Errorf("got %+v after the repair, want a resume", got)
	}
}
