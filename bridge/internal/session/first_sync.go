package session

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

// firstSyncGate delays the first attach of new agent processes while the database is behind. Flow control alone cannot
// bound thousands of first syncs, because every attached agent may send minWindowBytes. Operations need no attach.
type firstSyncGate struct {
	// backlogBytes is the size of the inventory that all sessions have received and not yet processed.
	backlogBytes atomic.Int64
	// turn is held by the first agent in the queue.
	turn    chan struct{}
	limiter *rate.Limiter
}

func newFirstSyncGate() *firstSyncGate {
	return &firstSyncGate{turn: make(chan struct{}, 1), limiter: rate.NewLimiter(maxSessionRate, maxFirstSyncBurst)}
}

// wait blocks until an agent may start its first sync, or ctx ends.
func (g *firstSyncGate) wait(ctx context.Context) {
	select {
	case g.turn <- struct{}{}:
	case <-ctx.Done():
		return
	}
	defer func() { <-g.turn }()

	ctx, cancel := context.WithTimeout(ctx, firstSyncTimeout)
	defer cancel()
	err := g.limiter.Wait(ctx)
	for err == nil && g.backlogBytes.Load() > totalWindowBytes {
		err = backoff.Sleep(ctx, firstSyncPollInterval)
	}
}

// awaitFirstSync blocks until the session may attach accounts, and reports whether the session is still open.
func (sess *session) awaitFirstSync() bool {
	if !sess.isResuming.Load() {
		sess.firstSyncOnce.Do(func() { sess.service.firstSyncs.wait(sess.ctx) })
	}
	return sess.ctx.Err() == nil
}

// updateBacklog publishes the size of the session's unprocessed inventory. The caller holds the session lock.
func (sess *session) updateBacklog() {
	if bytes := sess.stateMachine.UnprocessedBytes(); bytes != sess.backlogBytes {
		sess.service.firstSyncs.backlogBytes.Add(int64(bytes - sess.backlogBytes))
		sess.backlogBytes = bytes
	}
}
