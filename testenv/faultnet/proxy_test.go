package faultnet_test

import (
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// startEchoServer starts a server that sends its name and then echoes its input. It returns the address.
func startEchoServer(t *testing.T, name string) string {
	t.Helper()
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must.NoError(t, err)
	var all sync.WaitGroup
	all.Go(func() {
		for {
			c, err := listener.Accept()
			if err != nil {
				return
			}
			all.Go(func() {
				defer func() { _ = c.Close() }()
				_, _ = c.Write([]byte(name))
				_, _ = io.Copy(c, c)
			})
		}
	})
	t.Cleanup(func() { _ = listener.Close(); all.Wait() })
	return listener.Addr().String()
}

type client struct {
	t    *testing.T
	conn net.Conn
}

func dial(t *testing.T, p *faultnet.Proxy) *client {
	t.Helper()
	conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", p.Address())
	must.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return &client{t, conn}
}

// read reads n bytes within timeout.
func (c *client) read(n int, timeout time.Duration) (string, error) {
	c.t.Helper()
	must.NoError(c.t, c.conn.SetReadDeadline(time.Now().Add(timeout)))
	buffer := make([]byte, n)
	n, err := io.ReadFull(c.conn, buffer)
	return string(buffer[:n]), err
}

// readGreeting consumes the target's name.
func (c *client) readGreeting() {
	c.t.Helper()
	if _, err := c.read(1, testTimeout); err != nil {
		c.t.Fatal(err)
	}
}

func (c *client) write(text string) {
	_, _ = c.conn.Write([]byte(text)) // a write to a broken connection may fail
}

const (
	testTimeout = time.Minute
	shortDelay  = 100 * time.Millisecond
)

func (c *client) assertEcho(text string) {
	c.t.Helper()
	c.write(text)
	if got, err := c.read(len(text), testTimeout); got != text {
		c.t.Fatalf("read %q, %v", got, err)
	}
}

func isTimeout(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout()
}

func TestProxy_BalancesAcrossReachableTargets(t *testing.T) {
	p := faultnet.Start(t, startEchoServer(t, "a"), startEchoServer(t, "b"))
	names := ""
	for range 4 {
		name, err := dial(t, p).read(1, testTimeout)
		must.NoError(t, err)
		names += name
	}
	if names != "abab" {
		t.Errorf("targets were %s", names)
	}
	if p.Accepted() != 4 || len(p.OpenConnections()) != 2 {
		t.Errorf("%d accepted, open %v", p.Accepted(), p.OpenConnections())
	}
	p.SetTargets(unreachable.Address(t), startEchoServer(t, "c"))
	for range 2 {
		if name, err := dial(t, p).read(1, testTimeout); name != "c" {
			t.Errorf("%q, %v", name, err)
		}
	}
}

func TestProxy_CutResetsAndRejectsConnections(t *testing.T) {
	p := faultnet.Start(t, startEchoServer(t, "a"))
	c := dial(t, p)
	c.readGreeting()
	c.assertEcho("hello")
	p.SetFaults(faultnet.Faults{Cut: true})
	if _, err := c.read(1, testTimeout); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the open connection: %v", err)
	}
	if conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", p.Address()); err == nil {
		if _, err := (&client{t, conn}).read(1, testTimeout); err == nil || isTimeout(err) {
			t.Errorf("a new connection: %v", err)
		}
		_ = conn.Close()
	}
	p.SetFaults(faultnet.Faults{})
	c = dial(t, p)
	c.readGreeting()
	c.assertEcho("again")
}

func TestProxy_HalfOpenConnectionDropsData(t *testing.T) {
	for name, f := range map[string]faultnet.Faults{"up": {DropUpstream: true}, "down": {DropDownstream: true}} {
		t.Run(name, func(t *testing.T) {
			p := faultnet.Start(t, startEchoServer(t, "a"))
			c := dial(t, p)
			c.readGreeting()
			p.SetFaults(f)
			c.write("lost")
			must.Eventually(t, testTimeout, "the proxy has dropped the bytes", p.HasDroppedBytes)
			if got, err := c.read(1, shortDelay); got != "" || !isTimeout(err) {
				t.Errorf("read %q, %v", got, err)
			}
			p.SetFaults(faultnet.Faults{})
			if _, err := c.read(1, testTimeout); err == nil || isTimeout(err) {
				t.Errorf("a connection that lost bytes was not reset: %v", err)
			}
		})
	}
}

func TestProxy_EnforcesConnectionTimeouts(t *testing.T) {
	for name, c := range map[string]struct {
		faults faultnet.Faults
		quiet  bool
	}{"age": {faultnet.Faults{MaxAge: shortDelay}, false}, "idle": {faultnet.Faults{IdleTimeout: shortDelay}, false},
		"forgotten": {faultnet.Faults{NATTimeout: shortDelay}, true}} {
		t.Run(name, func(t *testing.T) {
			p := faultnet.Start(t, startEchoServer(t, "a"))
			conn := dial(t, p)
			conn.readGreeting()
			p.SetFaults(c.faults)
			if !c.quiet {
				if _, err := conn.read(1, testTimeout); err == nil || isTimeout(err) {
					t.Errorf("the connection is still open: %v", err)
				}
				return
			}
			must.Eventually(t, testTimeout, "the NAT mapping has expired", p.HasExpiredNATMapping)
			if _, err := conn.read(1, shortDelay); !isTimeout(err) {
				t.Fatalf("the connection was not dropped silently: %v", err)
			}
			p.SetFaults(faultnet.Faults{})
			conn.write("x")
			if _, err := conn.read(1, shortDelay); !isTimeout(err) {
				t.Errorf("read from an expired connection returned %v, want a timeout", err)
			}
		})
	}
}

func TestProxy_SlowLossyNetworkDeliversAllData(t *testing.T) {
	p := faultnet.Start(t, startEchoServer(t, "a"))
	c := dial(t, p)
	c.readGreeting()
	p.SetFaults(faultnet.Faults{Delay: 20 * time.Millisecond, LossRate: 0.3, RetransmitDelay: 30 * time.Millisecond,
		BytesPerSecond: 4 << 20})
	text := strings.Repeat("0123456789", 10_000)
	began := time.Now()
	sent := make(chan struct{})
	go func() { defer close(sent); c.write(text) }()
	got, err := c.read(len(text), testTimeout)
	<-sent
	if got != text {
		t.Fatalf("%d of %d bytes, %v", len(got), len(text), err)
	}
	if took := time.Since(began); took < 60*time.Millisecond {
		t.Errorf("it took only %s", took)
	}
}
