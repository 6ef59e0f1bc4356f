package httpproxy_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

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
