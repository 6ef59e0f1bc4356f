package store_test

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/bridge/internal/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/invariant"
)

// bids asks for an account that others hold or held.
func bids(t *testing.T, d *storetest.DB) {
	invariant.Fencing(t)
	s, ctx := d.Open(t), t.Context()
	for _, name := range []string{"one", "two"} {
		if err := s.RegisterBridge(ctx, store.Bridge{Name: name, Version: "1"}); err != nil {
			t.Fatal(err)
		}
	}
	serve := func(bridge, session, instance string) {
		if err := s.PutAgents(ctx,
			[]store.Agent{{Session: session, Bridge: bridge, Agent: instance, Instance: instance,
				Accounts: []string{"a"}}}); err != nil {
			t.Fatal(err)
		}
	}
	bid := func(what string, b store.AttachRequest, want store.AttachResult) {
		t.Helper()
		b.Account = "a"
		got, err := s.AttachUnlessHeld(ctx, b)
		if err != nil || got != want {
			t.Errorf("%s: %+v, %v; want %+v", what, got, err, want)
		}
	}
	bid("of nobody", store.AttachRequest{Instance: "x", Bridge: "one"}, store.AttachResult{Epoch: 1})
	bid("of a process that no bridge has", store.AttachRequest{Instance: "y", Bridge: "two"},
		store.AttachResult{Epoch: 2})
	serve("two", "s", "y")
	bid("of a live one", store.AttachRequest{Instance: "x", Bridge: "one"}, store.AttachResult{HolderBridge: "two"})
	bid("of a live one, by the bridge that has it", store.AttachRequest{Instance: "x", Bridge: "two"}, store.AttachResult{Epoch: 3})
	bid("of its own session elsewhere", store.AttachRequest{Instance: "y", Bridge: "one"}, store.AttachResult{Epoch: 4})
	bid("by the same process, which knows the epoch", store.AttachRequest{Instance: "y", Bridge: "one", ResumeEpoch: 4,
		Reattach: true}, store.AttachResult{Epoch: 5, Resumed: true})
	bid("by an older session of the same process", store.AttachRequest{Instance: "y", Bridge: "one", ResumeEpoch: 4,
		Reattach: true},
		store.AttachResult{HolderBridge: "two"})
	bid("over an epoch that has passed", store.AttachRequest{Instance: "x", Bridge: "one", TakeoverEpoch: 4},
		store.AttachResult{HolderBridge: "two"})
	bid("over the epoch that was seen", store.AttachRequest{Instance: "x", Bridge: "one", TakeoverEpoch: 5},
		store.AttachResult{Epoch: 6})
	bid("back over the same", store.AttachRequest{Instance: "y", Bridge: "two", TakeoverEpoch: 5},
		store.AttachResult{Epoch: 7})

	// The bridge of the holder has been silent, by the database's clock alone.
	d.Exec(t, "UPDATE fairlead_bridge SET heartbeat = heartbeat - ? WHERE name = 'two'",
		(store.BridgeHeartbeatTimeout + time.Second).Milliseconds())
	bid("of one whose bridge is gone", store.AttachRequest{Instance: "x", Bridge: "one"}, store.AttachResult{Epoch: 8})

	serve("one", "t", "x")
	if err := s.ReleaseFences(ctx, "nobody", []string{"a"}); err != nil {
		t.Fatal(err)
	}
	bid("of one that still holds", store.AttachRequest{Instance: "y", Bridge: "two"},
		store.AttachResult{HolderBridge: "one"})
	if err := s.ReleaseFences(ctx, "x", []string{"b", "a"}); err != nil {
		t.Fatal(err)
	}
	bid("of one that gave it back", store.AttachRequest{Instance: "y", Bridge: "two"}, store.AttachResult{Epoch: 9})
}
