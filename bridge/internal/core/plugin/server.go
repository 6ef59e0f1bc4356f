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
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/base/protolimit"
	"github.com/fairlead/fairlead/bridge/internal/base/requestbudget"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/cacheprobe"
	"github.com/fairlead/fairlead/bridge/internal/core/dispatch"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/prefetch"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/httplimits"
	"github.com/fairlead/fairlead/internal/limits"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
	"github.com/fairlead/fairlead/proto/link"
)

const (
	// maxRequestBytes limits the size of one request. The limit is above etcd's 1.5 MiB for one resource, because a
	// request can contain several resources and is base64-encoded.
	maxRequestBytes = limits.RequestBytes
	// maxConcurrentOperations limits concurrent operations, and matches the router's limit
	// (link.OperationsConfig.Open).
	maxConcurrentOperations = limits.Operations
	// maxConnections allows one connection for each operation, plus the connections that the plugin keeps open.
	maxConnections = limits.PluginConnections
	// KeepAliveInterval is how often an idle stream sends a message. The plugin considers the bridge dead after 30s of
	// silence.
	KeepAliveInterval = 8 * time.Second
	// debounceDelay is the minimum interval between the account lists that are sent to a plugin. Changes in between are
	// batched.
	debounceDelay = 250 * time.Millisecond
	// drainTimeout is how long operations have to finish at shutdown.
	drainTimeout = 20 * time.Second
)

var errWrongSecret = errors.New(
	"the shared secret is missing or incorrect; the bridge (plugin.secretFile) and the plugin (secretFile) must read the same file")

// Options configures a Server.
type Options struct {
	// Address is the listen address, such as "127.0.0.1:9092". It must be a loopback address unless RemoteAuth is set.
	Address string
	// SecretFile is the file with the secret that callers must present. New creates the file if it does not exist. It
	// is not used if RemoteAuth is set.
	SecretFile string
	// RemoteAuth authenticates plugins that connect over the network. If it is nil, the plugin connects over loopback
	// and presents the secret.
	RemoteAuth    *RemoteAuth
	Accounts      call.Accounts
	Runner        call.Runner
	HealthChecker dispatch.HealthChecker
	Planner       Planner
	RoleSyncs     RoleSyncs
	// Prefetcher may be nil.
	Prefetcher *prefetch.Prefetcher
	// UsesRightDatabase reports whether the accounts are known to come from the database of Clouddriver's installation.
	// Until it has returned true once, no account list is complete. It may be nil.
	UsesRightDatabase func(context.Context) bool
	// IsGroup reports whether an account is a group.
	IsGroup func(account string) bool
	// Polling is nil unless the bridge runs in polling mode.
	Polling *Polling
	// CacheProber, if set, exchanges its probes and their results in the status calls.
	CacheProber *cacheprobe.Prober
	// BuiltIn decides which accounts may replace Clouddriver's own. If it is nil, none may.
	BuiltIn *builtin.Index
	// Returning is accounts.Registry.Returning. It may be nil.
	Returning func() map[string]store.AccountReturn
	// CallTracker tracks the plugin's calls to the server. If it is nil, the server creates its own tracker.
	CallTracker *CallTracker
	Status      func() Status
	Metrics     prometheus.Registerer
	Log         *slog.Logger
}

// RemoteAuth holds the TLS configuration for plugins outside the pod, and maps their client certificates to identities.
type RemoteAuth struct {
	TLS      *tls.Config
	Identify func(ctx context.Context, chain []*x509.Certificate) (identity.Identity, error)
}

// Status is the bridge status that Clouddriver shows in /health.
type Status struct {
	Version               string
	AgentCount            int
	AccountCount          int
	ConnectedAccountCount int
	// Problems describes each problem of the bridge in a sentence. It is empty if the bridge is healthy.
	Problems []string
}

// Server serves the plugin's requests.
type Server struct {
	opts             Options
	groups           GroupProcedures
	migrations       MigrationProcedures
	selector         AccountSelector
	secret           sharedSecret
	callTracker      *CallTracker
	headerUsage      headerUsageTracker
	reports          reportTracker
	silence          silenceTracker
	operationSlots   chan struct{} // semaphore with one slot for each operation
	readSlots        chan struct{} // semaphore for the operations that are reads
	pollAdmissions   chan struct{} // semaphore with one slot for each waiting or running poll
	pollSlots        chan struct{} // semaphore with one slot for each running poll
	failingPollSlots chan struct{} // the same for accounts whose polls fail
	stopping         chan struct{} // closed at shutdown; account streams end immediately, operations get drainTimeout
	outdatedPlugins  chan struct{} // holds at most one notification; see OutdatedPlugins
	rejectedRequests prometheus.Counter
	noKeepAlives     atomic.Bool
	hasRightDatabase atomic.Bool
}

