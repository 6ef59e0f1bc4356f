package httpproxy_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv/httpproxy"
)

func TestProxy_AppliesHooksAndRotatesTargets(t *testing.T) {
	startTarget := func(name string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			_, _ = fmt.Fprintf(w, "%s %s %s", name, r.Header.Get("X-Hook"), body)
		}))
		t.Cleanup(server.Close)
		return server.URL
	}
	p := httpproxy.Start(t, httpproxy.Hooks{
		Request: func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			r.Header.Set("X-Hook", "header")
			next.ServeHTTP(w, r)
		},
		Response: func(r *http.Response) { r.StatusCode = http.StatusAccepted },
	})
	expect := func(want string) {
		t.Helper()
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, p.URL, strings.NewReader("body"))
		must.NoError(t, err)
		response, err := http.DefaultClient.Do(request)
		must.NoError(t, err)
		defer func() { _ = response.Body.Close() }()
		body, err := io.ReadAll(response.Body)
		must.NoError(t, err)
		if got := fmt.Sprintf("%d %s", response.StatusCode, body); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	expect("503 the proxy has no valid target")
	p.SetTargets(startTarget("a"), startTarget("b"))
	for _, name := range []string{"a", "b", "a"} {
		expect("202 " + name + " header body")
	}
}

// HTTP/2 ends a canceled stream in the background, so its connection may not be idle yet when the proxy stops.
func TestProxy_ClosesAPIServerConnectionWithUnfinishedResponse(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}))
	closed := make(chan struct{}, 1)
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateClosed {
			closed <- struct{}{}
		}
	}
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()

	config := &rest.Config{Host: server.URL, TLSClientConfig: rest.TLSClientConfig{Insecure: true}}
	// These hooks keep the stream open after the client has its response.
	streamCtx, endStream := context.WithCancel(t.Context())
	defer endStream()
	hooks := httpproxy.Hooks{
		Request: func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			next.ServeHTTP(w, r.WithContext(streamCtx))
		},
		Response: func(r *http.Response) { r.Body = http.NoBody },
	}
	t.Run("use a proxy", func(t *testing.T) {
		p := httpproxy.Start(t, hooks)
		must.NoError(t, p.SetAPIServer(config))
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, p.URL, nil)
		must.NoError(t, err)
		response, err := http.DefaultClient.Do(request)
		must.NoError(t, err)
		must.NoError(t, response.Body.Close())
	})
	must.Receive(t, 10*time.Second, "the end of the connection to the API server", closed)
}
