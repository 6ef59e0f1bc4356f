package directory

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/busy"
)

const (
	// refreshInterval bounds how long a bridge takes to see the changes of other bridges.
	refreshInterval = 2 * time.Second
	// heartbeatInterval is how often this bridge records in the database that it is alive. Several heartbeats fit
	// within store.BridgeHeartbeatTimeout.
	heartbeatInterval = 5 * time.Second
	// attemptTimeout bounds one attempt to read or write the database.
	attemptTimeout = 10 * time.Second
	// pruneInterval is how often the rows of bridges without a heartbeat for deadBridgeRetention are deleted.
	pruneInterval       = time.Minute
	deadBridgeRetention = time.Hour
	// lastServedRetention is how long an entry stays in Directory.lastServedAt. After this period, the account's
	// database row also has the time. That holds even if the serving bridge crashed, because its rows are pruned after
	// deadBridgeRetention.
	lastServedRetention = 2 * deadBridgeRetention
	// writeBatchSize limits the number of sessions in one database write. After a restart there are many sessions to
	// write, and each attempt must finish within attemptTimeout.
	writeBatchSize = 100
)

// Run writes this bridge's rows and polls those of other bridges until ctx is canceled. The tables must exist.
func (d *Directory) Run(ctx context.Context) error {
	if !d.register(ctx) {
		return nil
	}
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() error { return d.Poll(groupCtx, heartbeatInterval, "bridges", d.heartbeat) })
	group.Go(func() error { return d.Poll(groupCtx, refreshInterval, "sessions", d.Refresh) })
	group.Go(func() error { return d.Poll(groupCtx, pruneInterval, "bridges", d.pruneDeadBridges) })
	group.Go(func() error { return d.runWriter(groupCtx) })
	err := group.Wait()
	d.deregister(ctx)
	return err
}

// Poll calls f immediately and then at every interval, until ctx is canceled. Failures are counted and retried at the
// next interval. Other packages use Poll for their own database polling.
func (d *Directory) Poll(ctx context.Context, interval time.Duration, name string,
	f func(context.Context) error) error {
	failing := false
	for range wake.NowAndEvery(ctx, interval) {
		err := d.runWithTimeout(ctx, max(interval, attemptTimeout), name, f)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil && !failing {
			d.opts.Log.Warn("cannot read the database; continuing with the last known state", "what", name, "error", err)
		}
		if err == nil && failing {
			d.opts.Log.Info("database reads have recovered", "what", name)
		}
		failing = err != nil
	}
	return nil
}

func (d *Directory) runWithTimeout(ctx context.Context, timeout time.Duration, name string,
	f func(context.Context) error) error {
	attempt, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	start := time.Now()
	err := f(attempt)
	d.loopMetric.Since(start)
	if err != nil && ctx.Err() == nil {
		d.databaseErrors.WithLabelValues(name).Inc()
	}
	return err
}

// register records this bridge in the database, and retries until that succeeds or ctx is canceled. It reports whether
// it succeeded.
//
// register must precede all other writes. An earlier process with the same name may have left sessions behind. Their
// end time is taken from that process's last heartbeat, which a new heartbeat would overwrite.
func (d *Directory) register(ctx context.Context) bool {
	for {
		err := d.runWithTimeout(ctx, attemptTimeout, "bridges", func(ctx context.Context) error {
			return d.opts.Store.RegisterBridge(ctx, d.localBridge)
		})
		if err == nil {
			return true
		}
		d.opts.Log.Debug("failed to register this bridge; will retry", "error", err)
		if backoff.Sleep(ctx, refreshInterval) != nil {
			return false
		}
	}
}

func (d *Directory) heartbeat(ctx context.Context) error {
	return d.opts.Store.RecordBridgeHeartbeat(ctx, d.localBridge)
}

// deregister deletes this bridge's rows, so that other bridges need not wait for its heartbeat to time out.
func (d *Directory) deregister(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*time.Second)
	defer cancel()
	if err := d.opts.Store.UnregisterBridge(ctx, d.opts.BridgeName); err != nil {
		d.opts.Log.Warn("failed to deregister this bridge from the database", "error", err)
	}
}

