package admission

import (
	"testing"
	"time"
)

func TestRetryPolicy_ShortensLimitedNumberOfDelays(t *testing.T) {
	for name, c := range map[string]struct {
		agent            rejectedAgent
		alone, amongMany time.Duration
	}{
		"no room":        {rejectedAgent{absence: time.Hour}, fullRetryDelay, fullRetryDelay},
		"room":           {rejectedAgent{absence: time.Hour, hasRoomElsewhere: true}, time.Second, time.Second},
		"empty bridge":   {rejectedAgent{absence: time.Hour, hasEmptyBridge: true}, time.Second, fullRetryDelay},
		"reconnect":      {rejectedAgent{absence: time.Second}, returnRetryDelay, busyRetryDelay},
		"failover":       {rejectedAgent{absence: time.Second, hasRoomElsewhere: true}, returnRetryDelay, time.Second},
		"second process": {rejectedAgent{hasSession: true}, time.Second, busyRetryDelay},
		"slow restart":   {rejectedAgent{absence: time.Minute}, busyRetryDelay, busyRetryDelay},
	} {
		policy := newRetryPolicy()
		now := time.Now()
		if got := policy.delay(now, c.agent); got != c.alone {
			t.Errorf("%s: the first agent waits %s, want %s", name, got, c.alone)
		}
		for range 100 {
			policy.delay(now, c.agent)
		}
		if got := policy.delay(now, c.agent); got != c.amongMany {
			t.Errorf("%s: one of many agents waits %s, want %s", name, got, c.amongMany)
		}
	}
}
