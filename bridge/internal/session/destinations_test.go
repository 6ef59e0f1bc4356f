package session

import (
	"slices"
	"testing"
)

func TestDestinations_PrefersLeastLoadedBridge(t *testing.T) {
	d := redirectTargets{{"full:1", 9}, {"empty:1", 0}, {"half:1", 2}, {"fuller:1", 10}}
	count := map[string]int{}
	for range 12 {
		to := d.next()
		if len(to) != maxRedirectTargets || slices.Contains(to, "fuller:1") {
			t.Errorf("sent to %v", to)
		}
		count[to[0]]++
	}
	if count["empty:1"] != 7 || count["half:1"] != 5 {
		t.Errorf("twelve agents are spread %v", count)
	}
	if to := (redirectTargets)(nil).next(); to != nil {
		t.Errorf("without an address of any other bridge agents are sent to %v", to)
	}
}