// New validates the options and creates the secret file if it does not exist.
func New(opts Options) (*Server, error) {
	host, _, err := net.SplitHostPort(opts.Address)
	if err != nil {
		return nil, fmt.Errorf("plugin.address %q: %w", opts.Address, err)
	}
	if opts.CallTracker == nil {
		opts.CallTracker = NewCallTracker()
	}
	s := &Server{
		opts:             opts,
		groups:           clouddriverv1connect.UnimplementedClouddriverServiceHandler{},
		migrations:       clouddriverv1connect.UnimplementedClouddriverServiceHandler{},
		selector:         emptySelector{},
		callTracker:      opts.CallTracker,
		operationSlots:   make(chan struct{}, maxConcurrentOperations),
		readSlots:        make(chan struct{}, link.MaxReads(maxConcurrentOperations)),
		failingPollSlots: make(chan struct{}, maxConcurrentFailingPolls),
		pollAdmissions:   make(chan struct{}, maxAdmittedPolls),
		pollSlots:        make(chan struct{}, maxConcurrentPolls),
		outdatedPlugins:  make(chan struct{}, 1),
		stopping:         make(chan struct{}),
		rejectedRequests: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      "plugin_refused_total",
			Help:      "Plugin requests that were rejected. The log has the caller and the reason.",
		}),
	}
	if opts.Metrics != nil {
		opts.Metrics.MustRegister(s.rejectedRequests)
	}
	switch {
	case opts.RemoteAuth != nil:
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
	return s, nil
}

// Run listens and serves until ctx is done and all operations have finished.
func (s *Server) Run(ctx context.Context) error {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", s.opts.Address)
	if err != nil {
		return fmt.Errorf("plugin.address: %w", err)
	}
	return s.Serve(ctx, listener)
}

// Serve is like Run but uses an existing listener, which it closes. It must be called only once.
func (s *Server) Serve(ctx context.Context, listener net.Listener) error {
	operationsCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	server := &http.Server{
		Handler:           s.Handler(),
		ReadHeaderTimeout: 10 * time.Second,
		// IdleTimeout exceeds the idle timeout of the plugin's JVM, so that the plugin never writes to a connection
		// that the bridge is closing.
		IdleTimeout:    30 * time.Minute,
		MaxHeaderBytes: 16 << 10,
		BaseContext:    func(net.Listener) context.Context { return operationsCtx },
		ErrorLog:       slog.NewLogLogger(s.opts.Log.Handler(), slog.LevelDebug),
	}
	s.opts.Log.Info("listening for the plugin", "address", listener.Addr().String(), "secretFile", s.opts.SecretFile,
		"mutualTLS", s.opts.RemoteAuth != nil)
	if s.opts.RemoteAuth != nil {
		listener = tls.NewListener(listener, s.opts.RemoteAuth.TLS)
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

// Handler returns the HTTP handler of the endpoint.
func (s *Server) Handler() http.Handler {
	mux := http.NewServeMux()
	procedures := allProcedures{Server: s, GroupProcedures: s.groups, MigrationProcedures: s.migrations}
	mux.Handle(clouddriverv1connect.NewClouddriverServiceHandler(procedures,
		protolimit.HandlerOption(maxRequestBytes),
		connect.WithRecover(func(_ context.Context, spec connect.Spec, _ http.Header, p any) error {
			s.opts.Log.Error("panic while handling a request", "procedure", spec.Procedure, "panic", p,
				"stack", string(debug.Stack()))
			return connect.NewError(connect.CodeInternal, errors.New("internal error in the bridge (see the bridge log)"))
		}),
	))
	handler := s.requirePluginCaller(s.callTracker.track(requestbudget.ForPlugin().Limit(mux)))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// An account stream lasts until the shutdown, so its connection must never return to the plugin's pool.
		if s.noKeepAlives.Load() || r.URL.Path == clouddriverv1connect.ClouddriverServiceWatchAccountsProcedure {
			w.Header().Set("Connection", "close")
		}
		handler.ServeHTTP(w, r)
	})
}

// DisableKeepAlives closes each connection after its next response, which moves the plugin to other bridges. Idle
// connections stay open, because the plugin cannot tell whether a request on a closing connection was started.
func (s *Server) DisableKeepAlives() { s.noKeepAlives.Store(true) }

// GetStatus returns the bridge's status for Clouddriver's health endpoint. It also records the plugin's reports.
func (s *Server) GetStatus(_ context.Context, request *connect.Request[clouddriverv1.GetStatusRequest]) (
	*connect.Response[clouddriverv1.GetStatusResponse], error) {
	s.headerUsage.record(request.Header(), time.Now())
	s.recordReport(request.Msg)
	var probe *clouddriverv1.CacheProbe
	if s.opts.CacheProber != nil {
		probe = s.opts.CacheProber.Probe()
	}
	status := s.opts.Status()
	return connect.NewResponse(&clouddriverv1.GetStatusResponse{
		Version:           status.Version,
		Agents:            uint32(status.AgentCount),
		Accounts:          uint32(status.AccountCount),
		AccountsConnected: uint32(status.ConnectedAccountCount),
		Problems:          status.Problems,
		CacheProbe:        probe,
	}), nil
}
