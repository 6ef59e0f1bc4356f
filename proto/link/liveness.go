package link

import "time"

// liveness is the one rule by which either end decides that the other is gone: nothing was heard on any stream of the
// session for Silence. The agent beats once in each interval and the bridge sends the beat back, so an idle session is
// heard on both sides, and a connection that is dead in one direction is noticed by the side that hears nothing; its
// Close, or the end of the connection, tells the other. Nothing else (no keepalive, no database row, no age of a frame)
// ends a session for silence.
//
// Only differences of one process's own clock are used, so the clocks of the two sides need not agree.
type liveness struct {
	interval, timeout               time.Duration
	lastReceivedAt, lastHeartbeatAt time.Time
	heartbeats                      uint64
}

// begin starts the rule afresh: a new session has its full time, whatever came before.
func (l *liveness) reset(now time.Time, interval, timeout time.Duration) {
	l.interval, l.timeout = interval, timeout
	l.lastReceivedAt, l.lastHeartbeatAt = now, now
}

func (l *liveness) recordFrame(now time.Time) {
	if now.After(l.lastReceivedAt) {
		l.lastReceivedAt = now
	}
}

// early is how long before its time a beat may be sent. The time is told once a second, and never exactly so: without
// it, a tick that comes a moment too soon would put the beat off by a second, which a short Silence does not allow.
const heartbeatTolerance = 250 * time.Millisecond

// due tells whether a beat has to be sent, and counts it.
func (l *liveness) tryHeartbeat(now time.Time) bool {
	if l.interval <= 0 || now.Sub(l.lastHeartbeatAt) < l.interval-min(heartbeatTolerance, l.interval/4) {
		return false
	}
	l.lastHeartbeatAt = now
	l.heartbeats++
	return true
}

func (l *liveness) hasTimedOut(now time.Time) bool {
	return l.timeout > 0 && now.Sub(l.lastReceivedAt) >= l.timeout
}
