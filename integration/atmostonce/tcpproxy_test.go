package atmostonce

import (
	"io"
	"net"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// tcpProxy sits between an agent and its bridge, so that a test can break and restore their connection.
type tcpProxy struct {
	listener net.Listener

	mu      sync.Mutex
	target  string
	blocked bool
	conns   map[net.Conn]bool
	wg      sync.WaitGroup
}

func newTCPProxy(t *testing.T) *tcpProxy {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.NoError(t, err)
	w := &tcpProxy{listener: listener, conns: map[net.Conn]bool{}}
	w.wg.Go(w.accept)
	t.Cleanup(func() {
		_ = listener.Close()
		w.disconnect()
		w.wg.Wait()
	})
	return w
}

// forwardTo sets the proxy's target and returns its listen address.
func (w *tcpProxy) forwardTo(target string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if target != w.listener.Addr().String() {
		w.target = target
	}
	return w.listener.Addr().String()
}

func (w *tcpProxy) accept() {
	for {
		client, err := w.listener.Accept()
		if err != nil {
			return
		}
		w.mu.Lock()
		target, blocked := w.target, w.blocked
		w.mu.Unlock()
		upstream, err := net.Dial("tcp", target)
		if blocked || err != nil || !w.track(client, upstream) {
			_ = client.Close()
			if upstream != nil {
				_ = upstream.Close()
			}
			continue
		}
		for _, pair := range [][2]net.Conn{{client, upstream}, {upstream, client}} {
			w.wg.Go(func() {
				_, _ = io.Copy(pair[0], pair[1]) // until either side closes
				_, _ = pair[0].Close(), pair[1].Close()
			})
		}
	}
}

func (w *tcpProxy) track(conns ...net.Conn) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range conns {
		w.conns[c] = true
	}
	return !w.blocked
}

// disconnect closes all connections and rejects new connections until restore is called.
func (w *tcpProxy) disconnect() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.blocked = true
	for c := range w.conns {
		_ = c.Close()
	}
	clear(w.conns)
}

func (w *tcpProxy) restore() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.blocked = false
}
