// Package httplimitstest provides checks for servers that use httplimits.
package httplimitstest

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/test/bufconn"
)

// CheckPartialRequest sends a request that stalls in the middle of its body. It checks that the server responds with
// status and closes the connection. Otherwise such clients could exhaust the server's connections.
func CheckPartialRequest(t *testing.T, status string, serve func(ctx context.Context, listener net.Listener) error) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		listener := bufconn.Listen(4 << 10)
		ctx, stop := context.WithCancel(t.Context())
		serveErr := make(chan error, 1)
		go func() { serveErr <- serve(ctx, listener) }()
		c, err := listener.Dial()
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.WriteString(c, "POST /accounts HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 1000\r\n\r\nhalf")
		_ = c.SetReadDeadline(time.Now().Add(5 * time.Minute))
		text, err := io.ReadAll(c)
		if err != nil || !strings.HasPrefix(string(text), "HTTP/1.1 "+status) {
			t.Errorf("%q %v", text, err)
		}
		stop()
		if err := <-serveErr; err != nil {
			t.Error(err)
		}
	})
}
