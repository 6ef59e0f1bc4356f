package peer

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestClient_BoundsLongLivedRelays(t *testing.T) {
	c := NewClient(Options{})
	longLived := 0
	for n := range maxRelays {
		if rl := c.trackSession(store.Agent{SessionID: strconv.Itoa(n)}); rl.idleTimeout == relayIdleTimeout {
			longLived++
		}
	}
	if longLived != maxLongLivedRelays {
		t.Errorf("%d relays stay open for %s, want %d", longLived, relayIdleTimeout, maxLongLivedRelays)
	}
	if c.trackSession(store.Agent{SessionID: "one more"}) != nil {
		t.Errorf("more than %d relays are open", maxRelays)
	}
}

func TestClient_ClosesRelayOnlyAfterItHasBeenIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		router, err := operations.New(operations.Config{})
		must.NoError(t, err)
		c := NewClient(Options{Router: router})
		rl := c.trackSession(store.Agent{SessionID: "s"})
		if c.trackSession(store.Agent{SessionID: "s"}) != nil {
			t.Error("a session got a second relay")
		}
		frames := c.register(rl)
		// A relayed operation is the only way to make a session busy without a database.
		caller, err := router.OpenRelay(rl.routerSessionID())
		must.NoError(t, err)
		must.NoError(t, caller.HandleFrame(&linkv1.OperationDown{Id: "op",
			Frame: &linkv1.OperationDown_Start{Start: &linkv1.Start{}}}))
		frames.NextFrame()
		const busyPeriod = 10*relayIdleTimeout + time.Second
		time.AfterFunc(busyPeriod, caller.Close)

		start := time.Now()
		must.NoError(t, c.sendFrames(must.Context(t, time.Hour), rl, nil, frames, nil))
		if idle := time.Since(start) - busyPeriod; idle < relayIdleTimeout || idle > 2*relayIdleTimeout {
			t.Errorf("the relay closed %s after its last operation, want about %s", idle, relayIdleTimeout)
		}
	})
}
