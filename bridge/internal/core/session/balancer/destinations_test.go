package balancer

import (
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/session/capacity"
)

func TestDestinations_PrefersLeastLoadedBridge(t *testing.T) {
	d := Targets{{"full:1", 9, 20}, {"empty:1", 0, 20}, {"half:1", 2, 20}, {"fuller:1", 10, 20}}
	count := map[string]int{}
	for range 12 {
		to := d.Next()
		if len(to) != maxRedirectTargets || slices.Contains(to, "fuller:1") {
			t.Errorf("sent to %v", to)
		}
		count[to[0]]++
	}
	if count["empty:1"] != 7 || count["half:1"] != 5 {
		t.Errorf("twelve agents are spread %v", count)
	}
	if to := (Targets)(nil).Next(); to != nil {
		t.Errorf("without an address of any other bridge agents are sent to %v", to)
	}
}

func TestDestinations_SkipsFullBridges(t *testing.T) {
	d := Targets{{"full:1", 1, 0}, {"small:1", 2, 1}, {"large:1", 9, 1}}
	for _, want := range [][]string{{"small:1", "large:1"}, {"large:1"}, nil} {
		if got := d.Next(); !slices.Equal(got, want) {
			t.Errorf("sent to %v, want %v", got, want)
		}
	}
}

func TestBalancer_MovesNoAgentToFullBridge(t *testing.T) {
	newPeer := func(name, address string, room int) peerBridge {
		return peerBridge{redirectTarget{address, 10, room}, capacity.Report{Bridge: name}}
	}
	for name, c := range map[string]struct {
		peers []peerBridge
		want  int
	}{
		"room":          {[]peerBridge{newPeer("a", "", 1000)}, drainBatchSize},
		"little room":   {[]peerBridge{newPeer("a", "", 3)}, 3},
		"load balancer": {[]peerBridge{newPeer("a", "", 1000), newPeer("b", "", 0)}, 0},
		"redirect":      {[]peerBridge{newPeer("a", "a:1", 5), newPeer("b", "b:1", 0)}, 5},
	} {
		if got := (&Balancer{}).countSessionsToMove(time.Now(), 100, c.peers); got != c.want {
			t.Errorf("%s: moves %d agents, want %d", name, got, c.want)
		}
	}
}
