package httplimits

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestServe_LosesNoRequestDuringShutdown(t *testing.T) {
	const clients, rounds = 8, 20
	for range rounds {
		listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		var handled, responses, activeClients atomic.Int64
		server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(
			func(http.ResponseWriter, *http.Request) { handled.Add(1) })}
		serveErr := make(chan error, 1)
		// The grace period never ends, so the server stops only after every client has disconnected, however slow the
		// client is.
		go func() { serveErr <- serveWithGrace(ctx, server, listener, 100, time.Minute, time.Hour, nil) }()
		var wg sync.WaitGroup
		for range clients {
			wg.Go(func() {
				transport := &http.Transport{}
				defer transport.CloseIdleConnections()
				client := &http.Client{Transport: transport}
				for n := 1; ; n++ {
					request := httptest.NewRequestWithContext(t.Context(), http.MethodPost,
						"http://"+listener.Addr().String(), strings.NewReader("{}"))
					request.RequestURI = ""
					response, err := client.Do(request)
					// A listener that closes can reset a dial instead of refusing it. Either way, nothing was sent.
					if failure, ok := errors.AsType[*net.OpError](err); ok && failure.Op == "dial" {
						return
					}
					if err != nil {
						t.Errorf("request has an unknown outcome: %v", err)
						return
					}
					_ = response.Body.Close()
					responses.Add(1)
					if n == 10 {
						activeClients.Add(1)
					}
				}
			})
		}
		// Wait until every client is connected, because the kernel resets connections in the accept queue when the
		// listener closes.
		must.Eventually(t, time.Minute, "each client has ten responses", func() bool {
			return activeClients.Load() == clients
		})
		stop()
		if err := <-serveErr; err != nil {
			t.Error(err)
		}
		wg.Wait()
		if handled.Load() != responses.Load() {
			t.Errorf("%d of %d requests were answered", responses.Load(), handled.Load())
		}
	}
}

func TestServe_KeepsIdleConnectionsForGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const get, ok = "GET / HTTP/1.1\r\nHost: x\r\n\r\n", "HTTP/1.1 200 OK"
		p := &testServer{t: t, listener: bufconn.Listen(4 << 10), serveErr: make(chan error, 1),
			server: &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() { p.serveErr <- Serve(ctx, p.server, p.listener, 100, time.Hour, nil) }()
		late, idle := p.dial(get), p.dial(get)
		if readStatusLine(late) != ok || readStatusLine(idle) != ok {
			t.Fatal("the first requests failed")
		}
		time.Sleep(time.Second)
		stop()
		stopped := time.Now()
		time.Sleep(200 * time.Millisecond)
		_, err := io.WriteString(late, get)
		if got := readStatusLine(late); err != nil || got != ok {
			t.Errorf("a request during the grace period got %q, %v", got, err)
		}
		if err := <-p.serveErr; err != nil || time.Since(stopped) > time.Second {
			t.Errorf("with an idle connection, Serve returned %v after %s", err, time.Since(stopped))
		}
	})
}
