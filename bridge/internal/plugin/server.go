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
	maxRequestBytes = limits.RequestBytes
	// maximumOperations bounds operations at a time, as the router does (link.OperationsConfig.Open).
	maxOperations = limits.Operations
	// maximumConnections leaves room for connections that the plugin keeps: each operation has one to itself.
	maxConnections = limits.PluginConnections
	// repeatEvery is how often a stream says something though there is nothing new: the plugin takes 30 s of silence
	// for a dead bridge.
	keepAliveInterval = 8 * time.Second
	// calmFor is how long changes of the accounts are collected after a list was sent.
	debounceDelay = 250 * time.Millisecond
	// drainFor is how long operations may take to end when the bridge stops.
	drainTimeout = 20 * time.Second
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
	Remote   *RemoteAuth
	Accounts call.Accounts
	Runner   call.Runner
	Groups   Groups
	// Scan takes over accounts that Clouddriver has.
	Scanner AccountScanner
	// Callers records the plugins that call the server. If it is nil, the server creates its own.
	Callers *Callers
	Status  func() Status
	Metrics prometheus.Registerer
	Log     *slog.Logger
}

// Remote is TLS for a plugin that is not in the same pod, and who its client certificates make it.
type RemoteAuth struct {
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
	opts           Options
	secret         sharedSecret
	callers        *Callers
	headers        headerReports
	operationSlots chan struct{} // one token for each operation
	stopping       chan struct{} // closed when Run ends: account streams end at once, operations are given drainFor
	rejections     prometheus.Counter
}

var _ clouddriverv1connect.ClouddriverServiceHandler = (*Server)(nil)

// New checks the options and makes the secret file if there is none.
func New(opts Options) (*Server, error) {
	host, _, err := net.SplitHostPort(opts.Address)
	if err != nil {
		return nil, fmt.Errorf("plugin.address %q: %w", opts.Address, err)
	}
	if opts.Callers == nil {
		opts.Callers = NewCallers()
	}
	s := &Server{
		opts:           opts,
		callers:        opts.Callers,
		operationSlots: make(chan struct{}, maxOperations),
		stopping:       make(chan struct{}),
		rejections: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      "plugin_refused_total",
			Help:      "Plugin requests that were rejected. The log has the caller and the reason.",
		}),
	}
	if opts.Metrics != nil {
		opts.Metrics.MustRegister(s.rejections)
	}
	switch {
	case opts.Remote != nil:
		return s, nil
	case !isLoopbackHost(host):
		return nil, fmt.Errorf(
			"plugin.address %q is not a loopback address; "+
				"use an address such as 127.0.0.1:9092, or set plugin.mutualTLS: true to accept network connections", opts.Address)
	case opts.SecretFile == "":
		return nil, errors.New(
			"plugin.secretFile is required and must be on a volume that the Clouddriver container also mounts")
	}
	if s.secret, err = newSharedSecret(opts.SecretFile); err != nil {
		return nil, err
	}
	if err := s.secret.shareWithGroup(); err != nil {
		// The file may be on a read-only volume, and Clouddriver may run as its owner.
		opts.Log.Warn("cannot make plugin.secretFile readable by its group; Clouddriver must run as the file's owner",
			"error", err)
	}
	return s, nil
}

// Run listens and serves until ctx ends and the operations have.
func (s *Server) Run(ctx context.Context) error {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", s.opts.Address)
	if err != nil {
		return fmt.Errorf("plugin.address: %w", err)
	}
	return s.Serve(ctx, listener)
}

// Serve is Run on a listener that exists already; it closes it. It can be called once.
func (s *Server) Serve(ctx context.Context, listener net.Listener) error {
	operationsCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	server := &http.Server{
		Handler:           s.Handler(),
		ReadHeaderTimeout: 10 * time.Second,
		// longer than the plugin's JVM keeps an idle connection, so that it never writes into one that closes
		IdleTimeout:    30 * time.Minute,
		MaxHeaderBytes: 16 << 10,
		BaseContext:    func(net.Listener) context.Context { return operationsCtx },
		ErrorLog:       slog.NewLogLogger(s.opts.Log.Handler(), slog.LevelDebug),
	}
	s.opts.Log.Info("listening for the plugin", "address", listener.Addr().String(), "secretFile", s.opts.SecretFile,
		"mutualTLS", s.opts.Remote != nil)
	if s.opts.Remote != nil {
		listener = tls.NewListener(listener, s.opts.Remote.TLS)
	}
	stop := context.AfterFunc(ctx, func() { close(s.stopping) })
	defer stop()
	err := httplimits.Serve(ctx, server, listener, maxConnections, drainTimeout, func() {
		s.opts.Log.Warn("canceling Clouddriver operations that did not finish before shutdown", "waited", drainTimeout)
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
		connect.WithReadMaxBytes(maxRequestBytes),
		connect.WithRecover(func(_ context.Context, spec connect.Spec, _ http.Header, p any) error {
			s.opts.Log.Error("panic while handling a request", "procedure", spec.Procedure, "panic", p,
				"stack", string(debug.Stack()))
			return connect.NewError(connect.CodeInternal, errors.New("internal error in the bridge (see the bridge log)"))
		}),
	))
	return s.guard(s.callers.track(mux))
}

// GetStatus implements the service.
func (s *Server) GetStatus(_ context.Context, request *connect.Request[clouddriverv1.GetStatusRequest]) (
	*connect.Response[clouddriverv1.GetStatusResponse], error) {
	s.headers.record(request.Header(), time.Now())
	status := s.opts.Status()
	return connect.NewResponse(&clouddriverv1.GetStatusResponse{
		Version:           status.Version,
		Agents:            uint32(status.Agents),
		Accounts:          uint32(status.Accounts),
		AccountsConnected: uint32(status.AccountsConnected),
		Problems:          status.Problems,
	}), nil
}
