package admin

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net/http"
	"strings"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin/adminclient"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
)

// Console is the web console, which is served under Path. It handles its own login.
type Console struct {
	// Path is the URL path of the console. It must end with a slash.
	Path string
	// Handler returns the console's HTTP handler.
	Handler func(ConsoleBackend) http.Handler
}

// ConsoleBackend gives the console access to the admin API on behalf of a logged-in user. Roles, the audit log and
// errors work as for any other client.
type ConsoleBackend struct {
	server *Server
	api    http.Handler
}

// Authenticate returns the identity for a token.
func (d ConsoleBackend) Authenticate(ctx context.Context, token string) (identity.Identity, error) {
	id, err := d.server.authenticate(ctx, strings.TrimSpace(token))
	if err != nil {
		d.server.opts.Log.Warn("login rejected", "reason", err.Error())
	}
	return id, err
}

// LogIn is like Authenticate, but also records the login in the audit log.
func (d ConsoleBackend) LogIn(r *http.Request, token string) (identity.Identity, error) {
	id, err := d.server.logIn(r, strings.TrimSpace(token), "console")
	if err != nil {
		d.server.opts.Log.Warn("login rejected", "reason", err.Error())
	}
	return id, err
}

// RequestContext returns the context for a request by the given user. The context is canceled when the user's token is
// revoked or expires. The caller must call cancel.
func (d ConsoleBackend) RequestContext(r *http.Request, id identity.Identity) (ctx context.Context, cancel func()) {
	ctx, cancel = withTokenLifetime(r.Context(), id)
	return WithCaller(ctx, d.server.newCaller(r, id)), cancel
}

// Admit is requestbudget.Budget.Admit for a request of a logged-in user. The calls to API need no further admission.
func (d ConsoleBackend) Admit(w http.ResponseWriter, r *http.Request) (release func(), err error) {
	return d.server.budget.Admit(w, r)
}

// DropUnusedRoles removes the Spinnaker roles that currently give a user access to no account.
func (d ConsoleBackend) DropUnusedRoles(access *identity.ReadAccess) {
	if declarations, complete := d.server.opts.Fleet.Accounts(); complete {
		access.DropUnusedRoles(declarations)
	}
}

// RecordDenial adds a change to the audit log that the console denied without calling the API. ctx must come from
// RequestContext.
func (d ConsoleBackend) RecordDenial(ctx context.Context, action, target string, err error) {
	d.server.opts.Audit.Record(ctx, &AccessDecision{Action: action, Target: target}, err)
}

// API returns an in-process client for the admin API. Each call runs as the user in its context (see RequestContext).
func (d ConsoleBackend) API() adminclient.Client {
	// Disable compression, which has no benefit within one process.
	return adminclient.New(&http.Client{Transport: inProcessTransport{d.api}}, "http://bridge",
		connect.WithAcceptCompression("gzip", nil, nil))
}

// IsTLS reports whether a request used TLS, either to the bridge or to a proxy in front of it.
func (ConsoleBackend) IsTLS(r *http.Request) bool {
	return isTLS(r) || r.Header.Get("X-Forwarded-Proto") == "https"
}

// inProcessTransport sends requests directly to an http.Handler.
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

// bufferedResponse is an http.ResponseWriter that holds the whole response in memory.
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

// mountConsole serves the console, and redirects browsers from the root path to it.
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
