package status

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/wake"
)

const (
	pingInterval = 5 * time.Second
	pingTimeout  = 3 * time.Second
	// inspectInterval is how often the server's settings and tables are read.
	inspectInterval, inspectTimeout = 20 * time.Second, 5 * time.Second
	// After maxInspectFailures, the previous diagnostics no longer count.
	maxInspectFailures = 5
	// checkTimeout limits a ping of CheckDatabase, and checkTTL is how long its result is reused.
	checkTimeout, checkTTL = 1500 * time.Millisecond, 250 * time.Millisecond
)

// databaseState is the last known state of the database. It implements doctor.Database from memory.
type databaseState struct {
	// pingErr is nil while the database is available. downSince is when it became unavailable.
	pingErr   error
	downSince time.Time
	// pings has the durations of the last pings, newest first.
	pings       [6]time.Duration
	diagnostics store.Diagnostics
	inspectedAt time.Time
	// inspectErr is the last of inspectFailures consecutive errors.
	inspectErr      error
	inspectFailures int
}

// Diagnose implements doctor.Database.
func (s *databaseState) Diagnose(context.Context) (store.Diagnostics, error) {
	if s.pingErr == nil && s.inspectFailures >= maxInspectFailures {
		return s.diagnostics, s.inspectErr
	}
	return s.diagnostics, s.pingErr
}

// latency returns the fastest recent ping, because a single one can be delayed by a busy connection pool.
func (s *databaseState) latency() time.Duration { return slices.Min(s.pings[:]) }

// IsDatabaseUp reports whether the last database ping succeeded. It is true before the first ping.
func (m *Monitor) IsDatabaseUp() bool {
	state := m.database.Load()
	return state == nil || state.pingErr == nil
}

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

// WatchDatabase records the state of the database until ctx ends.
func (m *Monitor) WatchDatabase(ctx context.Context) error {
	for range wake.NowAndEvery(ctx, pingInterval) {
		m.updateDatabase(ctx, inspectInterval)
	}
	return nil
}

// RefreshDatabase records the state of the database now, instead of at the next interval.
func (m *Monitor) RefreshDatabase(ctx context.Context) {
	// Each query has a timeout. A caller that gives up must not count as a failure of the database.
	m.updateDatabase(context.WithoutCancel(ctx), 0)
}

// updateDatabase pings the database, and inspects it if the diagnostics are older than maxAge.
func (m *Monitor) updateDatabase(ctx context.Context, maxAge time.Duration) {
	m.updateMu.Lock()
	defer m.updateMu.Unlock()
	var state databaseState
	if previous := m.database.Load(); previous != nil {
		state = *previous
	}

	m.ping(ctx, &state)
	if state.pingErr == nil {
		m.inspect(ctx, &state, maxAge)
	}
	m.database.Store(&state)
}

func (m *Monitor) ping(ctx context.Context, state *databaseState) {
	start := time.Now()
	pingCtx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	err := m.opts.Store.Ping(pingCtx)
	switch {
	case ctx.Err() != nil:
		return
	case err == nil && state.pingErr != nil:
		m.opts.Log.Info("database is available again", "downtime", time.Since(state.downSince).Round(time.Second))
	case err != nil && state.pingErr == nil:
		state.downSince = time.Now()
		m.opts.Log.Warn("database is unavailable", "database", m.opts.Store.Address(), "error", err)
	}
	copy(state.pings[1:], state.pings[:])
	state.pingErr, state.pings[0] = err, time.Since(start)
}

// inspect updates the diagnostics when they are due, and more often while they show that nothing can be written.
func (m *Monitor) inspect(ctx context.Context, state *databaseState, maxAge time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	failures := m.opts.Store.WriteFailures()
	if failures.Denied != nil { // A MySQL connection keeps the privileges that it had when it was opened.
		m.opts.Store.CloseIdleConnections()
		if err := m.opts.Store.ProbePrivileges(ctx); err != nil {
			m.opts.Log.Debug("the database still rejects writes", "error", err)
		}
	}
	if failures.DiskFull != nil {
		if err := m.opts.Store.ProbeDiskSpace(ctx); err != nil {
			m.opts.Log.Debug("the database still cannot create a table", "error", err)
		}
	}
	isBlocked := state.diagnostics.ReadOnly || state.diagnostics.Templates != nil && !m.opts.Config.Cache.IsPolling()
	if time.Since(state.inspectedAt) < maxAge && !isBlocked {
		return
	}
	diagnostics, err := m.opts.Store.Inspect(ctx)
	if state.inspectErr = err; err != nil {
		state.inspectFailures++
		return
	}
	state.diagnostics, state.inspectedAt, state.inspectFailures = diagnostics, time.Now(), 0
}
