package session

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/proto/link"
)

const (
	// firstSyncTimeout is how long the first agent in the queue waits, so that a lasting backlog cannot starve it.
	firstSyncTimeout      = 5 * time.Second
	firstSyncPollInterval = 50 * time.Millisecond
	// maxFirstSyncBurst limits the agents that start together, before any of their changes count as backlog.
	maxFirstSyncBurst = 20
)

// firstSyncGate delays the first attach of new accounts while the database is behind. Flow control alone cannot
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

// wait blocks until an agent may start its first sync, or ctx ends. Each turn has a timeout, but the queue has none,
// because agents that joined together would all start together.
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

// deferFirstSync sets an attach aside if it must wait for the firstSyncGate, and reports whether it did. The session's
// other actions continue meanwhile. An account that was cached before sends only differences, and does not wait.
func (a *actionRunner) deferFirstSync(act link.Attach) bool {
	sess := a.session
	wasCached := act.ResumeEpoch > 0 || sess.service.cfg.Directory.Fence(act.Account).Epoch > 0

	sess.mu.Lock()
	defer sess.mu.Unlock()
	if wasCached || sess.hasPassedFirstSyncGate {
		return false
	}
	if len(sess.deferredAttaches) == 0 {
		a.wg.Go(sess.awaitFirstSync)
	}
	sess.deferredAttaches = append(sess.deferredAttaches, act)
	return true
}

// awaitFirstSync waits for the firstSyncGate, and returns the deferred attaches to the front of the action queue.
func (sess *session) awaitFirstSync() {
	sess.service.firstSyncs.wait(sess.ctx)
	sess.updateStateMachine(func(time.Time) {
		sess.hasPassedFirstSyncGate = true
		sess.pendingActions = slices.Concat(sess.deferredAttaches, sess.pendingActions)
		sess.deferredAttaches = nil
	})
}

// updateBacklog publishes the size of the session's unprocessed inventory. The caller holds the session lock.
func (sess *session) updateBacklog() {
	if bytes := sess.stateMachine.UnprocessedBytes(); bytes != sess.backlogBytes {
		sess.service.firstSyncs.backlogBytes.Add(int64(bytes - sess.backlogBytes))
		sess.backlogBytes = bytes
	}
}
