package session

import (
	"sync"
	"time"
)

const (
	// maximumComplaints bounds the lines of the log of one kind about what an identity is refused, within
	// complaintsWindow and over all its sessions: an agent with the wrong token declares thousands of accounts, and
	// comes again and again.
	maxRejectionLogLines = 100
	logLimitPeriod       = 10 * time.Minute
	// maximumKnown bounds how many kinds and identities are remembered.
	maxLogLimiterKeys = 10_000
)

// complaints are what the log has heard of identities lately.
type logLimiter struct {
	mu      sync.Mutex
	windows map[string]*logWindow
}

type logWindow struct {
	startedAt time.Time
	lines     int
}

// another tells whether the log may have one more line about a kind and an identity, and whether it is the last for
// now.
func (c *logLimiter) allow(key string, now time.Time) (allowed, last bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	window := c.windows[key]
	if window == nil || now.Sub(window.startedAt) >= logLimitPeriod {
		if len(c.windows) >= maxLogLimiterKeys {
			clear(c.windows) // so many cannot all be loud: each may speak again
		}
		window = &logWindow{startedAt: now}
		c.windows[key] = window
	}
	window.lines++
	return window.lines <= maxRejectionLogLines, window.lines == maxRejectionLogLines
}