// pruneDeadBridges deletes the rows of bridges that died without deregistering.
func (d *Directory) pruneDeadBridges(ctx context.Context) error {
	bridges, err := d.opts.Store.Bridges(ctx)
	if err != nil {
		return err
	}
	for _, b := range bridges {
		if b.Name == d.opts.BridgeName || b.HeartbeatAgeMillis < deadBridgeRetention.Milliseconds() {
			continue
		}
		if err := d.opts.Store.UnregisterBridge(ctx, b.Name); err != nil {
			return err
		}
	}
	return nil
}

// Refresh reloads the live bridges and their agents from the database.
func (d *Directory) Refresh(ctx context.Context) error {
	if err := d.lockTables(ctx); err != nil {
		return err
	}
	start := time.Now()
	bridges, err := d.opts.Store.Bridges(ctx)
	before := d.storedDigest
	if err == nil {
		err = d.readTables(ctx)
	}
	var closers []func(reason string)
	if err == nil {
		closers = d.applyRefresh(start, bridges, d.storedAgents, d.storedDigest != before)
	}
	<-d.tableLock
	for _, closeSession := range closers {
		closeSession("disconnect requested by a user")
	}
	return err
}

// readTables reloads the agents if the digest of the tables has changed. It reads the digest before the agents, so that
// a change between the two reads causes another reload on the next refresh.
func (d *Directory) readTables(ctx context.Context) error {
	digest, err := d.opts.Store.ConnectedAgentsDigest(ctx)
	if err != nil || digest == d.storedDigest {
		return err
	}
	stored, err := d.opts.Store.ConnectedAgents(ctx)
	if err == nil {
		d.storedAgents, d.storedDigest = stored, digest
	}
	return err
}

// lockTables acquires tableLock, unless ctx ends first.
func (d *Directory) lockTables(ctx context.Context) error {
	select {
	case d.tableLock <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// applyRefresh replaces the cached state with the result of a refresh. changed is true if the agents differ from the
// previous refresh. It returns the close functions of the sessions that a user asked to disconnect.
func (d *Directory) applyRefresh(start time.Time, bridges []store.Bridge, agents []store.Agent,
	changed bool) (closers []func(string)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if start.Sub(d.refreshedAt) > store.BridgeHeartbeatTimeout {
		d.pollingSince = start
	}
	others := slices.DeleteFunc(bridges, func(b store.Bridge) bool {
		return b.Name == d.opts.BridgeName || !b.IsAlive()
	})
	changed = changed || !slices.EqualFunc(others, d.otherBridges, func(a, b store.Bridge) bool {
		return a.Name == b.Name && a.Address == b.Address
	})
	if changed {
		for account := range d.remoteByAccount {
			d.lastServedAt[account] = d.refreshedAt
		}
		closers = d.reindex(others, agents)
	}
	d.otherBridges, d.refreshedAt = others, start
	maps.DeleteFunc(d.lastServedAt, func(_ string, at time.Time) bool { return start.Sub(at) > lastServedRetention })
	if d.syncedGeneration == d.generation {
		return closers
	}
	if put, stale := d.diffRows(); len(put)+len(stale) > 0 {
		wake.Notify(d.wakeWriter)
	} else {
		d.syncedGeneration = d.generation
	}
	return closers
}

// reindex rebuilds localRows, remoteSessions and remoteByAccount from the agents that were read from the database. It
// returns the close functions of the sessions that a user asked to disconnect. The caller holds d.mu.
func (d *Directory) reindex(others []store.Bridge, agents []store.Agent) (closers []func(string)) {
	addresses := make(map[string]string, len(others))
	for _, b := range others {
		addresses[b.Name] = b.Address
	}
	d.localRows = map[string]storedSession{}
	d.generation++
	d.cachedAgents, d.remoteSessions, d.remoteByAccount = nil, nil, map[string][]*store.Agent{}
	for _, a := range agents {
		address, isAlive := addresses[a.BridgeName]
		switch {
		case a.BridgeName == d.opts.BridgeName:
			d.localRows[a.SessionID] = storedSession{a.HasAgentRow, sets.New(a.Accounts...)}
			if s := d.localSessions[a.SessionID]; s != nil && a.DisconnectRequested {
				closers = append(closers, s.close)
			}
		case isAlive:
			a.BridgeAddress = address
			d.remoteSessions = append(d.remoteSessions, a)
		}
	}
	for i := range d.remoteSessions {
		for _, account := range d.remoteSessions[i].Accounts {
			d.remoteByAccount[account] = append(d.remoteByAccount[account], &d.remoteSessions[i])
		}
	}
	return closers
}

// runWriter writes this bridge's rows whenever they differ from its sessions. If a write fails, the next Refresh sees
// the difference and wakes runWriter again.
func (d *Directory) runWriter(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-d.wakeWriter:
		}
		if err := d.runWithTimeout(ctx, attemptTimeout, "sessions", d.writeRows); err != nil && ctx.Err() == nil {
			d.opts.Log.Debug("failed to store sessions", "error", err)
		}
	}
}

