package plugin

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"runtime/debug"
	"time"

	"connectrpc.com/connect"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/internal/httplimits"
	"github.com/fairlead/fairlead/internal/limits"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
)

const (
	// maximumRequestBytes bounds one request. etcd takes 1.5 MiB an object; a List of several and base64 need more.
	maximumRequestBytes = limits.RequestBytes
	// maximumOperations bounds operations at a time, as the router does (link.OperationsConfig.Open).
	maximumOperations = limits.Operations
	// maximumConnections leaves room for connections that the plugin keeps: each operation has one to itself.
	maximumConnections = limits.PluginConnections
	// repeatEvery is how often a stream says something though there is nothing new: the plugin takes 30 s of silence
	// for a dead bridge.
	repeatEvery = 8 * time.Second
	// calmFor is how long changes of the accounts are collected after a list was sent.
	calmFor = 250 * time.Millisecond
	// drainFor is how long operations may take to end when the bridge stops.
	drainFor = 20 * time.Second
)

var errWrongSecret = errors.New(
	"the shared secret is missing or incorrect; the bridge (plugin.secretFile) and the plugin (secretFile) must read the same file")

// Options are what a Server needs.
type Options struct {
	// Address to listen at, "127.0.0.1:9092"; loopback only, unless Remote is set.
	Address string
	// SecretFile holds what callers must show; made if absent. Not used with Remote.
	SecretFile string
	// Remote is how the plugin is known that calls over a network; nil: it calls by loopback and shows the secret.
	Remote   *Remote
	Accounts call.Accounts
	Runner   call.Runner
	Groups   Groups
	// Scan takes over accounts that Clouddriver has.
	Scan Scan
	// Callers records the plugins that call the server. If it is nil, the server creates its own.
	Callers *Callers
	Status  func() Status
	Metrics prometheus.Registerer
	Log     *slog.Logger
}

// Remote is TLS for a plugin that is not in the same pod, and who its client certificates make it.
type Remote struct {
	TLS      *tls.Config
	Identify func(ctx context.Context, chain []*x509.Certificate) (identity.Identity, error)
}

// Status is what Clouddriver shows of its bridge in /health.
type Status struct {
	Version           string
	Agents            int
	Accounts          int
	AccountsConnected int
	// Problems are sentences for a person; empty when all is well.
	Problems []string
}

// Server answers the plugin.
type Server struct {
	o        Options
	secret   secret
	callers  *Callers
	headers  headerReports
	running  chan struct{} // one token for each operation
	stopping chan struct{} // closed when Run ends: account streams end at once, operations are given drainFor
	refusals prometheus.Counter
}

var _ clouddriverv1connect.ClouddriverServiceHandler = (*Server)(nil)

// New checks the options and makes the secret file if there is none.
func New(o Options) (*Server, error) {
	host, _, err := net.SplitHostPort(o.Address)
	if err != nil {
		return nil, fmt.Errorf("plugin.address %q: %w", o.Address, err)
	}
	if o.Callers == nil {
		o.Callers = NewCallers()
	}
	made := &Server{
		o:        o,
		callers:  o.Callers,
		running:  make(chan struct{}, maximumOperations),
		stopping: make(chan struct{}),
		refusals: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      "plugin_refused_total",
			Help:      "Plugin requests that were rejected. The log has the caller and the reason.",
		}),
	}
	if o.Metrics != nil {
		o.Metrics.MustRegister(made.refusals)
	}
	switch {
	case o.Remote != nil:
		return made, nil
	case !loopbackName(host):
		return nil, fmt.Errorf(
			"plugin.address %q is not a loopback address; "+
				"use an address such as 127.0.0.1:9092, or set plugin.mutualTLS: true to accept network connections", o.Address)
	case o.SecretFile == "":
		return nil, errors.New(
			"plugin.secretFile is required and must be on a volume that the Clouddriver container also mounts")
	}
	if made.secret, err = newSecret(o.SecretFile); err != nil {
		return nil, err
	}
	if err := made.secret.shareWithGroup(); err != nil {
		// The file may be on a read-only volume, and Clouddriver may run as its owner.
		o.Log.Warn("cannot make plugin.secretFile readable by its group; Clouddriver must run as the file's owner",
			"error", err)
	}
	return made, nil
}

// Run listens and serves until ctx ends and the operations have.
func (s *Server) Run(ctx context.Context) error {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", s.o.Address)
	if err != nil {
		return fmt.Errorf("plugin.address: %w", err)
	}
	return s.Serve(ctx, listener)
}

// Serve is Run on a listener that exists already; it closes it. It can be called once.
func (s *Server) Serve(ctx context.Context, listener net.Listener) error {
	operations, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	server := &http.Server{
		Handler:           s.Handler(),
		ReadHeaderTimeout: 10 * time.Second,
		// longer than the plugin's JVM keeps an idle connection, so that it never writes into one that closes
		IdleTimeout:    30 * time.Minute,
		MaxHeaderBytes: 16 << 10,
		BaseContext:    func(net.Listener) context.Context { return operations },
		ErrorLog:       slog.NewLogLogger(s.o.Log.Handler(), slog.LevelDebug),
	}
	s.o.Log.Info("listening for the plugin", "address", listener.Addr().String(), "secretFile", s.o.SecretFile,
		"mutualTLS", s.o.Remote != nil)
	if s.o.Remote != nil {
		listener = tls.NewListener(listener, s.o.Remote.TLS)
	}
	stop := context.AfterFunc(ctx, func() { close(s.stopping) })
	defer stop()
	err := httplimits.Serve(ctx, server, listener, maximumConnections, drainFor, func() {
		s.o.Log.Warn("canceling Clouddriver operations that did not finish before shutdown", "waited", drainFor)
		cancel()
	})
	if err != nil {
		return fmt.Errorf("plugin endpoint: %w", err)
	}
	return nil
}

// Handler is the endpoint without a listener.
func (s *Server) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle(clouddriverv1connect.NewClouddriverServiceHandler(s,
		connect.WithReadMaxBytes(maximumRequestBytes),
		connect.WithRecover(func(_ context.Context, spec connect.Spec, _ http.Header, p any) error {
			s.o.Log.Error("panic while handling a request", "procedure", spec.Procedure, "panic", p,
				"stack", string(debug.Stack()))
			return connect.NewError(connect.CodeInternal, errors.New("internal error in the bridge (see the bridge log)"))
		}),
	))
	return s.guard(s.callers.counted(mux))
}

// GetStatus implements the service.
func (s *Server) GetStatus(_ context.Context, request *connect.Request[clouddriverv1.GetStatusRequest]) (
	*connect.Response[clouddriverv1.GetStatusResponse], error) {
	s.headers.record(request.Header(), time.Now())
	status := s.o.Status()
	return connect.NewResponse(&clouddriverv1.GetStatusResponse{
		Version:           status.Version,
		Agents:            uint32(status.Agents),
		Accounts:          uint32(status.Accounts),
		AccountsConnected: uint32(status.AccountsConnected),
		Problems:          status.Problems,
	}), nil
}
