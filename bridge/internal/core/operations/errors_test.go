package operations

import (
	"strings"
	"testing"
)

func TestDisconnectedError_DistinguishesUnreachableBridgeFromDisconnectedAgent(t *testing.T) {
	for want, otherBridges := range map[string][]string{"is disconnected": nil, "unreachable bridge": {"other"}} {
		err := &DisconnectedError{Account: "a", Agent: "agent", OtherBridgesWithAgent: otherBridges}
		if got := err.DescribeAgent(); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
