package store_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// testAttachUnlessHeld attaches an account that other instances hold or have held.
func testAttachUnlessHeld(t *testing.T, d *storetest.DB) {
	invariant.Fencing(t)
	s, ctx := d.Open(t), t.Context()
	for _, name := range []string{"one", "two"} {
		if err := s.RegisterBridge(ctx, store.Bridge{Name: name, Version: "1"}); err != nil {
			t.Fatal(err)
		}
	}
	serve := func(bridge, session, instance string) {
		if err := s.PutAgents(ctx,
			[]store.Agent{{SessionID: session, BridgeName: bridge, Name: instance, InstanceID: instance,
				Accounts: []string{"a"}}}); err != nil {
			t.Fatal(err)
		}
	}
	checkAttach := func(name string, req store.AttachRequest, want store.AttachResult) {
		t.Helper()
		req.Account = "a"
		got, err := s.AttachUnlessHeld(ctx, req)
		if err != nil || got != want {
			t.Errorf("%s: %+v, %v; want %+v", name, got, err, want)
		}
	}
	checkAttach("no holder", store.AttachRequest{Instance: "x", Bridge: "one"}, store.AttachResult{Epoch: 1})
	checkAttach("holder without a session", store.AttachRequest{Instance: "y", Bridge: "two"},
		store.AttachResult{Epoch: 2})
	serve("two", "s", "y")
	checkAttach("connected holder", store.AttachRequest{Instance: "x", Bridge: "one"},
		store.AttachResult{HolderBridge: "two"})
	checkAttach("connected holder at the same bridge", store.AttachRequest{Instance: "x", Bridge: "two"},
		store.AttachResult{Epoch: 3})
	checkAttach("own session at another bridge", store.AttachRequest{Instance: "y", Bridge: "one"},
		store.AttachResult{Epoch: 4})
	checkAttach("reattach with the current epoch", store.AttachRequest{Instance: "y", Bridge: "one", ResumeEpoch: 4,
		IsReattach: true}, store.AttachResult{Epoch: 5, Resumed: true})
	checkAttach("reattach with an old epoch", store.AttachRequest{Instance: "y", Bridge: "one", ResumeEpoch: 4,
		IsReattach: true},
		store.AttachResult{HolderBridge: "two"})
	checkAttach("takeover with an old epoch", store.AttachRequest{Instance: "x", Bridge: "one", TakeoverEpoch: 4},
		store.AttachResult{HolderBridge: "two"})
	checkAttach("takeover with the current epoch", store.AttachRequest{Instance: "x", Bridge: "one", TakeoverEpoch: 5},
		store.AttachResult{Epoch: 6})
	checkAttach("reverse takeover", store.AttachRequest{Instance: "y", Bridge: "two", TakeoverEpoch: 5},
		store.AttachResult{Epoch: 7})

	// Age the heartbeat of the holder's bridge beyond the timeout.
	d.Exec(t, "UPDATE fairlead_bridge SET heartbeat = heartbeat - ? WHERE name = 'two'",
		(store.BridgeHeartbeatTimeout + time.Second).Milliseconds())
	checkAttach("holder at a dead bridge", store.AttachRequest{Instance: "x", Bridge: "one"},
		store.AttachResult{Epoch: 8})

	serve("one", "t", "x")
	if err := s.ReleaseFences(ctx, "nobody", []string{"a"}); err != nil {
		t.Fatal(err)
	}
	checkAttach("release by another instance", store.AttachRequest{Instance: "y", Bridge: "two"},
		store.AttachResult{HolderBridge: "one"})
	if err := s.ReleaseFences(ctx, "x", []string{"b", "a"}); err != nil {
		t.Fatal(err)
	}
	checkAttach("release by the holder", store.AttachRequest{Instance: "y", Bridge: "two"},
		store.AttachResult{Epoch: 9})
}

func testSuspendedAccount(t *testing.T, d *storetest.DB) {
	invariant.Fencing(t)
	s, ctx := d.Open(t), t.Context()
	for account, c := range map[string]struct {
		suspend               func(context.Context, string) error
		attachErr, declareErr error
	}{
		"paused":   {s.PauseCaching, store.ErrCachingPaused, nil},
		"released": {s.MarkReturned, store.ErrAccountReturned, store.ErrAccountReturned},
	} {
		epoch, _, err := s.Attach(ctx, account, "i", 0)
		must.NoError(t, errors.Join(err, c.suspend(ctx, account)))
		for _, resumeEpoch := range []uint64{0, epoch} {
			if _, _, err := s.Attach(ctx, account, "i", resumeEpoch); !errors.Is(err, c.attachErr) {
				t.Errorf("%s: the attach from epoch %d got %v, want %v", account, resumeEpoch, err, c.attachErr)
			}
		}
		_, err = s.PutAccount(ctx, account, "{}", "agent", store.AccountPreconditions{})
		if !errors.Is(err, c.declareErr) {
			t.Errorf("%s: the declaration got %v, want %v", account, err, c.declareErr)
		}
	}
}

func testAccountPreconditions(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	_, err := s.PutAccount(ctx, "a", "{}", "owner", store.AccountPreconditions{})
	must.NoError(t, err)
	for want, checks := range map[error]store.AccountPreconditions{
		store.ErrAccountChanged:                {IsExpected: func(store.Account) bool { return false }},
		store.AdmissionError{Reason: "denied"}: {Admission: func(string, bool) string { return "denied" }},
	} {
		_, err := s.PutAccount(ctx, "a", "{}", "other", checks)
		if !errors.Is(err, want) || d.CountRows(t, "fairlead_account", "agent = 'owner'") != 1 {
			t.Errorf("got %v, want %v and an unchanged row", err, want)
		}
	}
}

// testFencedMaintenance checks that only the current holder at the current epoch has an effect.
func testFencedMaintenance(t *testing.T, d *storetest.DB) {
	invariant.Fencing(t)
	s, ctx := d.Open(t), t.Context()
	epoch, _, err := s.Attach(ctx, "a", "i", 0)
	must.NoError(t, errors.Join(err, s.EnsureTables(ctx, "cats_v1_pod")))
	current := store.Fence{Account: "a", HolderInstance: "i", Epoch: epoch}
	const state = `SELECT CONCAT_WS(' ', repaired, (SELECT COUNT(*) FROM fairlead_cache_revision)) FROM fairlead_fence`
	for i, call := range []func(store.Fence) error{
		func(f store.Fence) error { return s.IndexRows(ctx, f, 1, "cats_v1_pod", []store.Row{{ID: "p"}}) },
		func(f store.Fence) error { return s.DeleteRevisions(ctx, f) },
		func(f store.Fence) error { _, err := s.MarkRowsLost(ctx, f); return err },
		func(f store.Fence) error { return s.CompleteRepair(ctx, f, 1) },
	} {
		for _, fence := range []store.Fence{
			{Account: "a", HolderInstance: "other", Epoch: epoch}, {Account: "a", HolderInstance: "i"}, current,
		} {
			before := d.QueryStrings(t, state)[0]
			must.NoError(t, call(fence))
			if hasEffect := d.QueryStrings(t, state)[0] != before; hasEffect != (fence == current) {
				t.Errorf("call %d with %+v: has an effect: %t", i, fence, hasEffect)
			}
		}
	}
}
