package admin

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net"
	"net/http"
	"strings"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

// Pages are what people see of the bridge in a browser, below Path. They let people in by themselves.
type Console struct {
	// Path ends with a slash.
	Path string
	// Handler makes them.
	Handler func(ConsoleBackend) http.Handler
}

// Door is where pages let people in: whoever has shown a token calls the admin API through it, with the roles, the
// trail and the errors that its other callers have.
type ConsoleBackend struct {
	server *Server
	api    http.Handler
}

// Know tells whose token it is.
func (d ConsoleBackend) Authenticate(ctx context.Context, token string) (identity.Identity, error) {
	id, err := d.server.authenticate(ctx, strings.TrimSpace(token))
	if err != nil {
		d.server.opts.Log.Warn("login rejected", "reason", err.Error())
	}
	return id, err
}

// Enter is the context of what somebody does with a request. It ends when their token does; end must be called.
func (ConsoleBackend) RequestContext(r *http.Request, id identity.Identity) (ctx context.Context, cancel func()) {
	remote, _, _ := net.SplitHostPort(r.RemoteAddr)
	ctx, cancel = withTokenLifetime(r.Context(), id)
	return WithCaller(ctx, Caller{id, remote}), cancel
}

// API calls the admin API in this process, as whoever a context is of (Enter).
func (d ConsoleBackend) API() adminv1connect.AdminServiceClient {
	// Nothing crosses a network: to compress would be for nothing.
	return adminv1connect.NewAdminServiceClient(&http.Client{Transport: inProcessTransport{d.api}}, "http://bridge",
		connect.WithAcceptCompression("gzip", nil, nil))
}

// Encrypted tells whether a request came by TLS, to the bridge or to what stands before it.
func (ConsoleBackend) IsTLS(r *http.Request) bool {
	return isTLS(r) || r.Header.Get("X-Forwarded-Proto") == "https"
}

// inside carries requests to a handler of this process.
type inProcessTransport struct{ handler http.Handler }

// RoundTrip implements http.RoundTripper.
func (i inProcessTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body == nil {
		r.Body = http.NoBody
	}
	defer func() { _ = r.Body.Close() }()
	w := &bufferedResponse{header: http.Header{}}
	i.handler.ServeHTTP(w, r)
	return &http.Response{
		Status:        http.StatusText(cmp.Or(w.status, http.StatusOK)),
		StatusCode:    cmp.Or(w.status, http.StatusOK),
		Proto:         "HTTP/1.1",
		ProtoMajor:    1,
		ProtoMinor:    1,
		Header:        w.header,
		Body:          io.NopCloser(&w.body),
		ContentLength: int64(w.body.Len()),
		Request:       r,
	}, nil
}

// written is an answer that is held whole.
type bufferedResponse struct {
	header http.Header
	status int
	body   bytes.Buffer
}

// Header implements http.ResponseWriter.
func (w *bufferedResponse) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter.
func (w *bufferedResponse) WriteHeader(status int) { w.status = cmp.Or(w.status, status) }

// Write implements http.ResponseWriter.
func (w *bufferedResponse) Write(p []byte) (int, error) { return w.body.Write(p) }

// mountPages serves the pages, and leads browsers there that ask for nothing in particular.
func (s *Server) mountConsole(mux *http.ServeMux, api, fallback http.Handler) {
	console := s.opts.Console
	if console.Handler == nil {
		return
	}
	mux.Handle(console.Path, s.requireTLS(console.Handler(ConsoleBackend{s, api})))
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.Header.Get("Accept"), "text/html") {
			fallback.ServeHTTP(w, r)
			return
		}
		http.Redirect(w, r, console.Path, http.StatusFound)
	})
}
