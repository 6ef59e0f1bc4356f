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
type Pages struct {
	// Path ends with a slash.
	Path string
	// Handler makes them.
	Handler func(Door) http.Handler
}

// Door is where pages let people in: whoever has shown a token calls the admin API through it, with the roles, the
// trail and the errors that its other callers have.
type Door struct {
	server *Server
	api    http.Handler
}

// Know tells whose token it is.
func (d Door) Know(ctx context.Context, token string) (identity.Identity, error) {
	id, err := d.server.know(ctx, strings.TrimSpace(token))
	if err != nil {
		d.server.o.Log.Warn("login rejected", "reason", err.Error())
	}
	return id, err
}

// Enter is the context of what somebody does with a request. It ends when their token does; end must be called.
func (Door) Enter(r *http.Request, who identity.Identity) (ctx context.Context, end func()) {
	remote, _, _ := net.SplitHostPort(r.RemoteAddr)
	ctx, end = during(r.Context(), who)
	return WithCaller(ctx, Caller{who, remote}), end
}

// API calls the admin API in this process, as whoever a context is of (Enter).
func (d Door) API() adminv1connect.AdminServiceClient {
	// Nothing crosses a network: to compress would be for nothing.
	return adminv1connect.NewAdminServiceClient(&http.Client{Transport: inside{d.api}}, "http://bridge",
		connect.WithAcceptCompression("gzip", nil, nil))
}

// Encrypted tells whether a request came by TLS, to the bridge or to what stands before it.
func (Door) Encrypted(r *http.Request) bool {
	return encrypted(r) || r.Header.Get("X-Forwarded-Proto") == "https"
}

// inside carries requests to a handler of this process.
type inside struct{ handler http.Handler }

// RoundTrip implements http.RoundTripper.
func (i inside) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body == nil {
		r.Body = http.NoBody
	}
	defer func() { _ = r.Body.Close() }()
	w := &written{header: http.Header{}}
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
type written struct {
	header http.Header
	status int
	body   bytes.Buffer
}

// Header implements http.ResponseWriter.
func (w *written) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter.
func (w *written) WriteHeader(status int) { w.status = cmp.Or(w.status, status) }

// Write implements http.ResponseWriter.
func (w *written) Write(p []byte) (int, error) { return w.body.Write(p) }

// mountPages serves the pages, and leads browsers there that ask for nothing in particular.
func (s *Server) mountPages(mux *http.ServeMux, api, other http.Handler) {
	pages := s.o.Pages
	if pages.Handler == nil {
		return
	}
	mux.Handle(pages.Path, s.shielded(pages.Handler(Door{s, api})))
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.Header.Get("Accept"), "text/html") {
			other.ServeHTTP(w, r)
			return
		}
		http.Redirect(w, r, pages.Path, http.StatusFound)
	})
}
