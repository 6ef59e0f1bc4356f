package atmostonce

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// apiProxy sits between an agent and a real API server. It can hold a request before the server receives it, or a
// response before the agent receives it. A write takes effect between these two points.
type apiProxy struct {
	server *httptest.Server

	mu     sync.Mutex
	proxy  *httputil.ReverseProxy
	holds  []*hold
	writes []string // "METHOD path" of each mutating request
}

// hold delays matching requests or responses until it is released.
type hold struct {
	match      func(*http.Request) bool
	onResponse bool // hold the response instead of the request
	// arrived receives a value for each held request, and canceled for each request that its sender abandons. Closing
	// released lets all requests continue.
	arrived, canceled chan struct{}
	released          chan struct{}
	once              sync.Once
}

func newAPIProxy(t *testing.T) *apiProxy {
	g := &apiProxy{}
	g.server = httptest.NewServer(http.HandlerFunc(g.serve))
	t.Cleanup(func() {
		g.mu.Lock()
		holds := g.holds
		g.mu.Unlock()
		for _, h := range holds {
			h.release()
		}
		g.server.CloseClientConnections()
		g.server.Close()
	})
	return g
}

// connect forwards requests to the API server of an admin kubeconfig.
func (g *apiProxy) connect(kubeconfig string) error {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return err
	}
	transport, err := rest.TransportFor(config)
	if err != nil {
		return err
	}
	target, err := url.Parse(config.Host)
	if err != nil {
		return err
	}
	proxy := &httputil.ReverseProxy{
		Transport: transport, FlushInterval: -1,
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) },
		ModifyResponse: func(r *http.Response) error {
			if h := g.findHold(r.Request, true); h != nil {
				h.wait(r.Request.Context())
			}
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.proxy = proxy
	return nil
}

// writeKubeconfig writes a kubeconfig that points the agent at the proxy, and returns its path. The proxy authenticates
// to the API server.
func (g *apiProxy) writeKubeconfig(t *testing.T, dir string) string {
	t.Helper()
	file := filepath.Join(dir, strings.ReplaceAll(strings.TrimPrefix(g.server.URL, "http://"), ":", "-")+".kubeconfig")
	content := "apiVersion: v1\nkind: Config\ncurrent-context: c\ncontexts: [{name: c, context: {cluster: c, user: u}}]\nusers: [{name: u, user: {token: none}}]\n" +
		"clusters: [{name: c, cluster: {server: \"" + g.server.URL + "\"}}]\n"
	must.NoError(t, os.WriteFile(file, []byte(content), 0o600))
	return file
}

func (g *apiProxy) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body) // The server detects a closed connection only after the body is read.
	if err != nil {
		return
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	g.mu.Lock()
	proxy := g.proxy
	g.mu.Unlock()
	if proxy == nil {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	if h := g.findHold(r, false); h != nil && !h.wait(r.Context()) {
		return
	}
	if r.Method != http.MethodGet && !strings.Contains(r.URL.Path, "selfsubject") {
		g.mu.Lock()
		g.writes = append(g.writes, r.Method+" "+r.URL.Path)
		g.mu.Unlock()
	}
	proxy.ServeHTTP(w, r)
}

func (g *apiProxy) findHold(r *http.Request, onResponse bool) *hold {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, h := range g.holds {
		if h.onResponse == onResponse && h.match(r) {
			return h
		}
	}
	return nil
}

// wait blocks until the hold is released. It returns false if the sender cancels first.
func (h *hold) wait(ctx context.Context) bool {
	select {
	case h.arrived <- struct{}{}:
	default:
	}
	select {
	case <-h.released:
		return true
	case <-ctx.Done():
		select {
		case h.canceled <- struct{}{}:
		default:
		}
		return false
	}
}

func (h *hold) release() { h.once.Do(func() { close(h.released) }) }

// hold holds the requests with a method and a path substring, or their responses.
func (g *apiProxy) hold(t *testing.T, onResponse bool, method, path string) *hold {
	h := &hold{onResponse: onResponse, arrived: make(chan struct{}, 1000), canceled: make(chan struct{}, 1000),
		released: make(chan struct{}),
		match:    func(r *http.Request) bool { return r.Method == method && strings.Contains(r.URL.Path, path) }}
	g.mu.Lock()
	g.holds = append(g.holds, h)
	g.mu.Unlock()
	t.Cleanup(func() {
		h.release()
		g.mu.Lock()
		defer g.mu.Unlock()
		g.holds = slices.DeleteFunc(g.holds, func(other *hold) bool { return other == h })
	})
	return h
}

// countWrites counts the mutating requests with a method and a path substring that reached the API server.
func (g *apiProxy) countWrites(method, path string) (n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range g.writes {
		if strings.HasPrefix(c, method+" ") && strings.Contains(c, path) {
			n++
		}
	}
	return n
}
