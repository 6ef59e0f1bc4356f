// Package admin is what operators, probes and the command line call on a bridge: the admin API (Connect), health
// endpoints and profiles.
//
// Everything but the health endpoints comes by TLS or from this host, and needs a token: that of a file that the bridge
// makes, one with a role, or an identity provider's. Answers come from what the bridge knows, so that they come while
// the database is away; only what changes something, and lists of tokens, need it.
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
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/internal/httplimits"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

const (
	maxRequestBytes = limits.RequestBytes // a manifest on kubectl's standard input
	shutdownTimeout = 5 * time.Second
	// maximumConnections bounds the connections of a port: each command under way has one, and scripts keep theirs.
	maxConnections = limits.AdminConnections
)

// Options is what a Server is made of.
type Options struct {
	Address   string
	TokenFile string
	// Certificate is what callers by TLS are shown. Plaintext: other hosts may do without.
	Certificate func() (*tls.Certificate, error)
	Plaintext   bool
	Tokens      *identity.TokenManager
	// People knows tokens of an identity provider; nil: none is set up.
	OIDC   *identity.OIDCAuthenticator
	Audit  *Audit
	Probes Probes
	// Procedures and Routes are what the rooms of the bridge serve, by Connect and by REST.
	Procedures adminv1connect.AdminServiceHandler
	Routes     []Route
	// Pages are for browsers; without a handler there are none.
	Console Console
	Log     *slog.Logger
}

// Server answers operators and probes.
type Server struct {
	opts  Options
	token string
}

// New checks the options and reads the token, which it makes if there is none.
func New(opts Options) (*Server, error) {
	token, err := readOrCreateToken(opts.TokenFile)
	if err != nil {
		return nil, fmt.Errorf("admin.tokenFile: %w", err)
	}
	return &Server{opts: opts, token: token}, nil
}

// Run listens and serves until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", s.opts.Address)
	if err != nil {
		return fmt.Errorf("admin.address: %w", err)
	}
	s.opts.Log.Info("listening for admin API requests", "address", listener.Addr().String(), "tokenFile",
		s.opts.TokenFile)
	if s.opts.Plaintext {
		s.opts.Log.Warn("admin.plaintext is set: user tokens and kubeconfigs may cross the network unencrypted",
			"address", listener.Addr().String())
	}
	return s.serve(ctx, listener)
}

func (s *Server) serve(ctx context.Context, listener net.Listener) error {
	// HTTP/1.1 where the caller leaves the choice: that is how "fairlead doctor" tells this port from the agents',
	// which has the same certificate.
	tlsConfig := &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1", "h2"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return s.opts.Certificate() }}
	return Serve(ctx, sniffingListener{listener, tlsConfig}, s.Handler(), s.opts.Log)
}

// Handler is the whole endpoint without a listener.
func (s *Server) Handler() http.Handler {
	authenticated := http.NewServeMux()
	path, api := adminv1connect.NewAdminServiceHandler(s.opts.Procedures,
		connect.WithReadMaxBytes(maxRequestBytes),
		connect.WithInterceptors(authzInterceptor{s.opts.Audit}),
		connect.WithRecover(func(_ context.Context, spec connect.Spec, _ http.Header, p any) error {
			s.opts.Log.Error("panic while handling a request", "procedure", spec.Procedure,
				"panic", p, "stack", string(debug.Stack()))
			return connect.NewError(connect.CodeInternal, errors.New("internal error; see the bridge log"))
		}))
	authenticated.Handle(path, api)
	Mount(authenticated, s.opts.Audit, s.opts.Routes)
	authenticated.HandleFunc("/debug/pprof/", requireOperator(pprof.Index))
	authenticated.HandleFunc("/debug/pprof/cmdline", requireOperator(pprof.Cmdline))
	authenticated.HandleFunc("/debug/pprof/profile", requireOperator(pprof.Profile))
	authenticated.HandleFunc("/debug/pprof/symbol", requireOperator(pprof.Symbol))
	authenticated.HandleFunc("/debug/pprof/trace", requireOperator(pprof.Trace))

	mux := http.NewServeMux()
	mux.HandleFunc("/livez", s.livez)
	mux.HandleFunc("/readyz", s.readyz)
	mux.HandleFunc("/startupz", s.readyz)
	mux.HandleFunc("/healthz", s.healthz)
	mux.Handle("GET /ca.crt", s.requireTLS(http.HandlerFunc(s.serveCA)))
	fallback := s.requireTLS(s.requireAuth(authenticated))
	mux.Handle("/", fallback)
	s.mountConsole(mux, api, fallback)
	return mux
}

// Serve serves HTTP/1.1 and unencrypted HTTP/2 until ctx ends; it closes the listener.
func Serve(ctx context.Context, listener net.Listener, handler http.Handler, log *slog.Logger) error {
	protocols := &http.Protocols{}
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	server := &http.Server{
		Handler:           handler,
		Protocols:         protocols,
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
