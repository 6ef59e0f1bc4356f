package unreachable

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
)

func TestAddress_RefusesConnectionsAndListeners(t *testing.T) {
	address := Address(t)
	if _, err := new(net.Dialer).DialContext(t.Context(), "tcp", address); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("dial: got %v, want a refused connection", err)
	}
	if _, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("listen: got %v, want an address in use", err)
	}
}

func TestHost_FailsWithoutQuery(t *testing.T) {
	resolver := &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		t.Error("the resolver tried to contact a name server")
		return nil, errors.ErrUnsupported
	}}
	_, err := resolver.LookupIPAddr(t.Context(), Host)
	if failure, ok := errors.AsType[*net.DNSError](err); !ok || !failure.IsNotFound {
		t.Errorf("got %v, want no such host", err)
	}
}
