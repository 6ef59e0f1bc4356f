package session

import (
	"container/list"
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/peer"

	"github.com/fairlead/fairlead/internal/limits"
)

// Whoever reaches the agents' port may connect, and must not be able to fill the bridge's memory: until somebody on a
// connection has said who it is, no more than unidentifiedBytes are read of it, and it lasts unidentifiedTime. Of more
// than maximumUnidentified the oldest are closed; an agent is one for a moment. Once allUnidentifiedBytes were read of
// all, each that has said as much as quietBytes waits: an agent says less until it is known.
const (
	maxUnauthenticatedBytes      = limits.UnidentifiedBytes
	maxTotalUnauthenticatedBytes = limits.AllUnidentifiedBytes
	guaranteedBytes              = 16 << 10
	authenticationTimeout        = limits.UnidentifiedTime
	maxUnauthenticatedConns      = limits.Unidentified
)

// maxHealthConnections limits the connections of health checkers. Load balancers keep these connections open and never
// authenticate, so they have a separate pool without a time limit. Each is closed after unidentifiedBytes, and the
// oldest is closed when the pool is full.
const maxHealthConnections = limits.HealthConnections

// healthCloseDelay is how long a health checker's connection stays open at its read limit. A proxy may have reused the
// connection for an agent that is about to be authenticated. A longer delay would fail several health checks.
const healthCloseDelay = time.Second

var errUnauthenticatedReadLimit = errors.New("the connection sent too much data before authenticating")

// unidentified are the connections on which nobody is known yet, by their remote address.
type connTracker struct {
	mu       sync.Mutex
	byRemote map[string]*trackedConn
	// Each connection is in one of order and healthCheckers, the oldest first.
	pending, healthCheckers list.List
	// read is the number of bytes read from the connections in order.
	bytesRead int
}

// unidentifiedConn is a connection that is watched until somebody on it is known.
type trackedConn struct {
	net.Conn

	tracker *connTracker
	element *list.Element // of order or healthCheckers; unidentified.mu guards it
	// healthChecker is set when the connection moves to healthCheckers; unidentified.mu guards it.
	healthChecker bool
	closeTimer    *time.Timer
	// read is how many bytes of it were read while it was watched; unidentified.mu guards it.
	bytesRead     int
	authenticated atomic.Bool
	// over is closed when somebody is known, or the connection is.
	untracked chan struct{}
	once      sync.Once
}

// listener meets connections as they are accepted, so that there are never more of them than may be.
type trackingListener struct {
	net.Listener

	tracker *connTracker
}

// Accept implements net.Listener.
func (l trackingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.tracker.track(conn), nil
}

func (s *connTracker) track(conn net.Conn) net.Conn {
	c := &trackedConn{Conn: conn, tracker: s, untracked: make(chan struct{})}
	s.mu.Lock()
	c.closeTimer = time.AfterFunc(authenticationTimeout, func() {
		if !c.authenticated.Load() {
			_ = c.Close()
		}
	})
	s.byRemote[conn.RemoteAddr().String()] = c
	c.element = s.pending.PushBack(c)
	var oldest *trackedConn
	if s.pending.Len() > maxUnauthenticatedConns {
		oldest, _ = s.pending.Front().Value.(*trackedConn)
	}
	s.mu.Unlock()
	if oldest != nil {
		_ = oldest.Close()
	}
	return c
}

// know tells that somebody on the connection of a call is known.
func (s *connTracker) markAuthenticated(ctx context.Context) {
	p, ok := peer.FromContext(ctx)
	if !ok || p.Addr == nil {
		return
	}
	s.mu.Lock()
	c := s.byRemote[p.Addr.String()]
	s.mu.Unlock()
	if c != nil {
		c.authenticated.Store(true)
		s.untrack(c)
	}
}

// markHealthChecker moves the connection of a call to the pool of health checkers.
func (s *connTracker) markHealthChecker(ctx context.Context) {
	s.mu.Lock()
	var oldest *trackedConn
	// From quietBytes on, Read may be paused, and only the connection's timer would end that.
	if c := s.byRemote[remoteAddr(ctx)]; c != nil && !c.healthChecker && c.bytesRead < guaranteedBytes {
		c.closeTimer.Stop()
		s.pending.Remove(c.element)
		s.bytesRead -= c.bytesRead
		c.healthChecker, c.element = true, s.healthCheckers.PushBack(c)
		if s.healthCheckers.Len() > maxHealthConnections {
			oldest, _ = s.healthCheckers.Front().Value.(*trackedConn)
			s.untrackLocked(oldest)
		}
	}
	s.mu.Unlock()
	if oldest != nil {
		_ = oldest.Close()
	}
}

func (s *connTracker) untrack(c *trackedConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.untrackLocked(c)
}

func (s *connTracker) untrackLocked(c *trackedConn) {
	c.once.Do(func() {
		close(c.untracked)
		if c.healthChecker {
			s.healthCheckers.Remove(c.element)
			return
		}
		s.bytesRead -= c.bytesRead
		s.pending.Remove(c.element)
	})
	c.closeTimer.Stop()
	if remote := c.RemoteAddr().String(); s.byRemote[remote] == c {
		delete(s.byRemote, remote)
	}
}

// count adds to what was read of such a connection.
func (s *connTracker) addBytesRead(c *trackedConn, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-c.untracked:
	default:
		c.bytesRead += n
		if !c.healthChecker {
			s.bytesRead += n
		}
	}
}

// enough reports whether a connection has reached its read limit. A health checker's timer starts at that point.
func (s *connTracker) isAtReadLimit(c *trackedConn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !c.healthChecker {
		return c.bytesRead >= maxUnauthenticatedBytes || s.bytesRead >= maxTotalUnauthenticatedBytes &&
			c.bytesRead >= guaranteedBytes
	}
	if c.bytesRead < maxUnauthenticatedBytes {
		return false
	}
	c.closeTimer.Reset(healthCloseDelay)
	return true
}

// Read implements net.Conn. An agent that has much to say while it is being identified waits.
func (c *trackedConn) Read(p []byte) (int, error) {
	if !c.authenticated.Load() && c.tracker.isAtReadLimit(c) {
		if <-c.untracked; !c.authenticated.Load() {
			return 0, errUnauthenticatedReadLimit
		}
	}
	n, err := c.Conn.Read(p)
	if !c.authenticated.Load() {
		c.tracker.addBytesRead(c, n)
	}
	return n, err
}

// Close implements net.Conn.
func (c *trackedConn) Close() error {
	c.tracker.untrack(c)
	return c.Conn.Close()
}
