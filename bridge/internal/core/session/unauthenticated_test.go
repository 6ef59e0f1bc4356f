package session

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/peer"
)

// endlessConn is a connection whose peer never stops sending.
type endlessConn struct {
	net.Conn

	remoteAddr net.TCPAddr
	closed     atomic.Bool
}

func (c *endlessConn) Read(p []byte) (int, error) { return len(p), nil }
func (c *endlessConn) RemoteAddr() net.Addr       { return &c.remoteAddr }
func (c *endlessConn) Close() error               { c.closed.Store(true); return nil }

func TestConnTracker_LimitsUnauthenticatedConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := connTracker{connsByRemoteAddr: map[string]*trackedConn{}}
		buffer := make([]byte, 16<<10)
		read := func(c net.Conn, n int) error {
			for range n / len(buffer) {
				if _, err := c.Read(buffer); err != nil {
					return err
				}
			}
			return nil
		}
		raw := func(port int) *endlessConn {
			return &endlessConn{remoteAddr: net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: port}}
		}
		unknown, agent := raw(1), raw(2)
		one, two := s.track(unknown), s.track(agent)
		if err := read(two, maxUnauthenticatedBytes); err != nil {
			t.Fatal(err)
		}
		s.markAuthenticated(peer.NewContext(context.Background(), &peer.Peer{Addr: agent.RemoteAddr()}))
		if err := read(two, 100*maxUnauthenticatedBytes); err != nil {
			t.Errorf("authenticated agent: %v", err)
		}
		start := time.Now()
		err := read(one, 2*maxUnauthenticatedBytes)
		if !errors.Is(err, errUnauthenticatedReadLimit) || time.Since(start) < authenticationTimeout/2 {
			t.Errorf("unauthenticated connection over the limit: %v after %s", err, time.Since(start))
		}
		time.Sleep(time.Second)
		slow := raw(3)
		three := s.track(slow)
		go func() {
			time.Sleep(5 * time.Second)
			s.markAuthenticated(peer.NewContext(context.Background(), &peer.Peer{Addr: slow.RemoteAddr()}))
		}()
		if err := read(three, 10*maxUnauthenticatedBytes); err != nil {
			t.Errorf("agent that authenticates late: %v", err)
		}
		if !unknown.closed.Load() || agent.closed.Load() {
			t.Errorf("after a while: stranger closed %t, agent %t", unknown.closed.Load(), agent.closed.Load())
		}
		many := make([]*endlessConn, maxUnauthenticatedConns+1)
		for i := range many {
			many[i] = raw(1000 + i)
			s.track(many[i])
			time.Sleep(time.Millisecond)
		}
		if !many[0].closed.Load() || many[1].closed.Load() || many[maxUnauthenticatedConns].closed.Load() {
			t.Error("the connection limit did not close exactly the oldest connection")
		}
		time.Sleep(authenticationTimeout)
		s.mu.Lock()
		defer s.mu.Unlock()
		if len(s.connsByRemoteAddr) != 0 {
			t.Errorf("%d connections are still tracked", len(s.connsByRemoteAddr))
		}
	})
}

func TestConnTracker_LimitsTotalBytesWithoutBlockingAgents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := connTracker{connsByRemoteAddr: map[string]*trackedConn{}}
		var read atomic.Int64
		buffer := make([]byte, 4<<10)
		for i := range maxUnauthenticatedConns - 1 {
			c := s.track(&endlessConn{remoteAddr: net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 1 + i}})
			go func() {
				for {
					n, err := c.Read(buffer)
					if err != nil {
						return
					}
					read.Add(int64(n))
				}
			}()
		}
		synctest.Wait()
		if limit := int64(maxTotalUnauthenticatedBytes + maxUnauthenticatedConns*(guaranteedReadBytes+
			len(buffer))); read.Load() > limit {
			t.Errorf("%d bytes were read of them, %d are the limit", read.Load(), limit)
		}
		agent := s.track(&endlessConn{remoteAddr: net.TCPAddr{IP: net.IPv4(10, 0, 0, 2), Port: 1}})
		start := time.Now()
		for range guaranteedReadBytes / len(buffer) {
			if _, err := agent.Read(buffer); err != nil || time.Since(start) > 0 {
				t.Fatalf("an agent that comes now waits %s: %v", time.Since(start), err)
			}
		}
		_ = agent.Close()
		time.Sleep(authenticationTimeout)
		synctest.Wait()
		if s.bytesRead != 0 {
			t.Errorf("%d bytes are still counted", s.bytesRead)
		}
	})
}
