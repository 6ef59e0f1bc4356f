package admission

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/fairlead/fairlead/internal/backoff"
)

const (
	// firstSyncTimeout is how long the first agent in the queue waits, so that a lasting backlog cannot starve it.
	firstSyncTimeout      = 5 * time.Second
	firstSyncPollInterval = 50 * time.Millisecond
	// maxFirstSyncBurst limits the agents that start together, before any of their changes count as backlog.
	maxFirstSyncBurst = 20
)

// FirstSyncGate delays the first attach of new accounts while the database is behind. Flow control alone cannot
// bound thousands of first syncs, because every attached agent may send a minimum window. Operations need no attach.
type FirstSyncGate struct {
	maxBacklogBytes int64
	// backlogBytes is the size of the inventory that all sessions have received and not yet processed.
	backlogBytes atomic.Int64
	// turn is held by the first agent in the queue.
	turn    chan struct{}
	limiter *rate.Limiter
}

// NewFirstSyncGate returns a gate that is closed while the backlog exceeds maxBacklogBytes.
func NewFirstSyncGate(maxBacklogBytes int64) *FirstSyncGate {
	return &FirstSyncGate{maxBacklogBytes: maxBacklogBytes, turn: make(chan struct{}, 1),
		limiter: rate.NewLimiter(maxSessionRate, maxFirstSyncBurst)}
}

// AddBacklog adjusts the size of the unprocessed inventory.
func (g *FirstSyncGate) AddBacklog(bytes int) { g.backlogBytes.Add(int64(bytes)) }

// Wait blocks until an agent may start its first sync, or ctx ends. Each turn has a timeout, but the queue has none,
// because agents that joined together would all start together.
func (g *FirstSyncGate) Wait(ctx context.Context) {
	select {
	case g.turn <- struct{}{}:
	case <-ctx.Done():
		return
	}
	defer func() { <-g.turn }()

	ctx, cancel := context.WithTimeout(ctx, firstSyncTimeout)
	defer cancel()
	err := g.limiter.Wait(ctx)
	for err == nil && g.backlogBytes.Load() > g.maxBacklogBytes {
		err = backoff.Sleep(ctx, firstSyncPollInterval)
	}
}
