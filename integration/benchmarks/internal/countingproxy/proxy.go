// Package countingproxy measures the traffic between two programs.
package countingproxy

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
)

// Proxy forwards TCP connections and counts the bytes in both directions.
type Proxy struct {
	listener net.Listener
	target   string
	// bytesUp counts the bytes that clients send, and bytesDown the bytes that the target sends.
	bytesUp, bytesDown atomic.Int64

	mu    sync.Mutex
	conns map[net.Conn]bool
	wg    sync.WaitGroup
}

// New starts a proxy to target on a free loopback port.
func New(target string) *Proxy {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err) // no free port on the loopback address
	}
	w := &Proxy{listener: listener, target: target, conns: map[net.Conn]bool{}}
	w.wg.Go(w.accept)
	return w
}

// Address returns the address that the proxy listens on.
func (w *Proxy) Address() string { return w.listener.Addr().String() }

func (w *Proxy) accept() {
	for {
		client, err := w.listener.Accept()
		if err != nil {
			return
		}
		upstream, err := net.Dial("tcp", w.target)
		if err != nil {
			_ = client.Close()
			continue
		}
		w.mu.Lock()
		w.conns[client], w.conns[upstream] = true, true
		w.mu.Unlock()
		w.forward(upstream, client, &w.bytesUp)
		w.forward(client, upstream, &w.bytesDown)
	}
}

// Bytes returns the total number of bytes forwarded.
func (w *Proxy) Bytes() int64 { return w.bytesUp.Load() + w.bytesDown.Load() }

// BytesFromTarget returns the number of bytes that the target has sent.
func (w *Proxy) BytesFromTarget() int64 { return w.bytesDown.Load() }

func (w *Proxy) forward(to, from net.Conn, count *atomic.Int64) {
	w.wg.Go(func() {
		_, _ = io.Copy(to, io.TeeReader(from, countingWriter{count}))
		_ = to.Close()
		_ = from.Close()
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.conns, to)
		delete(w.conns, from)
	})
}

type countingWriter struct{ n *atomic.Int64 }

func (c countingWriter) Write(p []byte) (int, error) {
	c.n.Add(int64(len(p)))
	return len(p), nil
}

// Close stops the proxy and closes its connections.
func (w *Proxy) Close() error {
	err := w.listener.Close()
	w.mu.Lock()
	for c := range w.conns {
		_ = c.Close()
	}
	w.mu.Unlock()
	w.wg.Wait()
	return err
}
