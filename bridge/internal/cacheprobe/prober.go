// Package cacheprobe verifies that Clouddriver reads the cache tables that the bridge writes.
//
// Host names cannot show this, because proxies, poolers and replicas give one database several names. The bridge
// therefore names a row of its own database, and the plugin looks that row up in Clouddriver's cache. A miss counts
// only if the row still exists afterward, and a failed lookup counts as neither a hit nor a miss.
package cacheprobe

import (
	"context"
	"crypto/rand"
	"log/slog"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

const (
	// probeInterval allows for two of the plugin's status calls: one gets the probe, and the next has the result.
	probeInterval = 30 * time.Second
	queryTimeout  = 10 * time.Second
	// minMisses consecutive misses make a mismatch. They span at least 90 seconds, which a replica has to catch up.
	minMisses = 4
	// resultTTL is how long the state lasts without a new result.
	resultTTL = 5 * time.Minute
)

// Fix is the remedy for a Mismatch.
const Fix = "if Clouddriver's sql.connectionPools.default.jdbcUrl names another database, copy the fairlead_* tables, " +
	"which hold the CA, to that database and set database.dsn to it; otherwise compare cache.tableNamespace with " +
	"sql.table-namespace, and check the replication if Clouddriver reads a replica"

// State is what the recent probes have shown.
type State int

// The states.
const (
	// Unknown means that there is no recent result, or that there are too few misses.
	Unknown State = iota
	// Match means that Clouddriver found the last row.
	Match
	// Mismatch means that Clouddriver does not read the bridge's rows.
	Mismatch
)

// Store is the part of store.Store that a Prober uses.
type Store interface {
	Dialect() cats.Dialect
	NewestRow(ctx context.Context, table string) (store.Row, error)
	ExistingRows(ctx context.Context, table string, rows []store.Row) (map[string]bool, error)
}

// Options configures a Prober.
type Options struct {
	Store          Store
	TableNamespace string
	// Database describes the bridge's database in messages. It must not contain credentials.
	Database string
	Log      *slog.Logger
}

// Prober chooses the rows to look up, and evaluates the results. It is safe for concurrent use.
type Prober struct {
	opts Options
	// pluginCalled wakes Run, so that a bridge without a plugin makes no queries.
	pluginCalled chan struct{}

	mu           sync.Mutex
	current      *probe // nil if there is no row to look up
	misses       int
	lastResultAt time.Time
}

type probe struct {
	id      string
	rowType cats.Type
	row     store.Row
	// isFound and isMissed are guarded by Prober.mu. If several Clouddrivers share the bridge, both can be true.
	isFound, isMissed bool
}

// New returns a Prober, which has no probes until it runs.
func New(opts Options) *Prober { return &Prober{opts: opts, pluginCalled: make(chan struct{}, 1)} }

// Exchange records a plugin's result, and returns the current probe. Both can be nil. It never waits for the database.
func (p *Prober) Exchange(result *clouddriverv1.CacheProbeResult) *clouddriverv1.CacheProbe {
	wake.Notify(p.pluginCalled)
	p.mu.Lock()
	defer p.mu.Unlock()
	current := p.current
	switch {
	case current == nil:
		return nil
	case result.GetProbeId() != current.id:
	case result.GetFound():
		if p.misses >= minMisses {
			p.opts.Log.Info("Clouddriver finds the rows of the bridge's database again")
		}
		current.isFound, p.misses, p.lastResultAt = true, 0, time.Now()
	default:
		current.isMissed = true
	}
	return &clouddriverv1.CacheProbe{Id: current.id, Type: string(current.rowType), RowId: current.row.ID}
}

// State returns what the recent probes have shown.
func (p *Prober) State() State {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case time.Since(p.lastResultAt) > resultTTL:
		return Unknown
	case p.misses >= minMisses:
		return Mismatch
	case p.misses == 0:
		return Match
	}
	return Unknown
}

// DescribeMismatch returns the text that reports a Mismatch.
func (p *Prober) DescribeMismatch() string {
	return "Spinnaker's views of agent accounts are not updated, because Clouddriver does not find the cache rows in " +
		p.opts.Database + ", which the bridge uses"
}

// Run replaces the probe periodically while a plugin calls the bridge, until ctx ends.
func (p *Prober) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-p.pluginCalled:
		}
		if err := p.advance(ctx); err != nil && ctx.Err() == nil {
			// The status monitor reports database outages.
			p.opts.Log.Debug("cannot choose a cache row for Clouddriver to look up", "error", err)
		}
		if backoff.Sleep(ctx, probeInterval) != nil {
			return nil //nolint:nilerr // Cancellation is the normal way to stop.
		}
	}
}

// advance evaluates the current probe and starts the next. A missed row is probed again while it exists, so that a
// lagging replica can catch up with that row, and a copy of the database cannot hide behind the rows that it shares.
func (p *Prober) advance(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	if missed := p.takeMissedProbe(); missed != nil {
		existing, err := p.opts.Store.ExistingRows(ctx, p.table(missed.rowType), []store.Row{missed.row})
		if err != nil {
			return err
		}
		if existing[missed.row.ID] {
			p.recordMiss()
			p.startProbe(missed.rowType, missed.row)
			return nil
		}
	}
	// Pods come first, because a copy of the database soon lacks their newest names.
	for _, rowType := range []cats.Type{"pod", "deployment", "service", "namespace"} {
		row, err := p.opts.Store.NewestRow(ctx, p.table(rowType))
		if err != nil {
			return err
		}
		if row.ID != "" {
			p.startProbe(rowType, row)
			return nil
		}
	}
	return nil
}

// takeMissedProbe ends the current probe, and returns it if a plugin missed its row and none found it.
func (p *Prober) takeMissedProbe() *probe {
	p.mu.Lock()
	defer p.mu.Unlock()
	ended := p.current
	p.current = nil
	if ended == nil || ended.isFound || !ended.isMissed {
		return nil
	}
	return ended
}

func (p *Prober) recordMiss() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.lastResultAt) > resultTTL {
		p.misses = 0
	}
	p.misses++
	p.lastResultAt = time.Now()
	if p.misses == minMisses {
		p.opts.Log.Error("Clouddriver does not find the rows of the bridge's database", "database", p.opts.Database,
			"fix", Fix)
	}
}

func (p *Prober) startProbe(rowType cats.Type, row store.Row) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.current = &probe{id: rand.Text(), rowType: rowType, row: row}
}

func (p *Prober) table(rowType cats.Type) string {
	return p.opts.Store.Dialect().TableName(p.opts.TableNamespace, rowType, false)
}
