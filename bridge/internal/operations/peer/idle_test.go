package peer

import (
	"strconv"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/store"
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
}
