// Package server implements the agent's HTTP endpoints for probes and status pages. Metrics and, if enabled, profiles
// are served on separate ports.
//
// The server is read-only and gets its data from DataSources. As in the Armory Scale Agent it has no authentication, so
// it never exposes credentials, manifests or objects.
//
//	GET /livez /readyz /healthz  one line for each check, and 503 if a check fails
//	GET /health                  same as /readyz
//	GET /startupz                same as /livez: an agent has started once it listens, even without a bridge
//	GET /accounts                accounts and their state; filter with ?Config.Name= ?Config.Dynamic= ?State.Name=
//	                             and paginate with ?limit= ?offset=
//	GET /accounts/NAME/version   version of the account's API server
//	GET /watches                 watches by account and state
//	GET /operations              operations in progress
//	GET /config                  the active configuration, and why a newer one was not applied
//	GET /version                 the agent's build information
package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/httplimits"
	"github.com/fairlead/fairlead/internal/limits"
)

// Options configure the listeners.
type Options struct {
	// Host is the address to listen on. An empty Host means all addresses.
	Host string
	// Port is the port for the probes and status pages.
	Port int
	// TLS, if set, enables TLS on Port. The other ports always use plain HTTP.
	TLS *TLS
	// MetricsPort and PprofPort are the ports for metrics and profiles. A value of 0 disables the endpoint.
	MetricsPort, PprofPort int
	Log                    *slog.Logger
}

// DataSources provide the data that the server shows. The functions are called concurrently, once for each request, and
// may be nil.
type DataSources struct {
	// LivenessChecks returns the checks whose failures only a restart can fix. ReadinessChecks returns the checks that
	// must pass for the agent to work.
	LivenessChecks, ReadinessChecks func() []HealthCheck
	Accounts                        func() []AccountStatus
	Operations                      func() []OperationStatus
	ConfigStatus                    func() ConfigStatus
	Metrics                         prometheus.Gatherer
	BuildInfo                       BuildInfo
}

// Server is the agent's HTTP server.
type Server struct {
	options Options
	sources DataSources
}

// New returns a server, which does not listen until Run is called.
func New(opts Options, s DataSources) *Server {
	opts.Log = cmp.Or(opts.Log, slog.New(slog.DiscardHandler))
	return &Server{options: opts, sources: s}
}

// shutdownTimeout is how long requests have to finish when the agent stops.
const shutdownTimeout = 2 * time.Second

// maxConnections limits the connections on each port. Probes, a scraper and a few users need about a dozen.
const maxConnections = limits.AgentConnections

// Run serves requests until ctx is canceled. It fails immediately if a port is in use or the certificate cannot be
// read.
func (s *Server) Run(ctx context.Context) error {
	tlsConfig, err := s.options.TLS.loadConfig()
	if err != nil {
		return err
	}
	endpoints := []struct {
		name    string
		port    int
		wanted  bool
		tls     *tls.Config
		handler http.Handler
	}{
		{"server.port", s.options.Port, true, tlsConfig, s.Handler()},
		{"prometheus.port", s.options.MetricsPort, s.options.MetricsPort > 0 &&
			s.sources.Metrics != nil, nil, s.MetricsHandler()},
		{"pprof.port", s.options.PprofPort, s.options.PprofPort > 0, nil, pprofHandler()},
	}
	g, ctx := errgroup.WithContext(ctx)
	for _, e := range endpoints {
		if !e.wanted {
			continue
		}
		address := net.JoinHostPort(s.options.Host, strconv.Itoa(e.port))
		listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", address)
		if err != nil {
			g.Go(func() error { return fmt.Errorf("%s %d: %w; choose a free port", e.name, e.port, err) })
			break
		}
		s.options.Log.Info("listening", "for", e.name, "address", listener.Addr().String(), "tls", e.tls != nil)
		g.Go(func() error {
			if err := s.serve(ctx, listener, e.tls, e.handler); err != nil {
				return fmt.Errorf("%s: %w", e.name, err)
			}
			return nil
		})
	}
	return g.Wait()
}

// serve serves requests until ctx is canceled, and closes the listener. It uses plain HTTP if tlsConfig is nil.
func (s *Server) serve(ctx context.Context, listener net.Listener, tlsConfig *tls.Config, handler http.Handler) error {
	server := &http.Server{
		Handler: handler, ReadHeaderTimeout: 5 * time.Second, IdleTimeout: time.Minute, MaxHeaderBytes: 64 << 10,
		ErrorLog: slog.NewLogLogger(s.options.Log.Handler(), slog.LevelDebug),
	}
	if tlsConfig != nil {
		listener = tls.NewListener(listener, tlsConfig)
	}
	return httplimits.Serve(ctx, server, listener, maxConnections, shutdownTimeout, nil)
}

// Handler returns the handler for the probes and status pages.
func (s *Server) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", s.healthHandler(s.sources.LivenessChecks))
	mux.HandleFunc("GET /readyz", s.healthHandler(s.sources.ReadinessChecks))
	mux.HandleFunc("GET /startupz", s.healthHandler(s.sources.LivenessChecks))
	mux.HandleFunc("GET /health", s.healthHandler(s.sources.ReadinessChecks))
	mux.HandleFunc("GET /healthz", s.healthHandler(s.sources.LivenessChecks, s.sources.ReadinessChecks))
	mux.HandleFunc("GET /accounts", s.handleAccounts)
	mux.HandleFunc("GET /accounts/{name}/version", s.handleAccountVersion)
	mux.HandleFunc("GET /watches", s.handleWatches)
	mux.HandleFunc("GET /operations", s.handleOperations)
	mux.HandleFunc("GET /config", func(w http.ResponseWriter, _ *http.Request) {
		if s.sources.ConfigStatus == nil {
			writeJSON(w, ConfigStatus{})
			return
		}
		writeJSON(w, s.sources.ConfigStatus())
	})
	mux.HandleFunc("GET /version", func(w http.ResponseWriter, _ *http.Request) { writeJSON(w, s.sources.BuildInfo) })
	return mux
}

// MetricsHandler returns a handler that serves metrics at both paths that the Armory Scale Agent uses.
func (s *Server) MetricsHandler() http.Handler {
	mux := http.NewServeMux()
	if s.sources.Metrics == nil {
		return mux
	}
	metrics := promhttp.HandlerFor(s.sources.Metrics,
		promhttp.HandlerOpts{MaxRequestsInFlight: 4, Timeout: 30 * time.Second})
	mux.Handle("GET /metrics", metrics)
	mux.Handle("GET /prometheus_metrics", metrics)
	return mux
}

func pprofHandler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	return mux
}
