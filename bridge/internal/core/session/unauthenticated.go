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

// Anyone who can reach the agent port can connect, so these limits protect the bridge's memory from unauthenticated
// connections:
//   - At most maxUnauthenticatedBytes are read from each connection.
//   - A connection is closed after authenticationTimeout.
//   - If there are more than maxUnauthenticatedConns, the oldest is closed. A real agent authenticates quickly.
//   - After maxTotalUnauthenticatedBytes have been read in total, each connection is limited to guaranteedReadBytes.
//     That is enough for an agent to authenticate.
const (
	maxUnauthenticatedBytes      = limits.UnauthenticatedBytes
	maxTotalUnauthenticatedBytes = limits.TotalUnauthenticatedBytes
	guaranteedReadBytes          = 16 << 10
	authenticationTimeout        = limits.AuthenticationTimeout
	maxUnauthenticatedConns      = limits.UnauthenticatedConnections
)

// maxHealthConnections limits the connections that only send health checks. Load balancers keep these connections open
// and never authenticate, so authenticationTimeout does not apply to them. Such a connection is closed after it has
// sent maxUnauthenticatedBytes. If there are too many, the oldest is closed.
const maxHealthConnections = limits.HealthConnections

// healthCloseDelay is how long a health checker's connection stays open after it reaches its read limit. The delay is
// needed because a proxy may have reused the connection for an agent that is about to authenticate. It is short because
// health checks on the connection fail in the meantime.
const healthCloseDelay = time.Second

var errUnauthenticatedReadLimit = errors.New("the connection sent too much data before authenticating")

// connTracker tracks unauthenticated connections by remote address, and enforces their limits.
type connTracker struct {
	mu                sync.Mutex
	connsByRemoteAddr map[string]*trackedConn
	// Each connection is in either connsAwaitingAuth or healthCheckConns. Both lists are ordered oldest first.
	connsAwaitingAuth, healthCheckConns list.List
	// bytesRead is the total number of bytes read from the connections in connsAwaitingAuth.
	bytesRead int
}

// trackedConn is a connection that is subject to limits until it authenticates.
type trackedConn struct {
	net.Conn

	tracker     *connTracker
	listElement *list.Element // In connsAwaitingAuth or healthCheckConns; guarded by connTracker.mu.
	// isHealthChecker is set when the connection moves to healthCheckConns. connTracker.mu guards it.
	isHealthChecker bool
	closeTimer      *time.Timer
	// bytesRead is the number of bytes read before authentication. connTracker.mu guards it.
	bytesRead     int
	authenticated atomic.Bool
	// untracked is closed when the connection authenticates or is closed.
	untracked   chan struct{}
	untrackOnce sync.Once
}

// trackingListener tracks connections as soon as they are accepted, so that their number never exceeds the limit.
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

func (s *connTracker) track(conn net.Conn) *trackedConn {
	c := &trackedConn{Conn: conn, tracker: s, untracked: make(chan struct{})}
	s.mu.Lock()
	c.closeTimer = time.AfterFunc(authenticationTimeout, func() {
		if !c.authenticated.Load() {
			_ = c.Close()
		}
	})
	s.connsByRemoteAddr[conn.RemoteAddr().String()] = c
	c.listElement = s.connsAwaitingAuth.PushBack(c)
	var oldest *trackedConn
	if s.connsAwaitingAuth.Len() > maxUnauthenticatedConns {
		oldest, _ = s.connsAwaitingAuth.Front().Value.(*trackedConn)
	}
	s.mu.Unlock()
	if oldest != nil {
		_ = oldest.Close()
	}
	return c
}

// markAuthenticated removes the limits for unauthenticated connections from the connection that carries the gRPC call
// in ctx.
func (s *connTracker) markAuthenticated(ctx context.Context) {
	p, ok := peer.FromContext(ctx)
	if !ok || p.Addr == nil {
		return
	}
	s.mu.Lock()
	c := s.connsByRemoteAddr[p.Addr.String()]
	s.mu.Unlock()
	if c != nil {
		c.authenticated.Store(true)
		s.untrack(c)
	}
}

// markHealthChecker moves the connection that carries the gRPC call in ctx from connsAwaitingAuth to healthCheckConns.
func (s *connTracker) markHealthChecker(ctx context.Context) {
	s.mu.Lock()
	var oldest *trackedConn
	// Skip a connection that has sent guaranteedReadBytes. Its Read may already be blocked, and stopping closeTimer
	// would leave it blocked forever.
	if c := s.connsByRemoteAddr[remoteAddr(ctx)]; c != nil && !c.isHealthChecker && c.bytesRead < guaranteedReadBytes {
		c.closeTimer.Stop()
		s.connsAwaitingAuth.Remove(c.listElement)
		s.bytesRead -= c.bytesRead
		c.isHealthChecker, c.listElement = true, s.healthCheckConns.PushBack(c)
		if s.healthCheckConns.Len() > maxHealthConnections {
			oldest, _ = s.healthCheckConns.Front().Value.(*trackedConn)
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
	c.untrackOnce.Do(func() {
		close(c.untracked)
		if c.isHealthChecker {
			s.healthCheckConns.Remove(c.listElement)
			return
		}
		s.bytesRead -= c.bytesRead
		s.connsAwaitingAuth.Remove(c.listElement)
	})
	c.closeTimer.Stop()
	if remote := c.RemoteAddr().String(); s.connsByRemoteAddr[remote] == c {
		delete(s.connsByRemoteAddr, remote)
	}
}

// addBytesRead counts n bytes toward the limits, if c is still tracked.
func (s *connTracker) addBytesRead(c *trackedConn, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-c.untracked:
	default:
		c.bytesRead += n
		if !c.isHealthChecker {
			s.bytesRead += n
		}
	}
}

// isAtReadLimit reports whether a connection has reached its read limit. If a health checker has reached the limit,
// isAtReadLimit also schedules the connection to close after healthCloseDelay.
func (s *connTracker) isAtReadLimit(c *trackedConn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !c.isHealthChecker {
		return c.bytesRead >= maxUnauthenticatedBytes || s.bytesRead >= maxTotalUnauthenticatedBytes &&
			c.bytesRead >= guaranteedReadBytes
	}
	if c.bytesRead < maxUnauthenticatedBytes {
		return false
	}
	c.closeTimer.Reset(healthCloseDelay)
	return true
}

// Read implements net.Conn. At the read limit, it blocks until the connection authenticates or is closed.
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
