package install

import (
	"errors"
	"net"
	"sync/atomic"
	"testing"

	"github.com/fairlead/fairlead/integration/install/relay"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// balancer is a layer 4 load balancer for one server.
type balancer struct {
	net.Listener

	accepted atomic.Int32
	serveErr chan error
}

// newBalancer forwards connections from address to target until the test ends or the balancer is closed. Use
// "127.0.0.1:0" for any free port.
func newBalancer(t *testing.T, address, target string) *balancer {
	t.Helper()
	listener, err := net.Listen("tcp", address)
	must.NoError(t, err)
	b := &balancer{Listener: listener, serveErr: make(chan error, 1)}
	go func() { b.serveErr <- relay.Serve(b, target) }()
	t.Cleanup(func() {
		_ = b.Close() // it may already be closed
		if err := <-b.serveErr; !errors.Is(err, net.ErrClosed) {
			t.Error(err)
		}
	})
	return b
}

func (b *balancer) Accept() (net.Conn, error) {
	c, err := b.Listener.Accept()
	if err == nil {
		b.accepted.Add(1)
	}
	return c, err
}
