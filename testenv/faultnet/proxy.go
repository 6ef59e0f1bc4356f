package faultnet

import (
	"context"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Proxy is a TCP proxy that injects faults.
type Proxy struct {
	listener net.Listener
	wg       sync.WaitGroup
	// bytesUp and bytesDown count the forwarded bytes.
	bytesUp, bytesDown atomic.Int64

	mu         sync.Mutex
	targets    []string
	nextTarget int
	faults     Faults
	// changed is closed and replaced when the faults change.
	changed  chan struct{}
	open     map[*connection]bool
	accepted int
	closed   bool
}

// connection is a proxied connection: a client socket and an upstream socket.
type connection struct {
	client, upstream net.Conn
	target           string
	startedAt        time.Time
	lastActivity     atomic.Int64 // in Unix nanoseconds
	natExpired       atomic.Bool
	dropped          atomic.Bool
	closed           chan struct{}
	closeOnce        sync.Once
}

// Listen starts a proxy on address ("127.0.0.1:0" picks a port). The proxy forwards connections to the targets
// round-robin, and skips unreachable targets. The caller must close it.
func Listen(address string, targets ...string) (*Proxy, error) {
	listener, err := (&net.ListenConfig{}).Listen(context.Background(), "tcp", address)
	if err != nil {
		return nil, err
	}
	p := &Proxy{listener: listener, targets: targets, changed: make(chan struct{}), open: map[*connection]bool{}}
	p.wg.Go(p.accept)
	return p, nil
}

// Start starts a proxy that is closed at the end of the test.
func Start(t testing.TB, targets ...string) *Proxy {
	t.Helper()
	p, err := Listen("127.0.0.1:0", targets...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return p
}

// Close resets all connections and waits for the proxy's goroutines to exit.
func (p *Proxy) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	_ = p.listener.Close()
	p.Reset()
	p.wg.Wait()
}

// Address returns the listen address.
func (p *Proxy) Address() string { return p.listener.Addr().String() }

// SetTargets sets the targets for new connections.
func (p *Proxy) SetTargets(targets ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.targets = targets
}

// Intercept makes address the only target, and returns the address that clients must use instead. It keeps the targets
// if address is already the proxy's, so a configuration can be rewritten more than once.
func (p *Proxy) Intercept(address string) string {
	if address != p.Address() {
		p.SetTargets(address)
	}
	return p.Address()
}

// SetFaults replaces the injected faults. When dropping is turned off, connections that have lost bytes are reset,
// because their streams are corrupt.
func (p *Proxy) SetFaults(f Faults) {
	p.mu.Lock()
	p.faults = f
	close(p.changed)
	p.changed = make(chan struct{})
	p.mu.Unlock()
	if f.Cut {
		p.Reset()
	}
	if !f.DropUpstream && !f.DropDownstream {
		p.forEachConnection(func(c *connection) {
			if c.dropped.Load() && !c.natExpired.Load() {
				c.reset()
			}
		})
	}
}

// Reset resets all connections; new ones are accepted as before.
func (p *Proxy) Reset() { p.forEachConnection((*connection).reset) }

// OpenConnections returns the number of open connections to each target.
func (p *Proxy) OpenConnections() map[string]int {
	p.mu.Lock()
	defer p.mu.Unlock()
	counts := map[string]int{}
	for c := range p.open {
		counts[c.target]++
	}
	return counts
}

// Accepted returns the total number of connections that were forwarded.
func (p *Proxy) Accepted() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.accepted
}

// Bytes returns the number of bytes forwarded to targets and to clients.
func (p *Proxy) Bytes() (up, down int64) { return p.bytesUp.Load(), p.bytesDown.Load() }

func (p *Proxy) forEachConnection(f func(*connection)) {
	p.mu.Lock()
	all := make([]*connection, 0, len(p.open))
	for c := range p.open {
		all = append(all, c)
	}
	p.mu.Unlock()
	for _, c := range all {
		f(c)
	}
}

func (p *Proxy) currentFaults() (Faults, <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.faults, p.changed
}

func (p *Proxy) accept() {
	for {
		client, err := p.listener.Accept()
		if err != nil {
			return
		}
		p.wg.Go(func() { p.serve(client) })
	}
}

