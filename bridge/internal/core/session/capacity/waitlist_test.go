package capacity

import (
	"testing"
	"time"
)

func TestWaitlist_ClearsOnlyOnSuccessOrRemoval(t *testing.T) {
	known := AccountState{Exists: true, SessionIDs: []string{"old"}}
	connected := AccountState{Exists: true, SessionIDs: []string{"new"}}
	for name, c := range map[string]struct {
		before, after AccountState
		rejectedFor   time.Duration
		bridges       []Report
		want          int
	}{
		"new agent":  {want: 1},
		"has room":   {bridges: []Report{newReport("a", 1)}},
		"returning":  {before: known, after: known, rejectedFor: time.Second},
		"locked out": {before: known, after: known, rejectedFor: searchPeriod, want: 1},
		"connected":  {before: known, after: connected, rejectedFor: searchPeriod},
		"removed":    {before: known, rejectedFor: searchPeriod},
	} {
		start := time.Now()
		l := Waitlist{}
		l.Add(newAgent(1, 1), c.before, start)
		l.Add(newAgent(1, 1), c.before, start.Add(c.rejectedFor))
		l.Prune(start.Add(24*time.Hour), c.bridges, func(string) AccountState { return c.after })

		if got := l.Rejected().Sessions; got != c.want {
			t.Errorf("%s: %d agents are reported, want %d", name, got, c.want)
		}
	}
}
