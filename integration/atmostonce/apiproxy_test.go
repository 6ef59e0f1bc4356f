package atmostonce

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/testenv/httpproxy"
)

// apiProxy sits between an agent and a real API server. It can hold a request before the server receives it, or a
// response before the agent receives it. A write takes effect between these two points.
type apiProxy struct {
	*httpproxy.Proxy

	kubeconfig string

	mu     sync.Mutex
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
	g.Proxy = httpproxy.Start(t, httpproxy.Hooks{Request: g.serve, Response: func(r *http.Response) {
		if h := g.findHold(r.Request, true); h != nil {
			h.wait(r.Request.Context())
		}
	}})
	g.kubeconfig = g.WriteKubeconfig(t)
	return g
}

func (g *apiProxy) serve(w http.ResponseWriter, r *http.Request, next http.Handler) {
	if h := g.findHold(r, false); h != nil && !h.wait(r.Context()) {
		return
	}
	if r.Method != http.MethodGet && !strings.Contains(r.URL.Path, "selfsubject") {
		g.mu.Lock()
		g.writes = append(g.writes, r.Method+" "+r.URL.Path)
		g.mu.Unlock()
	}
	next.ServeHTTP(w, r)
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
