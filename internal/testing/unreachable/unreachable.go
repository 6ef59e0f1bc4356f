// Package unreachable provides addresses for tests of failed connections. A connection attempt to these addresses
// reaches no other process, and sends no DNS query.
package unreachable

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// Host is a name whose lookup fails with "no such host", also in a child process. Its first label is longer than the 63
// bytes that a DNS query can hold, so no name server receives it. A client must not pass it to a proxy.
const Host = "this-label-is-too-long-for-a-dns-query-so-no-name-server-is-ever-asked.invalid"

// Address returns a loopback HOST:PORT that refuses connections until the test ends.
func Address(t testing.TB) string {
	t.Helper()
	address, socket, err := Reserve()
	must.NoError(t, err)
	t.Cleanup(func() { _ = socket.Close() })
	return address
}

// Reserve is like Address, for callers without a test. It binds a socket that never listens, so no other process can
// use the port until the caller closes the socket.
func Reserve() (address string, socket io.Closer, err error) {
	descriptor, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		return "", nil, fmt.Errorf("create a socket: %w", err)
	}
	syscall.CloseOnExec(descriptor)
	socket = os.NewFile(uintptr(descriptor), "reserved port")

	port, err := bindLoopback(descriptor)
	if err != nil {
		return "", nil, errors.Join(fmt.Errorf("reserve a loopback port: %w", err), socket.Close())
	}
	return fmt.Sprintf("127.0.0.1:%d", port), socket, nil
}

func bindLoopback(descriptor int) (port int, err error) {
	if err := syscall.Bind(descriptor, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		return 0, err
	}
	bound, err := syscall.Getsockname(descriptor)
	if err != nil {
		return 0, err
	}
	return bound.(*syscall.SockaddrInet4).Port, nil
}
