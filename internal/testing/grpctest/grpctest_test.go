package grpctest_test

import (
	"errors"
	"net"
	"testing"

	"google.golang.org/grpc"

	"github.com/fairlead/fairlead/internal/testing/grpctest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestServe_AcceptsStopBeforeStart(t *testing.T) {
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must.NoError(t, err)
	server := grpc.NewServer()
	server.Stop()

	stop := grpctest.Serve(t, server, listener)
	stop()

	if err := listener.Close(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("the listener was still open: Close returned %v", err)
	}
}
