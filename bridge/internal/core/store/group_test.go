package store_test

import (
	"errors"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/invariant"
)

func testCountFailingAccounts(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	var list []store.Operation
	for i, o := range []struct {
		account, outcome string
		age              time.Duration
		read             bool
	}{
		{account: "recovered", outcome: "failed", age: 2 * time.Second},
		{account: "recovered", outcome: "succeeded", age: time.Second},
		{account: "broken", outcome: "succeeded", age: 2 * time.Second},
		{account: "broken", outcome: "unknown", age: time.Second},
		{account: "busy", outcome: "running"},
		{account: "frozen", outcome: "refused"},
		{account: "read", outcome: "failed", read: true},
		{account: "long ago", outcome: "failed", age: time.Hour},
	} {
		list = append(list, store.Operation{ID: string(rune('a' + i)), Account: o.account, Outcome: o.outcome,
			Age: o.age, Mutation: !o.read})
	}
	if err := s.PutOperations(ctx, list); err != nil {
		t.Fatal(err)
	}
	if changed, failing, err := s.CountFailingAccounts(ctx, time.Minute); changed != 2 || failing != 1 || err != nil {
		t.Errorf("%d of %d, %v", failing, changed, err)
	}
	for range 2 {
		if err := s.ResetCircuitBreaker(ctx, "ada"); err != nil {
			t.Fatal(err)
		}
	}
	if changed, failing, err := s.CountFailingAccounts(ctx, time.Minute); changed != 0 || failing != 0 || err != nil {
		t.Errorf("after a reset: %d of %d, %v", failing, changed, err)
	}
}

func testRolloutOwnership(t *testing.T, d *storetest.DB) {
	invariant.Fencing(t)
	s, ctx := d.Open(t), t.Context()
	check := func(name string, got, want bool, err error) {
		t.Helper()
		if got != want || err != nil {
			t.Errorf("%s: %t, %v", name, got, err)
		}
	}
	c := store.Rollout{ID: "1", Group: "shops", Verb: "apply", Target: "n/ConfigMap größe", User: "ada",
		Bridge: "b", Owner: "first", State: "running", Plan: "{}", EncryptedCommand: []byte{1}}
	if err := s.CreateRollout(ctx, c); err != nil {
		t.Fatal(err)
	}
	c.StartedWaveCount, c.EncryptedOutput = 1, []byte{2}
	for range 2 { // an identical save must not look like lost ownership
		owned, err := s.SaveRollout(ctx, c)
		check("saved", owned, true, err)
		owned, err = s.HeartbeatRollout(ctx, "1", "first")
		check("heartbeat", owned, true, err)
	}
	late := c
	c.SaveSequence++
	for _, save := range []store.Rollout{c, late} {
		owned, err := s.SaveRollout(ctx, save)
		check("only the save with the higher sequence is stored", owned, save.SaveSequence == c.SaveSequence, err)
	}
	if abandoned, err := s.AbandonedRollouts(ctx, time.Hour); err != nil || len(abandoned) != 0 {
		t.Errorf("%+v, %v", abandoned, err)
	}
	owned, err := s.TakeOverRollout(ctx, "1", "first", "second", "c", "running")
	check("taken", owned, true, err)
	owned, err = s.TakeOverRollout(ctx, "1", "first", "third", "d", "running")
	check("second takeover", owned, false, err)
	owned, err = s.SaveRollout(ctx, c)
	check("saved by the previous owner", owned, false, err)
	if list, err := s.FindRollout(ctx, "1"); err != nil || len(list) != 1 || string(list[0].EncryptedOutput) != "\x02" {
		t.Errorf("%+v, %v", list, err)
	}
	for _, find := range []func() ([]store.Rollout, error){
		func() ([]store.Rollout, error) { return s.FindRollout(ctx, "1") },
		func() ([]store.Rollout, error) { return s.RecentRollouts(ctx, "shops", 1) },
		func() ([]store.Rollout, error) { return s.RunningRollouts(ctx, "shops") },
		func() ([]store.Rollout, error) { return s.AbandonedRollouts(ctx, -time.Second) },
	} {
		if list, err := find(); err != nil || len(list) != 1 || list[0].Owner != "second" || list[0].Bridge != "c" ||
			list[0].StartedWaveCount != 1 || list[0].Target != c.Target {
			t.Errorf("%+v, %v", list, err)
		}
	}
	if err := s.PruneRollouts(ctx, -time.Second, 10); err != nil {
		t.Fatal(err)
	}
	if n := d.CountRows(t, "fairlead_group_change", "TRUE") + d.CountRows(t, "fairlead_group_part", "TRUE"); n != 0 {
		t.Errorf("%d rows were not pruned", n)
	}
}

