// Package bridge is the sidecar that connects a Clouddriver to the agents in its clusters.
//
// A Bridge owns everything that runs in the process. Its main components, lowest layer first:
//
//	store       the database
//	continuity  detects a restored database
//	cache       writes Clouddriver's tables
//	inventory   an index of the cached pods and workloads
//	identity    the certificate authority and enrollment tokens
//	directory   connected bridges and agents, and the accounts that they serve
//	accounts    the account registry
//	dynamic     assigns dynamic accounts to agents
//	scan        syncs dynamic accounts with Clouddriver's accounts
//	operations  routes operations to sessions
//	group       groups and rollouts
//	peer        sessions on other bridges (gRPC, peers.address)
//	session     agent sessions (gRPC, agents.address)
//	status      readiness and problems
//	plugin      the API for Clouddriver (plugin.address)
//	admin       the admin API and health probes (admin.address)
//
// This package contains only the public API and the wiring. Bridge.build creates each component after its dependencies,
// and Bridge.Run defines the startup and shutdown order. Features belong in the internal packages.
//
// Only Registry.SetRemovalListener is wired later, because the registry must notify sessions before it removes an
// account.
package bridge

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/agentupgrade"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/statusapi"
	"github.com/fairlead/fairlead/bridge/internal/admin/inventory"
	"github.com/fairlead/fairlead/bridge/internal/admin/metrics"
	"github.com/fairlead/fairlead/bridge/internal/admin/status"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/rejected"
	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/cacheprobe"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/polls"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/config/reload"
	"github.com/fairlead/fairlead/bridge/internal/core/continuity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/trust"
	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/peer"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/prefetch"
	"github.com/fairlead/fairlead/bridge/internal/core/plugin"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/session/agentmetrics"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/migrate/handover"
	"github.com/fairlead/fairlead/bridge/internal/migrate/inspect"
	"github.com/fairlead/fairlead/bridge/internal/migrate/ownership"
	"github.com/fairlead/fairlead/bridge/internal/migrate/scan"
)

// Bridge is one bridge process.
type Bridge struct {
	cfg       *config.Config
	log       *slog.Logger
	version   string
	startedAt time.Time

	keyring         *identity.Keyring
	store           *store.Store
	restoreDetector *continuity.Detector
	cache           *cache.Writer
	inventoryIndex  *inventory.Index
	accountRegistry *accounts.Registry
	// directory tracks the connected bridges and agents.
	directory        *directory.Directory
	dynamicAccounts  *dynamic.Service
	teamOwnership    *ownership.Reconciler
	rejectionTracker *rejected.Tracker
	accountScanner   *scan.Scanner
	trustManager     *trust.Manager
	handover         *handover.Service
	operationHistory *operations.History
	operationModes   *operations.Modes
	freezes          *operations.Freezes
	prefetcher       *prefetch.Prefetcher
	countingRunner   *operations.CountingRunner
	agentUpgrader    *agentupgrade.Upgrader
	groups           *group.Groups
	circuitBreaker   *registry.CircuitBreaker
	// groupRegistry holds the group definitions.
	groupRegistry  *registry.Registry
	peerClient     *peer.Client
	sessionService *session.Service
	pluginServer   *plugin.Server
	inspections    *inspect.Dispatcher
	inspector      *inspect.Inspector
	// pluginCallTracker tracks the calls that Clouddriver's plugin makes to pluginServer.
	pluginCallTracker *plugin.CallTracker
	pollTracker       *polls.Tracker
	cacheProber       *cacheprobe.Prober
	adminServer       *admin.Server
	metricsRegistry   *prometheus.Registry
	// agentMetrics holds the metrics that agents have sent.
	agentMetrics *agentmetrics.Store

	// policies holds the account settings from the configuration file, and is updated when the file changes.
	policies      *reload.Policies
	configWatcher *reload.Watcher

	statusMonitor *status.Monitor
	statusAPI     *statusapi.StatusHandler
	metricsServer *metrics.Server
}

