// Package admin serves a bridge's admin endpoint: the admin API (Connect and REST), the health endpoints and pprof.
//
// Except for the health endpoints, requests must use TLS or come from the same host. Except for the CA certificate and
// the login settings, they must also carry a token. The token is the one in the bridge's token file, a user token with
// a role, or a token from an identity provider. Most reads are served from memory, so they work while the database is
// unavailable. Changes and token lists require the database.
//
// A team role sees only some accounts. It is denied every procedure and route that is not declared to apply
// VisibilityFromContext to its response.
package admin

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"runtime/debug"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/base/protolimit"
	"github.com/fairlead/fairlead/bridge/internal/base/requestbudget"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/sso"
	"github.com/fairlead/fairlead/internal/httplimits"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/wake"
)

const (
	maxRequestBytes = limits.RequestBytes // large enough for a manifest on kubectl's standard input
	shutdownTimeout = 5 * time.Second
	// canceledRequestTimeout is how long the requests that a shutdown has canceled may take to return.
	canceledRequestTimeout = 3 * time.Second
	// maxConnections limits the connections to one port. Each running CLI command uses one connection, and scripts keep
	// their connections open.
	maxConnections = limits.AdminConnections
	// streamWindowBytes keeps a queued HTTP/2 request from filling the window that its whole connection shares.
	streamWindowBytes = 64 << 10
)

// Options configures a Server.
type Options struct {
	Address   string
	TokenFile string
	// Certificate returns the TLS server certificate. AllowPlaintext allows requests from other hosts without TLS.
	Certificate    func() (*tls.Certificate, error)
	AllowPlaintext bool
	Tokens         *identity.TokenManager
	// OIDC authenticates tokens from identity providers. It is nil if none is configured.
	OIDC *identity.OIDCAuthenticator
	// SSO reads the claims that ID tokens lack. It is nil if single sign-on is disabled.
	SSO *sso.Client
	// CLILogin is what "fairlead login" needs to reach an identity provider. It is nil if the CLI has no client.
	CLILogin *sso.Settings
	Audit    *Auditor
	Probes   Probes
	// Fleet determines what the team roles can see.
	Fleet identity.Fleet
	// NewConnectHandler returns the handler of the Connect API. It hides the service's interface, which is slow to
	// compile (see package adminclient).
	NewConnectHandler func(...connect.HandlerOption) (path string, handler http.Handler)
	// Routes implements the REST API.
	Routes []Route
	// Console is the web console. It is disabled if it has no handler.
	Console Console
	Log     *slog.Logger
}

// Server serves the admin endpoint.
type Server struct {
	opts       Options
	adminToken string
	budget     *requestbudget.Budget
}

// New returns a Server. It reads the token file, and creates the file if it does not exist.
func New(opts Options) (*Server, error) {
	token, err := readOrCreateToken(opts.TokenFile)
	if err != nil {
		return nil, fmt.Errorf("admin.tokenFile: %w", err)
	}
	return &Server{opts: opts, adminToken: token, budget: requestbudget.ForAdmin()}, nil
}

// Run listens and serves until ctx is done.
func (s *Server) Run(ctx context.Context) error {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", s.opts.Address)
	if err != nil {
		return fmt.Errorf("admin.address: %w", err)
	}
	s.opts.Log.Info("listening for admin API requests", "address", listener.Addr().String(), "tokenFile",
		s.opts.TokenFile)
	if s.opts.AllowPlaintext {
		s.opts.Log.Warn("admin.plaintext is set: user tokens and kubeconfigs may cross the network unencrypted",
			"address", listener.Addr().String())
	}
	return s.serve(ctx, listener, s.Handler())
}

func (s *Server) serve(ctx context.Context, listener net.Listener, handler http.Handler) error {
	// Prefer HTTP/1.1. This port and the agent port have the same certificate, so "fairlead doctor" uses the negotiated
	// protocol to distinguish them.
	tlsConfig := &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1", "h2"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return s.opts.Certificate() }}
	return Serve(ctx, sniffingListener{listener, tlsConfig}, handler, s.opts.Log)
}

// Handler returns the HTTP handler for the whole endpoint.
func (s *Server) Handler() http.Handler {
	authenticated := http.NewServeMux()
	path, api := s.opts.NewConnectHandler(
		protolimit.HandlerOption(maxRequestBytes),
		connect.WithInterceptors(authzInterceptor{s.opts.Audit}, limitLists()),
		connect.WithRecover(func(_ context.Context, spec connect.Spec, _ http.Header, p any) error {
			s.opts.Log.Error("panic while handling a request", "procedure", spec.Procedure,
				"panic", p, "stack", string(debug.Stack()))
			return connect.NewError(connect.CodeInternal, errors.New("internal error; see the bridge log"))
		}))
	authenticated.Handle(path, s.budget.Limit(api))
	MountRoutes(authenticated, s.opts.Audit, withBudget(s.budget, s.opts.Routes))
	authenticated.HandleFunc("/debug/pprof/", requireOperator(pprof.Index))
	authenticated.HandleFunc("/debug/pprof/cmdline", requireOperator(pprof.Cmdline))
	authenticated.HandleFunc("/debug/pprof/profile", requireOperator(pprof.Profile))
	authenticated.HandleFunc("/debug/pprof/symbol", requireOperator(pprof.Symbol))
	authenticated.HandleFunc("/debug/pprof/trace", requireOperator(pprof.Trace))

	mux := http.NewServeMux()
	s.mountProbes(mux)
	mux.Handle("GET /ca.crt", s.requireTLS(http.HandlerFunc(s.serveCA)))
	fallback := s.requireTLS(s.requireAuth(authenticated))
	mux.Handle("/", fallback)
	s.mountLogin(mux)
	s.mountConsole(mux, api, fallback)
	return mux
}

// Serve serves HTTP/1.1 and unencrypted HTTP/2 until ctx is done. It closes the listener.
func Serve(ctx context.Context, listener net.Listener, handler http.Handler, log *slog.Logger) error {
	protocols := &http.Protocols{}
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	var running atomic.Int64
	defer awaitHandlers(ctx, &running)
	server := &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			running.Add(1)
			defer running.Add(-1)
			handler.ServeHTTP(w, r)
		}),
		Protocols:         protocols,
		HTTP2:             &http.HTTP2Config{MaxReceiveBufferPerStream: streamWindowBytes},
		ConnContext:       withConn,
		ReadHeaderTimeout: 10 * time.Second,
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    16 << 10,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	if err := httplimits.Serve(ctx, server, listener, maxConnections, shutdownTimeout, nil); err != nil {
		return fmt.Errorf("cannot serve %s: %w", listener.Addr(), err)
	}
	return nil
}

// awaitHandlers lets canceled requests stop their rollouts and write the audit log before the database is closed.
func awaitHandlers(ctx context.Context, running *atomic.Int64) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), canceledRequestTimeout)
	defer cancel()
	for range wake.NowAndEvery(ctx, 10*time.Millisecond) {
		if running.Load() == 0 {
			return
		}
	}
}
