package session

import (
	mathrand "math/rand/v2"
	"time"
)

// Pauses are the waits between connections.
type Backoff struct {
	// Reconnect is the longest pause after a session that worked; the actual one is random, so that many agents of a
	// bridge that stopped do not come back at one moment.
	Reconnect time.Duration
	// Base, Multiplier and Max shape the pause after failed tries, ±Jitter.
	Base, Max          time.Duration
	Multiplier, Jitter float64
}

// after is the pause before the next try, when tries have failed in a row.
func (b Backoff) delay(failures int, wasStable bool) time.Duration {
	if wasStable {
		return time.Duration(mathrand.Float64() * float64(b.Reconnect))
	}
	delay := float64(b.Base)
	for range failures {
		if delay *= b.Multiplier; delay > float64(b.Max) {
			delay = float64(b.Max)
			break
		}
	}
	return time.Duration(delay * (1 + b.Jitter*(2*mathrand.Float64()-1)))
}

// next is the pause after a connection that ended, when tries before it had failed in a row, and how many have then.
func (b Backoff) next(failures int, result connectionResult) (time.Duration, int) {
	wasStable := result.drained || result.sessionDuration >= stableSessionPeriod
	if wasStable || result.sessionDuration >= backoffResetPeriod {
		failures = 0
	}
	delay := max(b.delay(failures, wasStable), result.retryAfter)
	if result.final {
		delay = max(delay, b.Max)
	}
	if !wasStable {
		failures++
	}
	return delay, failures
}

// ending is how a connection ended.
type connectionResult struct {
	reason string
	// served is for how long the bridge did; 0: it never accepted the agent. drained: it sent the agent elsewhere.
	sessionDuration time.Duration
	drained         bool
	final           bool
	retryAfter      time.Duration
	addresses       []string
}
