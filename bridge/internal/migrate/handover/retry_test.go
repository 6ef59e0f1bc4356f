package handover

import (
	"testing"
	"time"
)

func TestNextAttempt_BacksOffUntilTheInputChanges(t *testing.T) {
	now := time.Now()
	var last *attempt
	countAttempts := func(input string, period time.Duration) (count int) {
		for end := now.Add(period); now.Before(end); now = now.Add(scanInterval) {
			if next := nextAttempt(last, input, now); next != nil {
				next.endedAt.Store(new(now))
				last = next
				count++
			}
		}
		return count
	}

	countAttempts("blocked", time.Hour)
	if got := countAttempts("blocked", time.Hour); got != 12 {
		t.Errorf("the second hour has %d attempts, want 12", got)
	}
	if got := countAttempts("reconnected", 2*time.Minute); got != 4 {
		t.Errorf("the two minutes after a change have %d attempts, want 4", got)
	}
}
