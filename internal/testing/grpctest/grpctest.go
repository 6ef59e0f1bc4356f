// Package grpctest runs gRPC servers in tests.
package grpctest

import (
	"errors"
	"net"
	"sync"
	"testing"

	"google.golang.org/grpc"
)

// Serve runs server in the background until stop is called or the test ends. The test fails if the server ends for
// another reason.
func Serve(t testing.TB, server *grpc.Server, listener net.Listener) (stop func()) {
	t.Helper()
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	stop = sync.OnceFunc(func() {
		server.Stop()
		err := <-served
		if errors.Is(err, grpc.ErrServerStopped) {
			return // A short test can end before the server starts.
		}
		if err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return stop
}
