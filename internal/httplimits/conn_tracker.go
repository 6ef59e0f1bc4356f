package httplimits

import (
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// connTracker tracks the connections of a server and limits their number.
type connTracker struct {
	maxConns int
	// draining is set when the server is shutting down.
	draining atomic.Bool

	mu sync.Mutex
	// idleSince holds the time at which each connection became idle, or the zero time during a request.
	idleSince map[net.Conn]time.Time
}

// onStateChange is the server's http.Server.ConnState hook.
func (c *connTracker) onStateChange(conn net.Conn, state http.ConnState) {
	switch evicted := c.recordState(conn, state); evicted {
	case nil:
	case conn:
		_ = conn.Close() // Close the new connection directly, because no goroutine is reading from it yet.
	default:
		// Set a read deadline in the past, so that the evicted connection's own goroutine closes it. Closing can be
		// slow, and must not block other connections.
		_ = evicted.SetReadDeadline(time.Unix(1, 0))
	}
}

// recordState records a state change and returns the connection to evict, or nil if the server is within its limit.
func (c *connTracker) recordState(conn net.Conn, state http.ConnState) net.Conn {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch state {
	case http.StateNew:
	case http.StateIdle:
		c.idleSince[conn] = time.Now()
		return nil
	case http.StateActive:
		c.idleSince[conn] = time.Time{}
		return nil
	case http.StateClosed, http.StateHijacked:
		delete(c.idleSince, conn)
		return nil
	}
	evicted := conn
	if len(c.idleSince) < c.maxConns {
		evicted = nil
	} else {
		oldest := time.Now()
		for other, since := range c.idleSince {
			if !since.IsZero() && !since.After(oldest) {
				evicted, oldest = other, since
			}
		}
		delete(c.idleSince, evicted)
	}
	if evicted != conn {
		c.idleSince[conn] = time.Now()
	}
	return evicted
}
