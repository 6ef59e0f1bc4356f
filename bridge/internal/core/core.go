package core

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/rejected"
	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/cacheprobe"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/polls"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/config/reload"
	"github.com/fairlead/fairlead/bridge/internal/core/continuity"
	"github.com/fairlead/fairlead/bridge/internal/core/dispatch"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/trust"
	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/healthcheck"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/peer"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/prefetch"
	"github.com/fairlead/fairlead/bridge/internal/core/plugin"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/session/agentmetrics"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// Core holds the components of the main job.
type Core struct {
	Config    *config.Config
	Version   string
	StartedAt time.Time
	Log       *slog.Logger
	Metrics   *prometheus.Registry
	// Policies holds the account settings from the configuration file. ConfigWatcher updates it.
	Policies      *reload.Policies
	ConfigWatcher *reload.Watcher

	Store           *store.Store
	RestoreDetector *continuity.Detector
	Keyring         *identity.Keyring
	Trust           *trust.Manager

	Registry         *accounts.Registry
	DynamicAccounts  *dynamic.Service
	RejectionTracker *rejected.Tracker

	Sessions *session.Service
	// Directory tracks the connected bridges and agents.
	Directory    *directory.Directory
	AgentMetrics *agentmetrics.Store

	Cache       *cache.Writer
	CacheProber *cacheprobe.Prober
	Polls       *polls.Tracker

	Plugin      *plugin.Server
	PluginCalls *plugin.CallTracker
	Dispatcher  *dispatch.Dispatcher
	// Runner runs operations on single accounts, without the checks of Dispatcher.
	Runner        *operations.CountingRunner
	HealthChecker *healthcheck.Checker
	History       *operations.History
	Modes         *operations.Modes
	Freezes       *operations.Freezes
	Peers         *peer.Client
	prefetcher    *prefetch.Prefetcher

	groups     GroupDefinitions
	migrations Migrations
	monitor    Monitor
	tasks      map[Lifetime][]Task
	isReady    atomic.Bool
}

// New returns a Core, after it has validated all settings that can be checked without the database. It reads the key
// and secret files, and creates the missing files that the bridge can generate. It opens no connections and starts no
// goroutines. The caller must call Close.
func New(cfg *config.Config, version string, log *slog.Logger) (*Core, error) {
	c := &Core{
		Config:     cfg,
		Version:    version,
		StartedAt:  time.Now(),
		Log:        log,
		Metrics:    prometheus.NewRegistry(),
		Policies:   reload.NewPolicies(cfg),
		groups:     absent{},
		migrations: absent{},
		monitor:    absent{},
		tasks:      map[Lifetime][]Task{},
	}
	var err error
	if c.Keyring, err = identity.ReadKeyring(cfg.KeyFile); err != nil {
		return nil, err
	}
	if _, err := cfg.Database.Password(); err != nil {
		return nil, err
	}
	c.Store, err = store.Open(store.Options{
		DSN:            cfg.Database.DSN,
		Password:       cfg.Database.Password,
		MaxConnections: cfg.Database.MaxConnections,
		Log:            log,
	})
	if err != nil {
		return nil, err
	}
	if err := c.build(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// build creates the components in dependency order.
func (c *Core) build() (err error) {
	c.AgentMetrics = agentmetrics.New(c.Metrics)
	c.PluginCalls = plugin.NewCallTracker()
	c.RestoreDetector = continuity.New(c.Store, c.Keyring, c.Config.Name, c.Log)
	c.Directory = c.newDirectory()
	c.Cache = c.newCache()
	c.Registry = c.newRegistry()
	c.DynamicAccounts = c.newDynamicAccountService()
	c.RejectionTracker = rejected.New(c.Store, c.Config.Name, c.Log)
	if c.Trust, err = trust.New(c.Config, c.Keyring, c.Store, c.Log, c.Metrics); err != nil {
		return err
	}
	if err = c.buildOperations(); err != nil {
		return err
	}
	c.Sessions = c.newSessions()
	c.ConfigWatcher = reload.NewWatcher(c.Config, c.Policies, c.Trust.LoadAgentRules, func() {
		c.Sessions.ReevaluateAccounts()
		c.Registry.NotifyChanged()
	}, c.Log)
	c.Polls = c.newPollTracker()
	c.CacheProber = c.newCacheProber()
	c.Dispatcher = c.newDispatcher()
	if c.Plugin, err = c.newPluginServer(); err != nil {
		return err
	}
	c.addCoreTasks()
	return nil
}

// Close closes the database. It must not be called while Run is running.
func (c *Core) Close() error { return c.Store.Close() }
