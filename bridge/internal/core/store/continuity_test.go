package store_test

import (
	"context"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/backup"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// In these tests, each Store is a bridge process, and a variable that holds a mark is an agent.
func TestLastRestore(t *testing.T) {
	server := storetest.Start(t)
	for name, test := range map[string]func(*testing.T, *storetest.DB){
		"running bridges record each restore once":             testRestoreUnderRunningBridges,
		"an agent reveals a restore, however late it connects": testRestoreUnderStoppedBridges,
		"a rollout right after the backup reveals the restore": testRestoreRightAfterRollout,
		"a backup from before the migration is detected":       testRestoreOfOlderSchema,
		"restarts and pruning are not restores":                testRestartIsNotRestore,
		"an attach resumes only after the repair":              testAttachAfterRestore,
		"a mark outlives a failed check":                       testFailedMarkCheck,
	} {
		t.Run(name, func(t *testing.T) { test(t, server.NewDatabase(t)) })
	}
}

func advanceMark(t *testing.T, s *store.Store) store.Mark {
	t.Helper()
	must.NoError(t, s.AdvanceMark(t.Context(), "bridge"))
	mark, ok := s.CurrentMark()
	if !ok {
		t.Fatal("the bridge has no mark")
	}
	return mark
}

// expectRestores checks the number of restores in the audit log, and returns the time of the last one.
func expectRestores(t *testing.T, d *storetest.DB, s *store.Store, want int) int64 {
	t.Helper()
	at, err := s.LastRestore(t.Context())
	must.NoError(t, err)
	if got := d.CountRows(t, "fairlead_audit", "action = 'database.restored'"); got != want || (at > 0) != (want > 0) {
		t.Fatalf("got %d audit entries and the time %d, want %d restores", got, at, want)
	}
	return at
}

func testRestoreUnderRunningBridges(t *testing.T, d *storetest.DB) {
	bridges := []*store.Store{d.Open(t), d.Open(t), d.Open(t)}
	advanceAll := func() {
		var wg sync.WaitGroup
		for _, s := range bridges {
			wg.Go(func() {
				if err := s.AdvanceMark(t.Context(), "bridge"); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
	}
	advanceAll()
	restoreFirst := backup.Take(t, d.DSN)
	var previous int64
	detect := func(restore func(), wantEntries int) {
		t.Helper()
		decide(t, bridges[0])
		advanceAll()
		restore()
		advanceAll()
		advanceAll()
		at := expectRestores(t, d, bridges[0], wantEntries)
		if at <= previous {
			t.Fatalf("the time of the last restore went from %d to %d", previous, at)
		}
		previous = at
	}
	detect(restoreFirst, 1)
	detect(backup.Take(t, d.DSN), 2)
	detect(restoreFirst, 1) // This backup has neither of the earlier restores.
}

func testRestoreUnderStoppedBridges(t *testing.T, d *storetest.DB) {
	stopped := d.Open(t)
	offlineAgent := advanceMark(t, stopped)
	restore := backup.Take(t, d.DSN)
	agents := []store.Mark{advanceMark(t, stopped), advanceMark(t, d.Open(t))}
	restore()

	s, other := d.Open(t), d.Open(t)
	for range 5 {
		advanceMark(t, s) // New writes must not hide the restore.
	}
	s.ReturnMark(offlineAgent)
	expectRestores(t, d, s, 0)

	s.ReturnMark(agents[0])
	s.ReturnMark(offlineAgent)
	must.NoError(t, s.PutAgents(t.Context(), []store.Agent{{SessionID: "1"}}))
	at := expectRestores(t, d, other, 1)
	for _, mark := range agents {
		other.ReturnMark(mark)
	}
	if again := expectRestores(t, d, other, 1); again != at {
		t.Errorf("replayed marks moved the restore from %d to %d", at, again)
	}
}

func testRestoreRightAfterRollout(t *testing.T, d *storetest.DB) {
	s := d.Open(t)
	advanceMark(t, s)
	restore := backup.Take(t, d.DSN)
	must.NoError(t, s.CreateRollout(t.Context(), store.Rollout{ID: "1", Group: "g", Plan: "{}",
		EncryptedCommand: []byte("c"), EncryptedDetail: []byte("d")}))
	restore()
	expectRestores(t, d, s, 1)
}

func testAttachAfterRestore(t *testing.T, d *storetest.DB) {
	s := d.Open(t)
	attach := func(account string, resumeEpoch uint64, needsRepair, resumes bool) {
		t.Helper()
		got, err := s.AttachUnlessHeld(t.Context(),
			store.AttachRequest{Account: account, Instance: "i", ResumeEpoch: resumeEpoch})
		if err != nil || got.NeedsRepair != needsRepair || got.Resumed != resumes {
			t.Fatalf("account %s: got %+v, %v", account, got, err)
		}
	}
	attach("old", 0, false, false)
	s.ReturnMark(store.Mark{Counter: "lost", Value: advanceMark(t, s).Value})
	restore := expectRestores(t, d, s, 1)
	complete := func(epoch uint64) {
		fence := store.Fence{Account: "old", HolderInstance: "i", Epoch: epoch}
		must.NoError(t, s.CompleteRepair(t.Context(), fence, restore))
	}
	attach("new", 0, false, false)
	attach("newer-than-backup", 1, true, false)
	attach("old", 1, true, false)
	complete(1) // That epoch has ended.
	attach("old", 2, true, false)
	complete(3)
	attach("old", 3, false, true)
}

func testRestoreOfOlderSchema(t *testing.T, d *storetest.DB) {
	agent := advanceMark(t, d.Open(t))
	// Such a dump replaces the list of migrations and the fences, but leaves the table of marks in place.
	d.Exec(t, "ALTER TABLE fairlead_fence DROP COLUMN tracked_epoch")
	d.Exec(t, "DELETE FROM fairlead_schema WHERE version_id >= 44")
	d.Exec(t, "ALTER TABLE fairlead_fence DROP COLUMN repaired")
	d.Exec(t, "ALTER TABLE fairlead_bridge DROP COLUMN logged_heartbeat")
	d.Exec(t, "ALTER TABLE fairlead_bridge DROP COLUMN capacity")
	d.Exec(t, d.Pick("DROP INDEX session_idx ON fairlead_session", "DROP INDEX fairlead_session_session_idx"))
	d.Exec(t, d.Pick("DROP INDEX rejected_idx ON fairlead_token", "DROP INDEX fairlead_token_rejected_idx"))
	d.Exec(t, "ALTER TABLE fairlead_refused DROP COLUMN load_failure")
	d.Exec(t, "ALTER TABLE fairlead_operation DROP COLUMN objects")
	d.Exec(t, "ALTER TABLE fairlead_group_change DROP COLUMN target_key")
	d.Exec(t, "ALTER TABLE fairlead_claim DROP COLUMN handover")
	d.Exec(t, "ALTER TABLE fairlead_group_change DROP COLUMN superseded_by")
	d.Exec(t, `ALTER TABLE fairlead_refused DROP COLUMN verdict, DROP COLUMN blockers, DROP COLUMN plan_blockers,
 DROP COLUMN instance`)
	s := d.Open(t)
	s.ReturnMark(agent)
	expectRestores(t, d, s, 1)
}

func testRestartIsNotRestore(t *testing.T, d *storetest.DB) {
	first := d.Open(t)
	agents := []store.Mark{advanceMark(t, first), advanceMark(t, first), {Counter: "old", Value: 1}}
	d.Exec(t, "INSERT INTO fairlead_continuity VALUES ('old', 1, 0)")
	must.NoError(t, first.UnregisterBridge(t.Context(), "bridge"))
	s := d.Open(t)
	advanceMark(t, s)
	if d.CountRows(t, "fairlead_continuity", "id = 'old'") != 0 {
		t.Error("the old counter was not pruned")
	}
	for _, mark := range agents {
		s.ReturnMark(mark)
		expectRestores(t, d, s, 0)
	}
}

func testFailedMarkCheck(t *testing.T, d *storetest.DB) {
	stopped := d.Open(t)
	restore := backup.Take(t, d.DSN)
	agent := advanceMark(t, stopped)
	restore()
	s := d.Open(t)
	advanceMark(t, s)
	s.ReturnMark(agent)
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := s.LastRestore(canceled); err == nil {
		t.Error("LastRestore succeeded without a check")
	}
	if _, ok := s.CurrentMark(); ok {
		t.Error("the agent would replace its unchecked mark")
	}
	expectRestores(t, d, s, 1)
}
