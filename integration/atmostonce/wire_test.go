package atmostonce

import (
	"io"
	"net"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// wire is the connection between an agent and its bridge, which a test can cut and join again.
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

// through says where the wire goes, and returns where it begins.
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
				_, _ = io.Copy(pair[0], pair[1]) // until either side ends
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

// sever ends all connections and lets no new ones through until join.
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
