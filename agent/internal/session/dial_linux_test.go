package session

import (
	"net"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/internal/testing/must"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
)

// unresponsiveAddress returns an address that drops connection attempts like a deleted pod, because its accept queue is
// full.
func unresponsiveAddress(t *testing.T) string {
	t.Helper()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	socket, err := listener.SyscallConn()
	must.NoError(t, err)
	must.NoError(t, socket.Control(func(fd uintptr) { err = syscall.Listen(int(fd), 0) }))
	must.NoError(t, err)
	queued, err := net.Dial("tcp", listener.Addr().String())
	must.NoError(t, err)
	t.Cleanup(func() { _ = queued.Close() })
	return listener.Addr().String()
}

func TestDial_AbandonsUnresponsiveAddressWhileOperationsWait(t *testing.T) {
	t.Parallel()
	const reconnectTimeout = 15 * time.Second
	d := &dialer{cfg: Config{Plaintext: true, NoProxy: true}}
	conn, err := d.dial(unresponsiveAddress(t), nil)
	must.NoError(t, err)
	defer conn.Close()
	_, err = agentv1.NewAgentServiceClient(conn).Session(must.Context(t, reconnectTimeout))
	if status.Code(err) != codes.Unavailable {
		t.Errorf("got %v, want a failed connection", err)
	}
}
