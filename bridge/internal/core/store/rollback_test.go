package store_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func previousState(id, account, writer, content string) store.PreviousState {
	return store.PreviousState{RolloutID: id, Group: "shops", Account: account, Writer: writer,
		Encrypted: []byte(content)}
}

func testPreviousStateWriters(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	must.NoError(t, s.CreateGroup(ctx, store.Group{Name: "shops", Definition: "1"}))
	after := previousState("1", "a", "", "after")
	after.Part = store.AfterChange
	for _, batch := range [][]store.PreviousState{
		{after, previousState("1", "a", "first", "stale"), previousState("1", "b", "first", "other")},
		{previousState("1", "a", "first", "before")},
		{previousState("1", "a", "second", "changed")},
	} {
		must.NoError(t, s.PutPreviousStates(ctx, batch))
	}
	list, err := s.PreviousStates(ctx, "1", "a")
	if err != nil || len(list) != 2 || string(list[0].Encrypted) != "before" || string(list[1].Encrypted) != "after" {
		t.Errorf("got %+v, %v", list, err)
	}
	must.NoError(t, s.DeleteGroup(ctx, "shops", "1"))
	if n := d.CountRows(t, "fairlead_group_previous", "TRUE"); n != 0 {
		t.Errorf("%d rows remain after their group was deleted", n)
	}
}

func testPreviousStatesReencrypted(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	states := []store.PreviousState{previousState("1", "", "", string(bytes.Repeat([]byte("x"), 100<<10)))}
	for i := range 510 {
		states = append(states, previousState(fmt.Sprint(i%2), fmt.Sprint("shop-", i), "", "old"))
	}
	must.NoError(t, s.PutPreviousStates(ctx, states))
	visits := 0
	must.NoError(t, s.ForEachEncryptedValue(ctx, func(name string, encrypted []byte) error {
		visits++
		_, err := s.ReplaceSecret(ctx, name, encrypted, []byte("new"))
		return err
	}))
	if n := d.CountRows(t, "fairlead_group_previous", "sealed = 'new'"); n != len(states) || visits != n {
		t.Errorf("visited %d and replaced %d of %d rows", visits, n, len(states))
	}
}

func testPreviousStatesBounded(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	for hours := range 5 {
		must.NoError(t, s.PutPreviousStates(ctx, []store.PreviousState{previousState(fmt.Sprint(hours), "", "", "x")}))
		d.Exec(t, `UPDATE fairlead_group_previous SET size = 100, created = created - ? WHERE id = ?`,
			hours*3600000, fmt.Sprint(hours))
	}
	for _, c := range []struct {
		maxBytes int64
		want     int
	}{{1000, 4}, {300, 3}, {0, 1}} {
		must.NoError(t, s.PrunePreviousStates(ctx, 30*time.Minute, 210*time.Minute, c.maxBytes))
		all := d.CountRows(t, "fairlead_group_previous", "TRUE")
		if newest := d.CountRows(t, "fairlead_group_previous", fmt.Sprintf("id < '%d'", c.want)); all != c.want ||
			newest != all {
			t.Errorf("a limit of %d bytes keeps %d rows, want the newest %d", c.maxBytes, all, c.want)
		}
	}
}

func testRollbacks(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	expect := func(name string, want int) func([]store.Rollout, error) {
		return func(list []store.Rollout, err error) {
			t.Helper()
			if err != nil || len(list) != want {
				t.Errorf("%s: got %+v, %v, want %d rows", name, list, err, want)
			}
		}
	}
	for _, state := range []string{"running", "stopped", "complete"} {
		header := previousState(state, "", "", "x")
		header.RollbackPending = true
		must.NoError(t, s.PutPreviousStates(ctx, []store.PreviousState{header}))
		must.NoError(t, s.CreateRollout(ctx, newRollout(state, "shops", state, 0)))
	}
	expect("pending", 1)(s.PendingRollbacks(ctx, time.Hour))
	expect("pending or successful", 2)(s.PendingRollbacks(ctx, -time.Second))
	must.NoError(t, s.ClearPendingRollback(ctx, "stopped"))
	expect("cleared", 0)(s.PendingRollbacks(ctx, time.Hour))

	rollback := newRollout("back", "shops", "stopped", 0)
	rollback.Verb = store.RollbackVerb
	must.NoError(t, s.CreateRollout(ctx, rollback))
	expect("recent", 3)(s.RecentRollouts(ctx, "shops", 10))
	expect("by ID", 2)(s.RolloutsByID(ctx, []string{"back", "stopped", "missing"}))
	expect("finished", 0)(s.AbandonedRollbacks(ctx, -time.Second))
	previousOwner := rollback.Owner
	for _, owner := range []string{"winner", "loser"} {
		rollback.Owner = owner
		if owned, err := s.ReopenRollback(ctx, rollback, previousOwner); err != nil || owned != (owner == "winner") {
			t.Errorf("%s: got %t, %v", owner, owned, err)
		}
	}
	expect("orphaned", 1)(s.AbandonedRollbacks(ctx, -time.Second))
	expect("alive", 0)(s.AbandonedRollbacks(ctx, time.Hour))
}
