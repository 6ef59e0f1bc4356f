package cacheprobe

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

const (
	writeInterval = 10 * time.Second
	writeTimeout  = 5 * time.Second
	// maxWriteFailures consecutive failures are tolerated.
	maxWriteFailures = 2
)

// Store is the part of store.Store that a Prober uses.
type Store interface {
	Dialect() cats.Dialect
	ExistingTables(ctx context.Context, names []string) (map[string]bool, error)
	EnsureTables(ctx context.Context, names ...string) error
	PutMarker(ctx context.Context, table string, marker store.Row) error
}

// Options configures a Prober.
type Options struct {
	Store          Store
	TableNamespace string
	IsPolling      bool
}

// Prober writes the marker, and evaluates the plugins' reads. It is safe for concurrent use.
type Prober struct {
	opts Options
	// markerName is unique to this process, so that no earlier copy of the database has the marker.
	markerName string
	// pluginCalled starts Run, so that a bridge without a plugin makes no queries.
	pluginCalled chan struct{}

	mu sync.Mutex
	// sequence is the number of successful writes. writtenAt has the times of the last ones, newest first.
	sequence  int64
	writtenAt [6]time.Time
	// types has the cache types whose tables Clouddriver must be able to read.
	types []string
	// writeErr is the last of writeFailures consecutive errors.
	writeErr      error
	writeFailures int
}

// New returns a Prober. In SQL mode, it has no probe until it runs.
func New(opts Options) *Prober {
	return &Prober{opts: opts, markerName: "fairlead-" + rand.Text(), pluginCalled: wake.New()}
}

// Probe returns what a plugin should read next, or nil. It never waits for the database.
func (p *Prober) Probe() *clouddriverv1.CacheProbe {
	if p.opts.IsPolling {
		return &clouddriverv1.CacheProbe{Id: p.markerName, Type: string(cats.Applications), RowId: p.markerName}
	}

	wake.Notify(p.pluginCalled)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sequence == 0 {
		return nil
	}
	return &clouddriverv1.CacheProbe{Id: p.probeID(p.sequence), Type: string(store.MarkerType),
		RowId: p.markerName, ReadMarkers: true, TableTypes: p.types}
}

// WriteError returns why the writes of the marker keep failing, or nil.
func (p *Prober) WriteError() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.writeFailures <= maxWriteFailures {
		return nil
	}
	return p.writeErr
}

// Run writes the marker periodically, from the first call of a plugin until ctx ends.
func (p *Prober) Run(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-p.pluginCalled:
	}

	for {
		p.recordWrite(p.writeMarker(ctx))
		if backoff.Sleep(ctx, writeInterval) != nil {
			return nil //nolint:nilerr // Cancellation is the normal way to stop.
		}
	}
}

// writeMarker writes the next sequence number. It returns the marker's type, and the types in Spinnaker's views that
// have tables.
func (p *Prober) writeMarker(ctx context.Context) (types []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	if types, err = p.prepareTables(ctx); err != nil {
		return nil, err
	}

	next := p.sequence + 1 // Only this goroutine changes the sequence.
	body := fmt.Sprintf(`{"attributes":{"sequence":%d},"id":%q,"relationships":{},"ttlSeconds":-1}`, next, p.markerName)
	marker := store.Row{ID: p.markerName, CachingAgent: p.markerName, Body: body}
	table, _ := p.tables(store.MarkerType)
	return types, p.opts.Store.PutMarker(ctx, table, marker)
}

// prepareTables creates the marker's tables if they are missing, and returns the types that have both of their tables.
func (p *Prober) prepareTables(ctx context.Context) (types []string, err error) {
	candidates := append(cats.DefaultTypes(), cats.Applications, cats.Clusters, store.MarkerType)
	var names []string
	for _, t := range candidates {
		rows, links := p.tables(t)
		names = append(names, rows, links)
	}
	existing, err := p.opts.Store.ExistingTables(ctx, names)
	if err != nil {
		return nil, err
	}

	for _, t := range candidates {
		rows, links := p.tables(t)
		if existing[strings.ToLower(rows)] && existing[strings.ToLower(links)] {
			types = append(types, string(t))
			continue
		}
		if t != store.MarkerType {
			continue // The cache writer creates a table for its first row.
		}
		if err := p.opts.Store.EnsureTables(ctx, rows, links); err != nil {
			return nil, err
		}
		types = append(types, string(t))
	}
	return types, nil
}

func (p *Prober) recordWrite(types []string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if store.IsNoTable(err) && p.sequence == 0 {
		return // Clouddriver has not created its templates yet, which another check reports.
	}
	if err != nil {
		p.writeErr = err
		p.writeFailures++
		return
	}

	p.writeFailures = 0
	p.types = types
	p.sequence++
	copy(p.writtenAt[1:], p.writtenAt[:])
	p.writtenAt[0] = time.Now()
}

func (p *Prober) probeID(sequence int64) string { return fmt.Sprintf("%s/%d", p.markerName, sequence) }

func (p *Prober) tables(t cats.Type) (rows, links string) {
	dialect := p.opts.Store.Dialect()
	return dialect.TableName(p.opts.TableNamespace, t, false), dialect.TableName(p.opts.TableNamespace, t, true)
}
