package cache

import (
	"context"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/wake"
)

const (
	// maxDigestQueries is the number of concurrent digest queries. While they run, further requests for the same table
	// are batched into one query.
	maxDigestQueries = 2
	// maxAgentsPerDigestQuery limits the number of caching agent names (values of Clouddriver's agent column) in one
	// query.
	maxAgentsPerDigestQuery = 200
	// digestTimeout is the timeout of one digest query.
	digestTimeout = time.Minute
)

// digestBatcher combines the digest requests of many accounts into one query for each table.
type digestBatcher struct {
	wakeCh chan struct{}

	mu      sync.Mutex
	batches []*digestBatch // ordered by the arrival of each batch's first request
	stopped bool
}

// digestBatch holds the pending digest requests for one table.
type digestBatch struct {
	table       string
	isLinkTable bool
	// waitersByCachingAgent maps each caching agent name to the channels of the callers that wait for its digest.
	waitersByCachingAgent map[string][]chan<- digestResult
	cachingAgents         []string
}

type digestResult struct {
	digest store.Digest
	err    error
}

func newDigestBatcher() *digestBatcher {
	return &digestBatcher{wakeCh: make(chan struct{}, maxDigestQueries)}
}

// fetch returns the digest of the rows that a caching agent has in a table. If links is true, table is a link table and
// agent is a value of its rel_agent column.
func (d *digestBatcher) fetch(ctx context.Context, table string, links bool, agent string) (store.Digest, error) {
	result := make(chan digestResult, 1)
	if !d.enqueue(table, links, agent, result) {
		return store.Digest{}, ErrStopped
	}
	wake.Notify(d.wakeCh)
	select {
	case a := <-result:
		return a.digest, a.err
	case <-ctx.Done():
		return store.Digest{}, ctx.Err()
	}
}

func (d *digestBatcher) enqueue(table string, links bool, agent string, result chan<- digestResult) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.stopped {
		return false
	}
	var batch *digestBatch
	for _, t := range d.batches {
		if t.table == table && len(t.cachingAgents) < maxAgentsPerDigestQuery {
			batch = t
		}
	}
	if batch == nil {
		batch = &digestBatch{table: table, isLinkTable: links,
			waitersByCachingAgent: map[string][]chan<- digestResult{}}
		d.batches = append(d.batches, batch)
	}
	if _, ok := batch.waitersByCachingAgent[agent]; !ok {
		batch.cachingAgents = append(batch.cachingAgents, agent)
	}
	batch.waitersByCachingAgent[agent] = append(batch.waitersByCachingAgent[agent], result)
	return true
}

func (d *digestBatcher) nextBatch() *digestBatch {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.batches) == 0 {
		return nil
	}
	batch := d.batches[0]
	d.batches = d.batches[1:]
	return batch
}

// run executes the queued digest queries until ctx is done.
func (d *digestBatcher) run(ctx context.Context, s *store.Store) error {
	for {
		batch := d.nextBatch()
		if batch == nil {
			select {
			case <-ctx.Done():
				return nil
			case <-d.wakeCh:
			}
			continue
		}
		batch.respond(d.query(ctx, s, batch))
	}
}

func (d *digestBatcher) query(ctx context.Context, s *store.Store, batch *digestBatch) (map[string]store.Digest,
	error) {
	ctx, cancel := context.WithTimeout(ctx, digestTimeout)
	defer cancel()
	if batch.isLinkTable {
		return s.LinkDigests(ctx, batch.table, batch.cachingAgents)
	}
	return s.RowDigests(ctx, batch.table, batch.cachingAgents)
}

func (batch *digestBatch) respond(found map[string]store.Digest, err error) {
	for agent, waiting := range batch.waitersByCachingAgent {
		for _, result := range waiting {
			result <- digestResult{digest: found[agent], err: err}
		}
	}
}

// stop rejects further requests and fails the pending ones with ErrStopped.
func (d *digestBatcher) stop() {
	d.mu.Lock()
	pending := d.batches
	d.batches, d.stopped = nil, true
	d.mu.Unlock()
	for _, batch := range pending {
		batch.respond(nil, ErrStopped)
	}
}
