package fiat

import (
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

const (
	// debounceDelay is the time between a change and its first sync. It lets further changes arrive, and usually lets
	// Clouddriver load the change.
	debounceDelay = 5 * time.Second
	// followUpDelay is the time after a change by which every Clouddriver is expected to have loaded it. Fiat reads the
	// accounts from one Clouddriver, so an earlier sync can miss the change and is repeated.
	followUpDelay = time.Minute
	// minSyncInterval is the minimum time between the end of a sync and the start of the next.
	minSyncInterval = 30 * time.Second
	// retryDelay is the time to wait after an attempt that did not reach Fiat.
	retryDelay = 15 * time.Second
	// periodicSyncInterval is how often Fiat syncs by default. Repeating a sync for an older change has no benefit.
	periodicSyncInterval = 10 * time.Minute
	// takeoverPeriod is how long after a change the other bridges check whether the leader has stopped.
	takeoverPeriod = followUpDelay + 2*store.BridgeHeartbeatTimeout
	// maxFailedSyncs is the number of failed syncs after which a change is left to Fiat's periodic sync.
	maxFailedSyncs = 3
	// Syncs that only add accounts are rate limited to one per additionIntervalFactor times their duration. The burst
	// covers both syncs of one account, and the first sync of the next.
	additionIntervalFactor = 10
	maxAdditionBurst       = 3
)

// schedule decides when to trigger a sync. It uses no clock, and its zero value has no pending change.
type schedule struct {
	// pending is set while the latest change, which the bridge saw at changedAt, needs a sync at dueAt.
	pending          bool
	changedAt, dueAt time.Time
	// localChangedAt is the time of a pending change that the other bridges cannot see, or zero.
	localChangedAt time.Time
	// urgentChangedAt is the time of a pending change that may revoke access, or zero if accounts were only added.
	urgentChangedAt time.Time
	// additionsNotBefore is the earliest start of a sync that only adds accounts.
	additionsNotBefore time.Time
	// lastDuration is how long the last sync took, or zero before the first one.
	lastDuration time.Duration
	// failedSyncs counts the failed syncs since changedAt.
	failedSyncs int
	// notBefore is the earliest start of the next sync, and backoff is the pause after the last failed sync. New
	// changes do not shorten them, so that frequent changes cannot overload Fiat.
	notBefore time.Time
	backoff   time.Duration
}

// nextAttempt returns the time of the next attempt. The result is only meaningful while a change is pending.
func (s *schedule) nextAttempt() time.Time {
	next := later(s.dueAt, s.notBefore)
	if s.urgentChangedAt.IsZero() {
		return later(next, s.additionsNotBefore)
	}
	return next
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// recordChange schedules a sync. It never postpones a sync that is already scheduled.
func (s *schedule) recordChange(now time.Time) {
	if !s.pending {
		s.localChangedAt, s.urgentChangedAt = time.Time{}, time.Time{}
	}
	if dueAt := now.Add(debounceDelay); !s.pending || dueAt.Before(s.dueAt) {
		s.dueAt = dueAt
	}
	if now.Sub(s.notBefore) > periodicSyncInterval {
		s.backoff = 0
	}
	s.pending, s.changedAt, s.failedSyncs = true, now, 0
}

// recordUrgentChange is like recordChange, for a change that the rate limit of additions must not delay.
func (s *schedule) recordUrgentChange(now time.Time) {
	if s.pending && s.urgentChangedAt.IsZero() {
		// A delayed addition can be overdue, and an immediate sync would precede Clouddriver's reload.
		s.dueAt = s.nextAttempt()
	}
	s.recordChange(now)
	s.urgentChangedAt = now
}

// recordLocalChange is like recordUrgentChange, for a change that this bridge must sync even if it is not the leader.
func (s *schedule) recordLocalChange(now time.Time) {
	s.recordUrgentChange(now)
	s.localChangedAt = now
}

// recordLoad counts a sync against the rate limit of additions, unless it was urgent.
func (s *schedule) recordLoad(start, end time.Time) {
	cost := s.estimateCost(end.Sub(start))
	s.lastDuration = end.Sub(start)
	if s.urgentChangedAt.IsZero() {
		interval := additionIntervalFactor * cost
		s.additionsNotBefore = later(s.additionsNotBefore, start.Add(-(maxAdditionBurst-1)*interval)).Add(interval)
	}
}

// estimateCost returns the shorter of the last two durations. A single slow sync shows that Fiat stalled, not that its
// syncs are expensive.
func (s *schedule) estimateCost(duration time.Duration) time.Duration {
	if s.lastDuration == 0 {
		return duration
	}
	return min(duration, s.lastDuration)
}

// recordSuccess records a completed sync. The pause that follows is at least as long as the sync.
func (s *schedule) recordSuccess(start, end time.Time) {
	s.recordLoad(start, end)
	if start.Sub(s.urgentChangedAt) >= followUpDelay {
		s.urgentChangedAt = time.Time{}
	}
	s.backoff, s.notBefore = 0, end.Add(max(minSyncInterval, end.Sub(start)))
	followUpAt := s.changedAt.Add(followUpDelay)
	s.repeatAt(followUpAt)
	s.pending = s.pending && start.Before(followUpAt)
	if start.Sub(s.localChangedAt) >= followUpDelay {
		s.localChangedAt = time.Time{}
	}
}

// recordFailure records a request that may have reached Fiat, but did not succeed. The request counts as a full sync:
// Fiat continues a sync after the caller or a proxy has timed out, and responds with 503 if it has synced no users.
func (s *schedule) recordFailure(start, end time.Time) {
	s.recordLoad(start, end)
	s.backoff = min(max(2*s.backoff, minSyncInterval), periodicSyncInterval)
	s.notBefore = end.Add(max(s.backoff, end.Sub(start)))
	s.failedSyncs++
	s.repeatAt(end)
	s.pending = s.pending && s.failedSyncs < maxFailedSyncs
}

// recordUnreachable records an attempt that sent no request, and therefore caused no load on Fiat.
func (s *schedule) recordUnreachable(now time.Time) { s.repeatAt(now.Add(retryDelay)) }

// recordNotLeader records that another bridge is responsible for the sync. That bridge might stop before it has
// finished, so the change stays pending for takeoverPeriod.
func (s *schedule) recordNotLeader(now time.Time) {
	s.dueAt, s.pending = now.Add(minSyncInterval), now.Sub(s.changedAt) < takeoverPeriod
}

// cancel discards the pending change.
func (s *schedule) cancel() { s.pending = false }

// repeatAt schedules another attempt for the same change, unless Fiat's periodic sync would come first.
func (s *schedule) repeatAt(dueAt time.Time) {
	s.dueAt = dueAt
	s.pending = s.nextAttempt().Sub(s.changedAt) < periodicSyncInterval
}
