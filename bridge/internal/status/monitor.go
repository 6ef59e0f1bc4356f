// Package status tracks the readiness of a bridge and reports its problems to probes, the admin API and the plugin.
//
// Readiness never reverts after startup is complete. Problems are computed from memory, and must not contain secrets
// because Clouddriver's /health shows them without authentication.
package status

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/accounts"
	"github.com/fairlead/fairlead/bridge/internal/cache"
	"github.com/fairlead/fairlead/bridge/internal/cacheprobe"
	"github.com/fairlead/fairlead/bridge/internal/config"
	"github.com/fairlead/fairlead/bridge/internal/group"
	"github.com/fairlead/fairlead/bridge/internal/identity/trust"
	"github.com/fairlead/fairlead/bridge/internal/plugin"
	"github.com/fairlead/fairlead/bridge/internal/polls"
	"github.com/fairlead/fairlead/bridge/internal/session"
	"github.com/fairlead/fairlead/bridge/internal/store"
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
	Sessions      *session.Service
	Groups        *group.Groups
	PluginCallers *plugin.CallTracker
	Polls         *polls.Tracker
	CacheProber   *cacheprobe.Prober
	// IsConfigInvalid reports whether the last reload rejected the configuration file.
	IsConfigInvalid func() bool
	// ClouddriverCache returns where Clouddriver keeps its cache, as its plugin reported, or "" if that is unknown.
	ClouddriverCache func() string
	// MetricsErr returns the reason why metrics cannot be served, or nil.
	MetricsErr func() error
	Log        *slog.Logger
}

// Monitor tracks the readiness and the problems of a bridge. It is safe for concurrent use.
type Monitor struct {
	opts Options
	// ready is set when startup is complete, and stays set.
	ready atomic.Bool
	// databaseOutage is nil while the database is available.
	databaseOutage atomic.Pointer[outage]
	// templateTablesFoundAt is when the bridge found Clouddriver's cats_v1 template tables, from which the cache tables
	// are created. It is nil until then.
	templateTablesFoundAt atomic.Pointer[time.Time]

	// checkMu guards the time and the result of the last ping of CheckDatabase.
	checkMu   sync.Mutex
	checkedAt time.Time
	checkErr  error
}

// NewMonitor returns the monitor of a bridge that has not started yet.
func NewMonitor(opts Options) *Monitor { return &Monitor{opts: opts} }

// IsReady reports whether startup is complete.
func (m *Monitor) IsReady() bool { return m.ready.Load() }

// IsConfigInvalid reports whether the last reload of the configuration file failed.
func (m *Monitor) IsConfigInvalid() bool { return m.opts.IsConfigInvalid() }

// CacheProber returns the check that Clouddriver reads the bridge's database.
func (m *Monitor) CacheProber() *cacheprobe.Prober { return m.opts.CacheProber }

// IsDatabaseUp reports whether the last database ping succeeded. It is true before the first ping.
func (m *Monitor) IsDatabaseUp() bool { return m.databaseOutage.Load() == nil }

// CheckDatabase is like IsDatabaseUp, but also detects an outage that has just begun. Callers share its pings, so that
// their number does not affect the database.
func (m *Monitor) CheckDatabase(ctx context.Context) bool {
	if !m.IsDatabaseUp() {
		return false
	}
	m.checkMu.Lock()
	defer m.checkMu.Unlock()
	if time.Since(m.checkedAt) > checkTTL {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), checkTimeout)
		defer cancel()
		m.checkErr = m.opts.Store.Ping(ctx)
		m.checkedAt = time.Now()
	}
	return m.checkErr == nil
}

type outage struct {
	since time.Time
	err   error
}

const (
	pingInterval = 5 * time.Second
	pingTimeout  = 3 * time.Second
	// checkTimeout limits a ping of CheckDatabase, and checkTTL is how long its result is reused.
	checkTimeout, checkTTL = 1500 * time.Millisecond, 250 * time.Millisecond
	// templateTablesGracePeriod is how long after startup the bridge waits before it reports Clouddriver's template
	// tables as missing.
	templateTablesGracePeriod = 5 * time.Second
)

// WatchDatabase pings the database periodically and records outages, until ctx ends.
func (m *Monitor) WatchDatabase(ctx context.Context) error {
	ticker := time.NewTicker(pingInterval)
	defer ticker.Stop()
	for {
		pingCtx, cancel := context.WithTimeout(ctx, pingTimeout)
		err := m.opts.Store.Ping(pingCtx)
		cancel()
		previous := m.databaseOutage.Load()
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil && previous != nil:
			m.databaseOutage.Store(nil)
			m.opts.Log.Info("database is available again", "downtime", time.Since(previous.since).Round(time.Second))
		case err != nil && previous == nil:
			m.databaseOutage.Store(&outage{since: time.Now(), err: err})
			m.opts.Log.Warn("database is unavailable", "database", m.opts.Store.Address(), "error", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

// Readiness reports whether the bridge is ready, and the reason if it is not. After startup is complete, the bridge
// always stays ready.
func (m *Monitor) Readiness() (ready bool, reason string) {
	switch {
	case m.ready.Load():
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

// AwaitReady marks the bridge as ready once all accounts are loaded.
func (m *Monitor) AwaitReady(ctx context.Context) error {
	for {
		changed := m.opts.Registry.Changed()
		if m.opts.Registry.IsComplete() {
			m.opts.Sessions.SetReady()
			m.ready.Store(true)
			m.opts.Log.Info("bridge is ready", "took", time.Since(m.opts.StartedAt).Round(time.Millisecond))
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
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
