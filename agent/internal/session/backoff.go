package session

import (
	mathrand "math/rand/v2"
	"time"
)

// Backoff configures the delays between connection attempts.
type Backoff struct {
	// MaxReconnectDelay is the maximum delay before reconnecting after a session that lasted at least
	// stableSessionPeriod or was drained. The actual delay is random, so that the agents of a stopped bridge do not all
	// reconnect at once.
	MaxReconnectDelay time.Duration
	// BaseDelay, Multiplier and MaxDelay define the exponential backoff after failed attempts, which varies by ±Jitter.
	BaseDelay, MaxDelay time.Duration
	Multiplier, Jitter  float64
}

// delay returns the delay before the next attempt, given the number of consecutive failures.
func (b Backoff) delay(failures int, wasStable bool) time.Duration {
	if wasStable {
		return time.Duration(mathrand.Float64() * float64(b.MaxReconnectDelay))
	}
	delay := float64(b.BaseDelay)
	for range failures {
		if delay *= b.Multiplier; delay > float64(b.MaxDelay) {
			delay = float64(b.MaxDelay)
			break
		}
	}
	return time.Duration(delay * (1 + b.Jitter*(2*mathrand.Float64()-1)))
}

// nextDelay returns the delay after a closed connection, and the updated number of consecutive failures.
func (b Backoff) nextDelay(failures int, result connectionResult) (time.Duration, int) {
	if result.isAdmissionDeferred {
		return admissionDelay(failures, result.retryAfter), min(failures+1, maxAdmissionSpread)
	}
	wasStable := result.drained || result.sessionDuration >= stableSessionPeriod
	if wasStable || result.sessionDuration >= backoffResetPeriod {
		failures = 0
	}
	delay := max(b.delay(failures, wasStable), result.retryAfter)
	if result.permanentFailure {
		delay = max(delay, b.MaxDelay)
	}
	if !wasStable {
		failures++
	}
	return delay, failures
}

// maxAdmissionSpread limits the random part of admissionDelay, in multiples of the delay that the bridge requested.
const maxAdmissionSpread = 4

// admissionDelay returns the delay after a full or busy bridge has rejected the agent. The response shows that the
// bridges are running, so the backoff that grew during an outage does not apply.
func admissionDelay(failures int, requested time.Duration) time.Duration {
	spread := float64(requested) * float64(min(failures+1, maxAdmissionSpread))
	return requested + time.Duration(mathrand.Float64()*spread)
}

// connectionResult describes how a connection ended.
type connectionResult struct {
	reason string
	// sessionDuration is how long the session lasted, or 0 if the bridge never accepted the agent. drained is set if
	// the bridge asked the agent to move to another bridge.
	sessionDuration   time.Duration
	drained           bool
	permanentFailure  bool
	retryAfter        time.Duration
	redirectAddresses []string
	// isAdmissionDeferred is set if the bridge was full or busy, and asked the agent to retry after retryAfter.
	isAdmissionDeferred bool
}