func testGroupObjects(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for i, o := range []store.GroupObject{{Object: "configmap/n/a"}, {Object: "deployment/n/b"},
		{Object: "deployment/n/b", Replicas: new(int32(5))}, {Object: "service/n/c", UntrackedChangeCount: 1}} {
		o.Group, o.EncryptedManifest, o.User, o.AppliedAt = "shops", []byte{byte(i)}, "ada", int64(i+1)
		must(storetest.PutGroupObject(ctx, s, o))
	}
	must(storetest.DeleteGroupObject(ctx, s, "shops", "configmap/n/a"))
	list, err := s.GroupObjects(ctx, "shops", 10)
	if err != nil || len(list) != 2 || list[0].Object != "deployment/n/b" || *list[0].Replicas != 5 ||
		list[0].UntrackedChangeCount != 0 || list[0].EncryptedManifest[0] != 2 || list[1].UntrackedChangeCount != 1 ||
		list[1].Replicas != nil {
		t.Errorf("%+v, %v", list, err)
	}
	if list, err := s.GroupObjects(ctx, "shops", 1); err != nil || len(list) != 1 || list[0].Object != "service/n/c" {
		t.Errorf("the last one: %+v, %v", list, err)
	}
	const secretName = store.GroupObjectSecretPrefix + "shops/service/n/c"
	all := map[string][]byte{}
	err = s.ForEachEncryptedValue(ctx, func(name string, content []byte) error {
		all[name] = content
		return nil
	})
	if err != nil || string(all[secretName]) != "\x03" {
		t.Errorf("%v, %v", all, err)
	}
	if replaced, err := s.ReplaceSecret(ctx, secretName, []byte{3}, []byte{9}); !replaced || err != nil {
		t.Errorf("the manifest was not replaced: %v", err)
	}
	must(s.PruneGroupObjects(ctx, -time.Second, 10))
	if n := d.CountRows(t, "fairlead_group_object", "TRUE"); n != 0 {
		t.Errorf("%d rows were not pruned", n)
	}
}

func testGroupWritesDetectConflicts(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	expect := func(name string, got, want error) {
		t.Helper()
		if !errors.Is(got, want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
	first, second := store.Group{Name: "shops", Definition: "1"}, store.Group{Name: "shops", Definition: "2"}
	expect("update a missing group", s.UpdateGroup(ctx, second, "1"), store.ErrGroupChanged)
	expect("create", s.CreateGroup(ctx, first), nil)
	expect("create again", s.CreateGroup(ctx, second), store.ErrGroupChanged)
	expect("update without a change", s.UpdateGroup(ctx, first, "1"), nil)
	expect("update", s.UpdateGroup(ctx, second, "1"), nil)
	expect("stale update", s.UpdateGroup(ctx, first, "1"), store.ErrGroupChanged)
	expect("stale delete", s.DeleteGroup(ctx, "shops", "1"), store.ErrGroupChanged)
	rollout := newRollout("r", "shops", "running", 0)
	expect("start a rollout", s.CreateRollout(ctx, rollout), nil)
	expect("delete during a rollout", s.DeleteGroup(ctx, "shops", "2"), store.ErrRolloutRunning)
	rollout.State = "stopped"
	_, err := s.SaveRollout(ctx, rollout)
	expect("stop the rollout", err, nil)
	undo := newRollout("u", "shops", "stopped", 0)
	undo.Verb, undo.Plan = store.RollbackVerb, `{"rollback":{"members":[{"name":"a","waiting":true}]}}`
	expect("record a rollback", s.CreateRollout(ctx, undo), nil)
	expect("delete while a rollback waits", s.DeleteGroup(ctx, "shops", "2"), store.ErrRollbackWaiting)
	undo.Plan = `{"rollback":{"members":[{"name":"a"}]}}`
	_, err = s.ReviseRollback(ctx, undo, undo.Owner)
	expect("abort the rollback", err, nil)
	expect("delete", s.DeleteGroup(ctx, "shops", "2"), nil)
}
