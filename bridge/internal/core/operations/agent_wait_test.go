package operations

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestRouter_WaitsOnlyForAReconnectAndExpectsARecentAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const full, day = maxReconnectTimeout, 24 * time.Hour
		goneFor := func(d time.Duration) accounts.Account {
			return accounts.Account{LastSeen: time.Now().Add(-d), IsReconnecting: d < accounts.ReconnectTimeout}
		}
		type waits struct {
			read, deckRead time.Duration
			isExpected     bool
		}
		for name, c := range map[string]struct {
			account accounts.Account
			uptime  time.Duration
			want    waits
		}{
			"unreachable bridge": {accounts.Account{OtherBridges: []string{"b"}}, day, waits{full, full, false}},
			"shutting down":      {accounts.Account{LocalSessionIDs: []string{"s"}}, day, waits{full, full, true}},
			"reconnecting":       {goneFor(time.Second), day, waits{full - time.Second, full - time.Second, true}},
			"node drain":         {goneFor(2 * time.Minute), day, waits{0, 0, true}},
			"dead":               {goneFor(5 * time.Minute), day, waits{0, 0, false}},
			"never seen":         {accounts.Account{}, day, waits{0, 0, false}},
			"new bridge":         {goneFor(time.Hour), time.Second, waits{full - time.Second, 0, true}},
		} {
			r := &Router{cfg: Config{AgentWaitTimeout: 5 * time.Minute}, startedAt: time.Now().Add(-c.uptime)}
			got := waits{
				read:       r.reconnectTimeout(call.Caller{}, c.account, false),
				deckRead:   r.reconnectTimeout(call.Caller{IsDeck: true}, c.account, false),
				isExpected: r.isAgentExpected(c.account),
			}
			if got != c.want {
				t.Errorf("%s: got %+v, want %+v", name, got, c.want)
			}
			if got := r.reconnectTimeout(call.Caller{}, c.account, true); got != full {
				t.Errorf("%s: a change waits for %s, want %s", name, got, full)
			}
		}
	})
}

func TestRouter_EndsWaitsForAnAgentBeforeTheBridgeExits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &Router{cfg: Config{AgentWaitTimeout: 5 * time.Minute}, startedAt: time.Now()}
		r.StartDrain(true)

		for _, want := range []time.Duration{5 * time.Second, 0} {
			time.Sleep(10 * time.Second)
			if got := r.reconnectTimeout(call.Caller{}, accounts.Account{}, true); got != want {
				t.Errorf("a change waits for %s, want %s", got, want)
			}
		}
	})
}

func TestRouter_EndsWaitsImmediatelyIfTheOnlyBridgeDrains(t *testing.T) {
	t.Parallel()
	w := newFixture(t, storetest.Migrated(t), time.Hour)
	agent := w.connect("s", "i", "a")
	w.Drain("s")
	op := &linkv1.Operation{Operation: &linkv1.Operation_Delete{Delete: &linkv1.Delete{Kind: "pod", Name: "web"}}}
	before := w.runAsync(t.Context(), "a", op, asMutation, io.Discard)

	w.StartDrain(false)
	after := w.runAsync(t.Context(), "a", op, asMutation, io.Discard)

	for _, ended := range []<-chan runResult{before, after} {
		if err := must.Receive(t, maxReconnectTimeout/2, "the outcome", ended).err; !IsAgentExpected(err) {
			t.Errorf("got %v, want an operation that the caller can send again", err)
		}
	}
	if frame := agent.NextFrame(); frame != nil {
		t.Errorf("the agent got %v", frame)
	}
}
