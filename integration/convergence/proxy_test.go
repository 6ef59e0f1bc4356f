package convergence

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv/httpproxy"
)

// apiProxy observes, holds and fails the requests of one account to its API server.
type apiProxy struct {
	kubeconfig string

	mu    sync.Mutex
	state proxyState
}

// proxyState belongs to one sequence.
type proxyState struct {
	name    string
	onWrite func(response []byte)
	// readFaults has an entry for each of the next reads and dry runs. A nil entry forwards the request.
	readFaults []http.HandlerFunc
	hold       *hold
	// failsJobs gives new Jobs an image that crashes, as a mutating webhook could.
	failsJobs   bool
	createdJobs int
}

// hold delays the response to a write that the API server has accepted.
type hold struct {
	// isForJob selects the creation of a Job instead of a write of any other resource.
	isForJob          bool
	reached, released chan struct{}
}

func (h *hold) release() { close(h.released) }

func newAPIProxy(t *testing.T, kubeconfig string) *apiProxy {
	p := &apiProxy{}
	proxy := httpproxy.Start(t, httpproxy.Hooks{Request: p.serve})
	must.NoError(t, proxy.SetKubeconfig(kubeconfig))
	p.kubeconfig = proxy.WriteKubeconfig(t)
	return p
}

func (p *apiProxy) withState(f func(*proxyState)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f(&p.state)
}

func (p *apiProxy) reset(name string, onWrite func([]byte)) {
	p.withState(func(s *proxyState) { *s = proxyState{name: name, onWrite: onWrite} })
}

func (p *apiProxy) holdNextWrite() *hold { return p.setHold(false) }

func (p *apiProxy) holdNextJob() *hold { return p.setHold(true) }

func (p *apiProxy) setHold(isForJob bool) *hold {
	h := &hold{isForJob: isForJob, reached: make(chan struct{}), released: make(chan struct{})}
	p.withState(func(s *proxyState) { s.hold = h })
	return h
}

func (p *apiProxy) failJobs() (stop func()) {
	p.withState(func(s *proxyState) { s.failsJobs = true })
	return func() { p.withState(func(s *proxyState) { s.failsJobs = false }) }
}

func (p *apiProxy) countJobs() (count int) {
	p.withState(func(s *proxyState) { count = s.createdJobs })
	return count
}

func (p *apiProxy) serve(w http.ResponseWriter, r *http.Request, next http.Handler) {
	isAccessCheck := strings.Contains(r.URL.Path, "selfsubject")
	if isAccessCheck {
		next.ServeHTTP(w, r)
		return
	}
	if r.Method != http.MethodGet && !r.URL.Query().Has("dryRun") {
		p.serveWrite(w, r, next)
		return
	}
	p.withState(func(s *proxyState) {
		if len(s.readFaults) > 0 && strings.Contains(r.URL.Path+"/", "/"+s.name+"/") {
			if s.readFaults[0] != nil {
				next = s.readFaults[0]
			}
			s.readFaults = s.readFaults[1:]
		}
	})
	next.ServeHTTP(w, r)
}

func (p *apiProxy) serveWrite(w http.ResponseWriter, r *http.Request, next http.Handler) {
	body, _ := io.ReadAll(r.Body) // The body is in memory.
	isJob := strings.Contains(r.URL.Path, "/jobs")
	p.withState(func(s *proxyState) {
		if isJob && s.failsJobs {
			body = bytes.ReplaceAll(body, []byte(jobImage), []byte(crashingJobImage))
		}
	})
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	r.Header.Del("Accept-Encoding")
	response := httptest.NewRecorder()
	next.ServeHTTP(response, r)
	var h *hold
	p.withState(func(s *proxyState) {
		if response.Code >= http.StatusMultipleChoices || r.Method == http.MethodDelete || s.onWrite == nil ||
			!bytes.Contains(response.Body.Bytes(), []byte(`"`+s.name+`"`)) {
			return
		}
		s.onWrite(response.Body.Bytes())
		if isJob && response.Code == http.StatusCreated {
			s.createdJobs++
		}
		if s.hold != nil && s.hold.isForJob == isJob {
			h, s.hold = s.hold, nil
		}
	})
	if h != nil {
		close(h.reached)
		select {
		case <-h.released:
		case <-r.Context().Done():
		}
	}
	maps.Copy(w.Header(), response.Header())
	w.WriteHeader(response.Code)
	_, _ = response.Body.WriteTo(w) // The agent may have been killed.
}

// transientErrors returns the ways in which a healthy API server or its load balancer fails single requests.
func transientErrors() map[string]http.HandlerFunc {
	status := func(code int, reason, message string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(code)
			_, _ = fmt.Fprintf(w,
				`{"apiVersion":"v1","kind":"Status","status":"Failure","code":%d,"reason":%q,"message":%q}`,
				code, reason, message)
		}
	}
	return map[string]http.HandlerFunc{
		"429": status(http.StatusTooManyRequests, "TooManyRequests", "too many requests"),
		"500": status(http.StatusInternalServerError, "", "etcdserver: leader changed"),
		"503": func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "no healthy upstream", http.StatusServiceUnavailable)
		},
		"504":   status(http.StatusGatewayTimeout, "Timeout", "request did not complete within the allotted timeout"),
		"reset": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	}
}
