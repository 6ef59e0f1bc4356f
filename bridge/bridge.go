// Package bridge is the sidecar that connects a Clouddriver to the agents in its clusters.
//
// A Bridge owns everything that runs in the process. Parts and what they depend on, from the bottom:
//
//	store       the database
//	cache       writes Clouddriver's tables              identity   authority and enrolment tokens
//	directory   who is connected: bridges, agents, and the accounts that these serve
//	accounts    the registry of accounts
//	dynamic     accounts that are given to agents at run time
//	scan        which of them follow accounts that Clouddriver has
//	operations  gives operations to sessions
//	group       accounts that stand for many
//	peer        sessions of other bridges (gRPC, peers.address)
//	session     agents' sessions (gRPC, agents.address)
//	status      readiness and problems
//	plugin      Clouddriver's calls (plugin.address)
//	admin       operators' calls and probes (admin.address)
//
// This package contains only the public API and the wiring. Bridge.build creates each component after its
// dependencies, and Bridge.Run defines the startup and shutdown order. Features belong in the internal packages.
package bridge

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/bridge/internal/accounts"
	"github.com/fairlead/fairlead/bridge/internal/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/accounts/rejected"
	"github.com/fairlead/fairlead/bridge/internal/accounts/scan"
	"github.com/fairlead/fairlead/bridge/internal/api/admin"
	"github.com/fairlead/fairlead/bridge/internal/cache"
	"github.com/fairlead/fairlead/bridge/internal/config"
	"github.com/fairlead/fairlead/bridge/internal/config/reload"
	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/bridge/internal/identity/trust"
	"github.com/fairlead/fairlead/bridge/internal/metrics"
	"github.com/fairlead/fairlead/bridge/internal/operations"
	"github.com/fairlead/fairlead/bridge/internal/operations/group"
	"github.com/fairlead/fairlead/bridge/internal/operations/peer"
	"github.com/fairlead/fairlead/bridge/internal/plugin"
	"github.com/fairlead/fairlead/bridge/internal/session"
	"github.com/fairlead/fairlead/bridge/internal/session/agentmetrics"
	"github.com/fairlead/fairlead/bridge/internal/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/status"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// Bridge is one bridge process.
type Bridge struct {
	cfg       *config.Config
	log       *slog.Logger
	version   string
	startedAt time.Time

	keyring  *identity.Keyring
	store    *store.Store
	cache    *cache.Writer
	registry *accounts.Registry
	// directory knows who is connected.
	directory      *directory.Directory
	dynamic        *dynamic.Service
	rejected       *rejected.Tracker
	scanner        *scan.Scanner
	trust          *trust.Manager
	history        *operations.History
	modes          *operations.Modes
	freezes        *operations.Freezes
	runner         *operations.CountingRunner
	groups         *group.Groups
	circuitBreaker *group.CircuitBreaker
	// groupRules are the groups as people defined them.
	groupSpecs *group.Registry
	peers      *peer.Client
	sessions   *session.Service
	plugin     *plugin.Server
	// pluginCallers records the plugins that call the plugin endpoint.
	pluginCallers *plugin.Callers
	admin         *admin.Server
	metrics       *prometheus.Registry
	// agentMetrics are those that agents have sent.
	agentMetrics *agentmetrics.Store

	// What the configuration says about accounts; it changes with the file.
	policies      *reload.Policies
	configWatcher *reload.Watcher

	monitor       *status.Monitor
	metricsServer *metrics.Server
}

// New checks everything that can be checked without the database, and reads the key and secret files, which it makes
// where they may be made. It connects to nothing and starts nothing.
func New(cfg *config.Config, version string, log *slog.Logger) (*Bridge, error) {
	b := &Bridge{cfg: cfg, log: log, version: version, startedAt: time.Now(), metrics: prometheus.NewRegistry()}
	b.policies = reload.NewPolicies(cfg)
	var err error
	if b.keyring, err = identity.ReadKeyring(cfg.KeyFile); err != nil {
		return nil, err
	}
	if _, err := cfg.Database.Password(); err != nil {
		return nil, err
	}
	b.store, err = store.Open(store.Options{
		DSN:            cfg.Database.DSN,
		Password:       cfg.Database.Password,
		MaxConnections: cfg.Database.MaxConnections,
		Log:            log,
	})
	if err != nil {
		return nil, err
	}
	if err := b.build(); err != nil {
		return nil, errors.Join(err, b.store.Close())
	}
	return b, nil
}

// build makes the parts, each after those that it depends on.
func (b *Bridge) build() (err error) {
	b.agentMetrics = agentmetrics.New(b.metrics)
	b.pluginCallers = plugin.NewCallers()
	b.directory = b.newDirectory()
	b.cache = b.newCache()
	b.registry = b.newRegistry()
	b.dynamic = b.newDynamic()
	b.rejected = rejected.New(b.store, b.cfg.Name, b.log)
	b.scanner = scan.New(b.scanOptions())
	if b.trust, err = trust.New(b.cfg, b.keyring, b.store, b.log, b.metrics); err != nil {
		return err
	}
	if err = b.buildOperations(); err != nil {
		return err
	}
	b.sessions = b.newSessions()
	b.configWatcher = reload.NewWatcher(b.cfg, b.policies, func() {
		b.sessions.ReevaluateAccounts()
		b.registry.NotifyChanged()
	}, b.log)
	b.buildGroups()
	b.buildMonitoring()
	if b.plugin, err = b.newPlugin(); err != nil {
		return err
	}
	if b.admin, err = b.newAdmin(); err != nil {
		return err
	}
	b.registerMetrics()
	return nil
}

// Run serves until ctx ends, then drains: operations end, agents go elsewhere. It returns when everything has stopped.
func (b *Bridge) Run(ctx context.Context) (err error) {
	defer func() { err = errors.Join(err, b.store.Close()) }()
	b.log.Info("starting bridge", "bridge", b.cfg.Name, "version", b.version, "database", b.store.Address())
	// What runs outlives ctx: it is needed to drain. A part that fails ends all others.
	group, runCtx := errgroup.WithContext(context.WithoutCancel(ctx))
	runCtx, stop := context.WithCancel(runCtx)
	defer stop()
	pluginCtx, stopPlugin := context.WithCancel(runCtx)
	defer stopPlugin()
	// The plugin and probes are answered while the database is still waited for.
	pluginDone := make(chan struct{})
	group.Go(func() error {
		defer close(pluginDone)
		return b.plugin.Run(pluginCtx)
	})
	group.Go(func() error { return b.admin.Run(runCtx) })
	group.Go(func() error { return b.metricsServer.Run(runCtx) })
	group.Go(func() error { return b.monitor.WatchDatabase(runCtx) })
	group.Go(func() error {
		defer stop()
		defer stopPlugin()
		// Until a signal, or until another part has failed.
		serveCtx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(runCtx, cancel)()
		return b.serve(serveCtx, runCtx, func() {
			stopPlugin()
			// What Clouddriver had asked for before may have its agent at another bridge: all that leads there runs
			// until it is answered.
			<-pluginDone
		})
	})
	err = group.Wait()
	if err == nil {
		b.log.Info("bridge stopped")
	}
	return err
}