// staleRows describes the rows to delete for a session that has ended or no longer serves some accounts.
type staleRows struct {
	sessionID    string
	accounts     []string
	sessionEnded bool
}

// diffRows returns the missing and the stale rows for this bridge's sessions. The caller holds d.mu.
func (d *Directory) diffRows() (put []store.Agent, stale []staleRows) {
	for id, s := range d.localSessions {
		stored := d.localRows[id]
		missing := s.accounts.Difference(stored.accounts).UnsortedList()
		extra := stored.accounts.Difference(s.accounts).UnsortedList()
		if !stored.hasAgentRow || len(missing) > 0 || s.description != s.writtenDescription {
			a := s.agent
			a.Accounts, a.DescriptionJSON = missing, s.description
			put = append(put, a)
		}
		if len(extra) > 0 {
			stale = append(stale, staleRows{sessionID: id, accounts: extra})
		}
	}
	for id, stored := range d.localRows {
		if d.localSessions[id] == nil {
			stale = append(stale, staleRows{id, slices.Collect(maps.Keys(stored.accounts)), true})
		}
	}
	return put, stale
}

// writeRows updates this bridge's rows to match its sessions.
func (d *Directory) writeRows(ctx context.Context) error {
	if err := d.lockTables(ctx); err != nil {
		return err
	}
	defer func() { <-d.tableLock }()
	d.storedDigest = "" // Force a reload: a database restore could bring back the old digest.
	d.mu.Lock()
	put, stale := d.diffRows()
	d.mu.Unlock()
	for batch := range slices.Chunk(put, writeBatchSize) {
		if err := d.opts.Store.PutAgents(ctx, batch); err != nil {
			return err
		}
		d.mu.Lock()
		for _, a := range batch {
			stored := storedSession{true, sets.New(a.Accounts...)}
			maps.Copy(stored.accounts, d.localRows[a.SessionID].accounts)
			d.localRows[a.SessionID] = stored
			if s := d.localSessions[a.SessionID]; s != nil {
				s.writtenDescription = a.DescriptionJSON
			}
		}
		d.mu.Unlock()
	}
	var endedSessions []string
	for _, e := range stale {
		if err := d.opts.Store.DeleteSessionAccounts(ctx, e.sessionID, e.accounts); err != nil {
			return err
		}
		if e.sessionEnded {
			endedSessions = append(endedSessions, e.sessionID)
		}
		d.mu.Lock()
		for _, account := range e.accounts {
			delete(d.localRows[e.sessionID].accounts, account)
		}
		d.mu.Unlock()
	}
	if err := d.opts.Store.DeleteAgents(ctx, endedSessions); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, id := range endedSessions {
		delete(d.localRows, id)
	}
	return nil
}

func newLoopMetric(r prometheus.Registerer) busy.Loop {
	l := busy.New("fairlead_bridge", "directory")
	if r != nil {
		r.MustRegister(l)
	}
	return l
}

// newFailureCounter returns the counter of failed database reads and writes.
func newFailureCounter(r prometheus.Registerer) *prometheus.CounterVec {
	v := prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "directory_errors_total",
		Help:      "Failed database polls for accounts, sessions and bridges.",
	}, []string{"what"})
	for _, name := range []string{"accounts", "applications", "removals", "grace", "bridges", "sessions"} {
		v.WithLabelValues(name)
	}
	if r != nil {
		r.MustRegister(v)
	}
	return v
}
