package robustness

import (
	"bytes"
	"context"
	"hash/fnv"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/testenv/httpproxy"
)

// maxWriteDelay limits how long apiProxy delays a request or a response.
const maxWriteDelay = 1500 * time.Millisecond

// apiProxy sits between agents and a real API server. It records each write with the API server's response, even if
// the agent no longer waits for that response. A write takes effect between the request and the response, and the
// proxy can hold either.
type apiProxy struct {
	*httpproxy.Proxy

	kubeconfig string
	// delaysWrites delays a third of the requests and a third of the responses.
	delaysWrites atomic.Bool
	// losesResponses closes the connection instead of responding to a write.
	losesResponses atomic.Bool
	// pendingWrites counts the writes that the API server has not answered yet.
	pendingWrites atomic.Int32
	logs          endlessLogs

	mu     sync.Mutex
	holds  []*hold
	writes []write
	// watches has the function that ends each open watch.
	watches map[*http.Request]context.CancelFunc
	// watchesResumed is nil unless watches are suspended.
	watchesResumed chan struct{}
}

// write is a mutating request that the API server has received.
type write struct {
	receivedAt   time.Time
	method, path string
	body         []byte
	status       int
}

func (w write) hasEffect() bool { return w.status < http.StatusMultipleChoices }

func newAPIProxy(t *testing.T) *apiProxy {
	p := &apiProxy{watches: map[*http.Request]context.CancelFunc{}}
	p.Proxy = httpproxy.Start(t, httpproxy.Hooks{Request: p.serve})
	p.kubeconfig = p.WriteKubeconfig(t)
	return p
}

func (p *apiProxy) serve(w http.ResponseWriter, r *http.Request, next http.Handler) {
	if h := p.findHold(r, holdRequest); h != nil && !h.wait(r.Context()) {
		return
	}
	switch {
	case r.URL.Query().Has("watch"):
		p.serveWatch(w, r, next)
	case strings.HasSuffix(r.URL.Path, "/log"):
		p.logs.ServeHTTP(w, r)
	case r.Method == http.MethodGet, strings.Contains(r.URL.Path, "selfsubject"):
		next.ServeHTTP(w, r)
	default:
		p.serveWrite(w, r, next)
	}
}

func (p *apiProxy) serveWrite(w http.ResponseWriter, r *http.Request, next http.Handler) {
	body, _ := io.ReadAll(r.Body) // httpproxy has buffered the body.
	received := write{receivedAt: time.Now(), method: r.Method, path: r.URL.Path, body: body}
	requestDelay, responseDelay := p.chooseDelays(received)

	p.pendingWrites.Add(1)
	time.Sleep(requestDelay)
	forwarded := r.WithContext(context.WithoutCancel(r.Context()))
	forwarded.Body = io.NopCloser(bytes.NewReader(body))
	response := httptest.NewRecorder()
	next.ServeHTTP(response, forwarded)
	received.status = response.Code
	p.mu.Lock()
	p.writes = append(p.writes, received)
	p.mu.Unlock()
	p.pendingWrites.Add(-1)

	time.Sleep(responseDelay)
	if h := p.findHold(r, holdResponse); h != nil && !h.wait(r.Context()) {
		return
	}
	if p.losesResponses.Load() {
		panic(http.ErrAbortHandler)
	}
	maps.Copy(w.Header(), response.Header())
	w.WriteHeader(response.Code)
	_, _ = response.Body.WriteTo(w) // The agent may be gone.
}

// chooseDelays depends only on the request, so that a seed repeats the delays.
func (p *apiProxy) chooseDelays(w write) (request, response time.Duration) {
	if !p.delaysWrites.Load() {
		return 0, 0
	}
	hash := fnv.New64a()
	_, _ = hash.Write(append([]byte(w.path), w.body...))
	delay := time.Duration(hash.Sum64() % uint64(maxWriteDelay))
	switch hash.Sum64() >> 32 % 3 {
	case 0:
		return delay, 0
	case 1:
		return 0, delay
	default:
		return 0, 0
	}
}

func (p *apiProxy) listWrites() []write {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.writes)
}

// suspendWatches ends all watches, and holds new ones until resume is called. The held watches then expire, so the
// agent has missed changes and must list again.
func (p *apiProxy) suspendWatches() (resume func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	resumed := make(chan struct{})
	p.watchesResumed = resumed
	for _, cancel := range p.watches {
		cancel()
	}
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.watchesResumed = nil
		close(resumed)
	}
}

func (p *apiProxy) serveWatch(w http.ResponseWriter, r *http.Request, next http.Handler) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	p.mu.Lock()
	resumed := p.watchesResumed
	p.watches[r] = cancel
	p.mu.Unlock()
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.watches, r)
	}()

	if resumed == nil {
		next.ServeHTTP(w, r.WithContext(ctx))
		return
	}
	select {
	case <-resumed:
	case <-ctx.Done():
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = io.WriteString(w, expiredEvent) // The agent may be gone.
}

// expiredEvent fakes the API server's response to a compacted version. Its watch cache outlasts a real compaction.
const expiredEvent = `{"type":"ERROR","object":{"kind":"Status","apiVersion":"v1","status":"Failure",` +
	`"message":"too old resource version","reason":"Expired","code":410}}` + "\n"
