package session

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/proto/link"
)

// firstSyncGate is implemented by admission.FirstSyncGate.
type firstSyncGate interface {
	Wait(ctx context.Context)
	AddBacklog(bytes int)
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
	sess.service.firstSyncs.Wait(sess.ctx)
	sess.updateStateMachine(func(time.Time) {
		sess.hasPassedFirstSyncGate = true
		sess.pendingActions = slices.Concat(sess.deferredAttaches, sess.pendingActions)
		sess.deferredAttaches = nil
	})
}

// updateBacklog publishes the size of the session's unprocessed inventory. The caller holds the session lock.
func (sess *session) updateBacklog() {
	if bytes := sess.stateMachine.UnprocessedBytes(); bytes != sess.backlogBytes {
		sess.service.firstSyncs.AddBacklog(bytes - sess.backlogBytes)
		sess.backlogBytes = bytes
	}
}
