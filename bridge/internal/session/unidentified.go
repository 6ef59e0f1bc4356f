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
	unidentifiedBytes    = limits.UnidentifiedBytes
	allUnidentifiedBytes = limits.AllUnidentifiedBytes
	quietBytes           = 16 << 10
	unidentifiedTime     = limits.UnidentifiedTime
	maximumUnidentified  = limits.Unidentified
)

// maxHealthConnections limits the connections of health checkers. Load balancers keep these connections open and never
// authenticate, so they have a separate pool without a time limit. Each is closed after unidentifiedBytes, and the
// oldest is closed when the pool is full.
const maxHealthConnections = limits.HealthConnections

// healthCloseDelay is how long a health checker's connection stays open at its read limit. A proxy may have reused the
// connection for an agent that is about to be authenticated. A longer delay would fail several health checks.
const healthCloseDelay = time.Second

var errUnidentified = errors.New("the connection sent too much data before authenticating")

// unidentified are the connections on which nobody is known yet, by their remote address.
type unidentified struct {
	mu       sync.Mutex
	byRemote map[string]*unidentifiedConn
	// Each connection is in one of order and healthCheckers, the oldest first.
	order, healthCheckers list.List
	// read is the number of bytes read from the connections in order.
	read int
}

// unidentifiedConn is a connection that is watched until somebody on it is known.
type unidentifiedConn struct {
	net.Conn

	of    *unidentified
	place *list.Element // of order or healthCheckers; unidentified.mu guards it
	// healthChecker is set when the connection moves to healthCheckers; unidentified.mu guards it.
	healthChecker bool
	end           *time.Timer
	// read is how many bytes of it were read while it was watched; unidentified.mu guards it.
	read  int
	known atomic.Bool
	// over is closed when somebody is known, or the connection is.
	over chan struct{}
	once sync.Once
}

// listener meets connections as they are accepted, so that there are never more of them than may be.
type listener struct {
	net.Listener

	unidentified *unidentified
}

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.unidentified.meet(conn), nil
}

func (s *unidentified) meet(conn net.Conn) net.Conn {
	c := &unidentifiedConn{Conn: conn, of: s, over: make(chan struct{})}
	s.mu.Lock()
	c.end = time.AfterFunc(unidentifiedTime, func() {
		if !c.known.Load() {
			_ = c.Close()
		}
	})
	s.byRemote[conn.RemoteAddr().String()] = c
	c.place = s.order.PushBack(c)
	var oldest *unidentifiedConn
	if s.order.Len() > maximumUnidentified {
		oldest, _ = s.order.Front().Value.(*unidentifiedConn)
	}
	s.mu.Unlock()
	if oldest != nil {
		_ = oldest.Close()
	}
	return c
}

// know tells that somebody on the connection of a call is known.
func (s *unidentified) know(ctx context.Context) {
	p, ok := peer.FromContext(ctx)
	if !ok || p.Addr == nil {
		return
	}
	s.mu.Lock()
	c := s.byRemote[p.Addr.String()]
	s.mu.Unlock()
	if c != nil {
		c.known.Store(true)
		s.forget(c)
	}
}

// markHealthChecker moves the connection of a call to the pool of health checkers.
func (s *unidentified) markHealthChecker(ctx context.Context) {
	s.mu.Lock()
	var oldest *unidentifiedConn
	// From quietBytes on, Read may be paused, and only the connection's timer would end that.
	if c := s.byRemote[remote(ctx)]; c != nil && !c.healthChecker && c.read < quietBytes {
		c.end.Stop()
		s.order.Remove(c.place)
		s.read -= c.read
		c.healthChecker, c.place = true, s.healthCheckers.PushBack(c)
		if s.healthCheckers.Len() > maxHealthConnections {
			oldest, _ = s.healthCheckers.Front().Value.(*unidentifiedConn)
			s.forgetLocked(oldest)
		}
	}
	s.mu.Unlock()
	if oldest != nil {
		_ = oldest.Close()
	}
}

func (s *unidentified) forget(c *unidentifiedConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forgetLocked(c)
}

func (s *unidentified) forgetLocked(c *unidentifiedConn) {
	c.once.Do(func() {
		close(c.over)
		if c.healthChecker {
			s.healthCheckers.Remove(c.place)
			return
		}
		s.read -= c.read
		s.order.Remove(c.place)
	})
	c.end.Stop()
	if remote := c.RemoteAddr().String(); s.byRemote[remote] == c {
		delete(s.byRemote, remote)
	}
}

// count adds to what was read of such a connection.
func (s *unidentified) count(c *unidentifiedConn, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-c.over:
	default:
		c.read += n
		if !c.healthChecker {
			s.read += n
		}
	}
}

// enough reports whether a connection has reached its read limit. A health checker's timer starts at that point.
func (s *unidentified) enough(c *unidentifiedConn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !c.healthChecker {
		return c.read >= unidentifiedBytes || s.read >= allUnidentifiedBytes && c.read >= quietBytes
	}
	if c.read < unidentifiedBytes {
		return false
	}
	c.end.Reset(healthCloseDelay)
	return true
}

// Read implements net.Conn. An agent that has much to say while it is being identified waits.
func (c *unidentifiedConn) Read(p []byte) (int, error) {
	if !c.known.Load() && c.of.enough(c) {
		if <-c.over; !c.known.Load() {
			return 0, errUnidentified
		}
	}
	n, err := c.Conn.Read(p)
	if !c.known.Load() {
		c.of.count(c, n)
	}
	return n, err
}

// Close implements net.Conn.
func (c *unidentifiedConn) Close() error {
	c.of.forget(c)
	return c.Conn.Close()
}