func (p *Proxy) serve(client net.Conn) {
	c := &connection{client: client, startedAt: time.Now(), closed: make(chan struct{})}
	c.lastActivity.Store(c.startedAt.UnixNano())
	if f, _ := p.currentFaults(); f.Cut || !p.dial(c) {
		c.reset()
		return
	}
	p.mu.Lock()
	rejected := p.closed || p.faults.Cut
	p.open[c] = true
	p.accepted++
	p.mu.Unlock()
	if rejected {
		c.reset()
	}
	var wg sync.WaitGroup
	wg.Go(func() { p.forward(c, c.upstream, c.client, &p.bytesUp, func(f Faults) bool { return f.DropUpstream }) })
	wg.Go(func() {
		p.forward(c, c.client, c.upstream, &p.bytesDown, func(f Faults) bool { return f.DropDownstream })
	})
	wg.Go(func() { p.enforceTimeouts(c) })
	wg.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.open, c)
}

// dial connects c to the next reachable target, and reports whether it succeeded.
func (p *Proxy) dial(c *connection) bool {
	p.mu.Lock()
	targets, first := p.targets, p.nextTarget
	p.nextTarget++
	p.mu.Unlock()
	for i := range targets {
		target := targets[(first+i)%len(targets)]
		upstream, err := (&net.Dialer{Timeout: 5 * time.Second}).DialContext(context.Background(), "tcp", target)
		if err == nil {
			c.upstream, c.target = upstream, target
			return true
		}
	}
	return false
}

// chunkSize is the maximum number of bytes that are forwarded in one write.
const chunkSize = 16 << 10

// forward copies data in one direction until the connection is closed.
func (p *Proxy) forward(c *connection, to, from net.Conn, count *atomic.Int64, shouldDrop func(Faults) bool) {
	defer c.close()
	line := startDelayLine(c, to, count)
	defer line.close()
	buffer := make([]byte, chunkSize)
	for {
		n, err := from.Read(buffer)
		if n > 0 {
			f, _ := p.currentFaults()
			if c.natExpired.Load() || shouldDrop(f) {
				c.dropped.Store(true)
				continue
			}
			c.lastActivity.Store(time.Now().UnixNano())
			if !c.sleep(f.chunkDelay(n)) {
				return
			}
			line.send(buffer[:n], f.Delay)
		}
		if err != nil {
			if f, _ := p.currentFaults(); !c.natExpired.Load() && !shouldDrop(f) {
				return
			}
			// The close is dropped like the data, so the other side is not notified.
			c.dropped.Store(true)
			<-c.closed
			return
		}
	}
}

// chunkDelay returns how long a chunk of the given size blocks the chunks that follow it.
func (f Faults) chunkDelay(bytes int) (delay time.Duration) {
	if f.BytesPerSecond > 0 {
		delay += time.Duration(bytes) * time.Second / time.Duration(f.BytesPerSecond)
	}
	if f.LossRate > 0 && rand.Float64() < f.LossRate {
		delay += f.retransmitDelay()
	}
	return delay
}

// sleep waits for d. It returns false if the connection is closed first.
func (c *connection) sleep(d time.Duration) bool {
	if d <= 0 {
		return true
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-c.closed:
		return false
	}
}

// enforceTimeouts applies MaxAge, IdleTimeout and NATTimeout to the connection.
func (p *Proxy) enforceTimeouts(c *connection) {
	for {
		f, changed := p.currentFaults()
		lastActivity := time.Unix(0, c.lastActivity.Load())
		var due time.Time
		for limit, from := range map[time.Duration]time.Time{f.MaxAge: c.startedAt, f.IdleTimeout: lastActivity,
			f.NATTimeout: lastActivity} {
			if at := from.Add(limit); limit > 0 && (due.IsZero() || at.Before(due)) {
				due = at
			}
		}
		var timer <-chan time.Time
		if !due.IsZero() && !c.natExpired.Load() {
			timer = time.After(time.Until(due))
		}
		select {
		case <-c.closed:
			return
		case <-changed:
		case now := <-timer:
			lastActivity := time.Unix(0, c.lastActivity.Load())
			switch {
			case f.MaxAge > 0 && now.Sub(c.startedAt) >= f.MaxAge:
				c.close()
			case f.IdleTimeout > 0 && now.Sub(lastActivity) >= f.IdleTimeout:
				c.reset()
			case f.NATTimeout > 0 && now.Sub(lastActivity) >= f.NATTimeout:
				c.natExpired.Store(true)
			}
		}
	}
}

// close closes the connection gracefully. In contrast, reset sends a TCP RST, as after a crash.
func (c *connection) close() {
	c.closeOnce.Do(func() { close(c.closed) })
	_ = c.client.Close()
	if c.upstream != nil {
		_ = c.upstream.Close()
	}
}

func (c *connection) reset() {
	for _, conn := range []net.Conn{c.client, c.upstream} {
		if tcp, ok := conn.(*net.TCPConn); ok && tcp != nil {
			_ = tcp.SetLinger(0)
		}
	}
	c.close()
}
