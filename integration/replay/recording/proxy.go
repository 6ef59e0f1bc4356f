package recording

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync"

	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
)

// Proxy forwards the plugin's calls to a bridge. It keeps the bodies of the calls that belong to operations, and no
// headers.
type Proxy struct {
	bridge *httputil.ReverseProxy

	mu    sync.Mutex
	calls []*call
}

type call struct {
	procedure         string
	request, response []byte
}

// NewProxy returns a proxy for the plugin endpoint of a bridge.
func NewProxy(bridge *url.URL) *Proxy {
	return &Proxy{bridge: &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(bridge) }, FlushInterval: -1,
	}}
}

// ServeHTTP implements http.Handler.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case clouddriverv1connect.ClouddriverServiceExecuteProcedure,
		clouddriverv1connect.ClouddriverServiceRolloutProcedure,
		clouddriverv1connect.ClouddriverServiceReportTaskPollsProcedure:
		body, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		c := &call{procedure: r.URL.Path, request: body}
		p.mu.Lock()
		p.calls = append(p.calls, c)
		p.mu.Unlock()
		r.Body, w = io.NopCloser(bytes.NewReader(body)), &teeWriter{ResponseWriter: w, proxy: p, call: c}
	}
	p.bridge.ServeHTTP(w, r)
}

// snapshot returns the calls so far, in the order in which they started.
func (p *Proxy) snapshot() (calls []call) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.calls {
		calls = append(calls, *c)
	}
	return calls
}

// teeWriter records a response before the plugin receives it.
type teeWriter struct {
	http.ResponseWriter

	proxy *Proxy
	call  *call
}

func (w *teeWriter) Write(data []byte) (int, error) {
	w.proxy.mu.Lock()
	w.call.response = append(w.call.response, data...)
	w.proxy.mu.Unlock()
	return w.ResponseWriter.Write(data)
}

// Unwrap lets the reverse proxy flush each frame.
func (w *teeWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
