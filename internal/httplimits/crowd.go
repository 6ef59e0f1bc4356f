package httplimits

import (
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// crowd is the connections of a server, at most so many.
type connTracker struct {
	maxConns int
	// leaving: the server stops.
	draining atomic.Bool

	mu sync.Mutex
	// idle is since when a connection has waited for a request; zero: it has one.
	idleSince map[net.Conn]time.Time
}

// changed follows the connections of a server (http.Server.ConnState).
func (c *connTracker) onStateChange(conn net.Conn, state http.ConnState) {
	switch evicted := c.recordState(conn, state); evicted {
	case nil:
	case conn:
		_ = conn.Close() // nobody reads it yet
	default:
		// The goroutine that reads it closes it: that may take a while, and nobody else must wait.
		_ = evicted.SetReadDeadline(time.Unix(1, 0))
	}
}

// note returns the connection that has to leave; nil: there is room for all.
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