// New returns a Bridge, after it has validated all settings that can be checked without the database. It reads the key
// and secret files, and creates the missing files that the bridge can generate. It opens no connections and starts no
// goroutines.
func New(cfg *config.Config, version string, log *slog.Logger) (*Bridge, error) {
	b := &Bridge{cfg: cfg, log: log, version: version, startedAt: time.Now(), metricsRegistry: prometheus.NewRegistry()}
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

// build creates the components in dependency order.
func (b *Bridge) build() (err error) {
	b.agentMetrics = agentmetrics.New(b.metricsRegistry)
	b.pluginCallTracker = plugin.NewCallTracker()
	b.restoreDetector = continuity.New(b.store, b.keyring, b.cfg.Name, b.log)
	b.directory = b.newDirectory()
	b.cache = b.newCache()
	b.inventoryIndex = b.newInventoryIndex()
	b.accountRegistry = b.newRegistry()
	b.dynamicAccounts = b.newDynamicAccountService()
	b.teamOwnership = b.newTeamOwnership()
	b.rejectionTracker = rejected.New(b.store, b.cfg.Name, b.log)
	b.accountScanner = scan.New(b.scanOptions())
	if b.trustManager, err = trust.New(b.cfg, b.keyring, b.store, b.log, b.metricsRegistry); err != nil {
		return err
	}
	if err = b.buildOperations(); err != nil {
		return err
	}
	b.sessionService = b.newSessions()
	b.configWatcher = reload.NewWatcher(b.cfg, b.policies, b.trustManager.LoadAgentRules, func() {
		b.sessionService.ReevaluateAccounts()
		b.accountRegistry.NotifyChanged()
	}, b.log)
	b.buildGroups()
	b.pollTracker = b.newPollTracker()
	b.cacheProber = b.newCacheProber()
	b.buildMonitoring()
	if b.pluginServer, err = b.newPluginServer(); err != nil {
		return err
	}
	b.handover = b.newHandover()
	if b.adminServer, err = b.newAdmin(); err != nil {
		return err
	}
	b.registerMetrics()
	return nil
}

// Run serves until ctx ends, and then drains: running operations finish, and agents are redirected to other bridges. It
// returns after all components have stopped.
func (b *Bridge) Run(ctx context.Context) (err error) {
	defer func() { err = errors.Join(err, b.store.Close()) }()
	b.log.Info("starting bridge", "bridge", b.cfg.Name, "version", b.version, "database", b.store.Address())
	// Run the components with a context that outlives ctx, because they are still needed while the bridge drains. If
	// one component fails, all others stop.
	group, runCtx := errgroup.WithContext(context.WithoutCancel(ctx))
	runCtx, stop := context.WithCancel(runCtx)
	defer stop()
	pluginCtx, stopPlugin := context.WithCancel(runCtx)
	defer stopPlugin()
	// Start the plugin endpoint and the probes first, so that they respond while the bridge waits for the database.
	pluginDone := make(chan struct{})
	group.Go(func() error {
		defer close(pluginDone)
		return b.pluginServer.Run(pluginCtx)
	})
	group.Go(func() error { return b.adminServer.Run(runCtx) })
	group.Go(func() error { return b.metricsServer.Run(runCtx) })
	group.Go(func() error { return b.statusMonitor.WatchDatabase(runCtx) })
	group.Go(func() error {
		defer stop()
		defer stopPlugin()
		// serveCtx ends on a shutdown request, or when another component fails.
		serveCtx, cancel := context.WithCancel(runCtx)
		group.Go(func() error {
			defer cancel()
			b.awaitShutdown(ctx, runCtx)
			return nil
		})
		return b.serve(serveCtx, runCtx, func() {
			stopPlugin()
			// An accepted operation may need an agent on another bridge, so the other components keep running until the
			// plugin server has sent its last response.
			<-pluginDone
		})
	})
	err = group.Wait()
	if err == nil {
		b.log.Info("bridge stopped")
	}
	return err
}
