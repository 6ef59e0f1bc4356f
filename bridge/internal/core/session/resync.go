package session

import (
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/resync"
	"github.com/fairlead/fairlead/proto/link"
)

// UpdateResyncs implements resync.Session.
func (sess *session) UpdateResyncs(account string, update func(time.Time, *link.Bridge, *resync.Tracker, bool)) {
	sess.updateStateMachine(func(now time.Time) {
		isAttached := sess.accounts.get(account).epoch != 0
		update(now, sess.stateMachine, &sess.resyncs, isAttached)
	})
}

// digestVerifyMode returns whether a digest is computed from the rows' contents or from their stored hashes. The
// contents are read if a cache check has found an edited row, or if a user has requested a resync.
func (sess *session) digestVerifyMode(act link.ReadDigest) cache.VerifyMode {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if act.Verify || sess.resyncs.IsComparing(act.Account, act.Group) {
		return cache.VerifyAlways
	}
	return cache.VerifyNever
}
