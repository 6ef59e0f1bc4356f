package peer_test

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/peer"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
)

func TestAdvertiseAddress_KeepsSpecificAddress(t *testing.T) {
	database := unreachable.Address(t)
	for address, isValid := range map[string]bool{"127.0.0.2:9093": true, "[::1]:9093": true, "127.0.0.1": false} {
		got, err := peer.AdvertiseAddress(t.Context(), address, database)
		if got != address || (err == nil) != isValid {
			t.Errorf("%s: got %q and %v", address, got, err)
		}
	}
}
