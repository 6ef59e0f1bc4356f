// Package status tracks the readiness of a bridge and reports its problems to probes, the admin API and the plugin.
//
// Readiness never reverts after startup is complete. Problems are the results of the doctor's checks on state in
// memory, so they are also available while the database is not.
//
// Bridges exchange their own problems when they probe each other, because the database may be the problem. A failed
// probe counts while the other bridge keeps writing heartbeats, or while its address still accepts or refuses
// connections. Otherwise its pod is gone, which is no problem.
package status

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/cacheprobe"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/trust"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/peer"
	"github.com/fairlead/fairlead/bridge/internal/core/plugin"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group"
)

// Options are the components that a Monitor observes.
type Options struct {
	Config        *config.Config
	Version       string
	StartedAt     time.Time
	Store         *store.Store
	Trust         *trust.Manager
	Cache         *cache.Writer
	Registry      *accounts.Registry
	Directory     *directory.Directory
	Sessions      *session.Service
	Groups        *group.Groups
	PluginCallers *plugin.CallTracker
	Peers         *peer.Client
	CacheProber   *cacheprobe.Prober
	// IsReady reports whether startup is complete.
	IsReady func() bool
	// IsConfigInvalid reports whether the last reload rejected the configuration file.
	IsConfigInvalid func() bool
	// Plugin returns the plugin endpoint.
	Plugin func() *plugin.Server
	// MetricsErr returns the reason why metrics cannot be served, or nil.
	MetricsErr func() error
	Log        *slog.Logger
}

// Monitor tracks the readiness and the problems of a bridge. It is safe for concurrent use.
type Monitor struct {
	opts Options
	// updateMu serializes the updates of database, which is nil before the first ping.
	updateMu      sync.Mutex
	database      atomic.Pointer[databaseState]
	fleetProblems atomic.Pointer[[]problem.Finding]
	// remotePluginSeenAt is when another bridge last had a plugin, in Unix nanoseconds.
	remotePluginSeenAt atomic.Int64
	// templateTablesFoundAt is when the bridge found Clouddriver's cats_v1 template tables, from which the cache tables
	// are created. It is nil until then.
	templateTablesFoundAt atomic.Pointer[time.Time]

	// checkMu guards the time and the result of the last ping of CheckDatabase.
	checkMu   sync.Mutex
	checkedAt time.Time
	checkErr  error
}

// NewMonitor returns the monitor of a bridge that has not started yet.
func NewMonitor(opts Options) *Monitor {
	m := &Monitor{opts: opts}
	m.SetFleetProblems(nil)
	return m
}

// IsReady reports whether startup is complete.
func (m *Monitor) IsReady() bool { return m.opts.IsReady() }

// Readiness reports whether the bridge is ready, and the reason if it is not. After startup is complete, the bridge
// always stays ready.
func (m *Monitor) Readiness() (ready bool, reason string) {
	switch {
	case m.opts.IsReady():
		return true, ""
	case !m.opts.Trust.HasAuthority():
		return false, "the bridge is waiting for the database"
	}
	return false, "the bridge has not loaded the accounts yet"
}

// AwaitTemplateTables waits until Clouddriver has created its template tables, or until ctx ends. Polling mode does not
// need them.
func (m *Monitor) AwaitTemplateTables(ctx context.Context) error {
	// WaitForTemplates fails only when ctx ends.
	if !m.opts.Config.Cache.IsPolling() && m.opts.Store.WaitForTemplates(ctx) == nil {
		m.templateTablesFoundAt.Store(new(time.Now()))
	}
	return nil
}

// CacheLag returns how long the database has delayed the oldest unwritten change.
func (m *Monitor) CacheLag() time.Duration {
	return m.excludeTemplateWait(m.opts.Cache.OldestWriteAge())
}

// excludeTemplateWait returns the part of a write's age after Clouddriver created its template tables. No write can
// succeed before that, and the database is not the cause.
func (m *Monitor) excludeTemplateWait(age time.Duration) time.Duration {
	foundAt := m.templateTablesFoundAt.Load()
	if foundAt == nil {
		return 0
	}
	return min(age, time.Since(*foundAt))
}
