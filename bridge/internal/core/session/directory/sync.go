package directory

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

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
)

// Run writes this bridge's rows and polls those of other bridges until ctx is canceled. The tables must exist.
func (d *Directory) Run(ctx context.Context) error {
	if !d.register(ctx) {
		return nil
	}
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() error { return d.Poll(groupCtx, heartbeatInterval, "bridges", d.heartbeat) })
	group.Go(func() error { return d.Poll(groupCtx, refreshInterval, "sessions", d.Refresh) })
	group.Go(func() error { return d.Poll(groupCtx, pruneInterval, "bridges", d.prune) })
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
			d.opts.Log.Warn("a database task failed; continuing with the last known state", "what", name, "error", err)
		}
		if err == nil && failing {
			d.opts.Log.Info("the database task has recovered", "what", name)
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
	row := d.localBridge
	if d.opts.Capacity != nil {
		row.CapacityJSON = d.opts.Capacity()
	}
	err := d.opts.Store.RecordBridgeHeartbeat(ctx, row)
	d.hasHeartbeatFailed.Store(err != nil)
	return err
}

// CheckWritable writes a heartbeat now, because the last one can predate an outage by several seconds.
func (d *Directory) CheckWritable(ctx context.Context) error {
	return d.runWithTimeout(ctx, heartbeatInterval, "bridges", d.heartbeat)
}

// CannotPublish reports whether the last heartbeat failed. Other bridges then do not learn of this bridge's new
// sessions, and probably cannot publish theirs either.
func (d *Directory) CannotPublish() bool { return d.hasHeartbeatFailed.Load() }

// deregister deletes this bridge's rows, so that other bridges need not wait for its heartbeat to time out.
func (d *Directory) deregister(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*time.Second)
	defer cancel()
	if err := d.opts.Store.UnregisterBridge(ctx, d.opts.BridgeName); err != nil {
		d.opts.Log.Warn("failed to deregister this bridge from the database", "error", err)
	}
}

func (d *Directory) prune(ctx context.Context) error {
	d.pruneLastServed()
	return errors.Join(d.pruneDeadBridges(ctx), d.opts.Store.PruneChanges(ctx))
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

// pruneLastServed deletes the expired entries of lastServedAt.
func (d *Directory) pruneLastServed() {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.lastServedAt, func(_ string, at time.Time) bool {
		return d.refreshedAt.Sub(at) > lastServedRetention
	})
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

// CountFailure counts a failed read that another component runs periodically.
func (d *Directory) CountFailure(name string) { d.databaseErrors.WithLabelValues(name).Inc() }
