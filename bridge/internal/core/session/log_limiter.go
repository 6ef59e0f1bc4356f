package session

import (
	"sync"
	"time"
)

const (
	// maxRejectionLogLines limits the rejections that are logged within logLimitPeriod. The limit applies to each pair
	// of identity and rejection type, across all sessions. It is needed because an agent with the wrong token may
	// declare thousands of accounts on every reconnect.
	maxRejectionLogLines = 100
	logLimitPeriod       = 10 * time.Minute
	// maxLogLimiterKeys limits the number of tracked pairs of rejection type and identity.
	maxLogLimiterKeys = 10_000
)

// logLimiter rate limits log lines by key.
type logLimiter struct {
	mu      sync.Mutex
	windows map[string]*logWindow
}

type logWindow struct {
	startedAt time.Time
	lineCount int
}

// allow reports whether another line may be logged for key, and whether that line is the last one in the current
// window.
func (c *logLimiter) allow(key string, now time.Time) (allowed, last bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	window := c.windows[key]
	if window == nil || now.Sub(window.startedAt) >= logLimitPeriod {
		if len(c.windows) >= maxLogLimiterKeys {
			clear(c.windows) // Bound memory by resetting the limits of all keys.
		}
		window = &logWindow{startedAt: now}
		c.windows[key] = window
	}
	window.lineCount++
	return window.lineCount <= maxRejectionLogLines, window.lineCount == maxRejectionLogLines
}
