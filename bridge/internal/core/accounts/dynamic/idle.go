package dynamic

import (
	"context"
	"time"
)

// A reconcile scans all accounts, although they usually do not change for hours. To save that work, the service goes
// idle. While it is idle, it skips reconciles and only checks for changes once per second.
const (
	// idleDelay is the time without changes after which the service goes idle. The delay is needed because the effects
	// of a change can arrive later and without a notification. For example, the registry sees a declaration after the
	// service does.
	idleDelay = 3 * time.Second
	// maxIdlePeriod is the maximum time between two full reconciles.
	maxIdlePeriod = 10 * time.Second
)

// idleState tracks the last observed change. Only Run's goroutine uses it.
type idleState struct {
	versionsGeneration  uint64
	directoryGeneration uint64
	// changedAt is the time of the last change. idleUntil is the end of the current idle period.
	changedAt, idleUntil time.Time
}

func (idle *idleState) markChanged(now time.Time) { idle.changedAt, idle.idleUntil = now, time.Time{} }

// isIdle reports whether a reconcile can be skipped. It returns false after a database error, so that the reconcile
// reports the error.
func (s *Service) isIdle(ctx context.Context, idle *idleState, now time.Time) bool {
	generation := s.relevantGeneration()
	err := s.versions.poll(ctx)
	if err != nil || s.versions.generation != idle.versionsGeneration || generation != idle.directoryGeneration {
		idle.versionsGeneration = s.versions.generation
		idle.directoryGeneration = generation
		idle.markChanged(now)
	}
	return now.Before(idle.idleUntil)
}

// relevantGeneration returns the directory's generation, or 0 if there is no account that an agent could affect.
func (s *Service) relevantGeneration() uint64 {
	if !s.hasAccounts() {
		return 0
	}
	return s.opts.Directory.Generation()
}

// enterIdle starts an idle period after a reconcile that left nothing to do. It does nothing if the last change was
// less than idleDelay ago, or if any work is due within the period.
func (s *Service) enterIdle(idle *idleState, now time.Time) {
	if until := now.Add(maxIdlePeriod); now.Sub(idle.changedAt) >= idleDelay && s.isNothingDueBefore(until) {
		idle.idleUntil = until
	}
}

func (s *Service) isNothingDueBefore(t time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, row := range s.rows {
		due := row.DueAt > 0 && row.DueAt <= t.UnixMilli()+s.clockOffsetMillis
		if due || !isStable(row) || State(row.State).IsBeingRemoved() || !s.unservedSince[name].IsZero() {
			return false
		}
	}
	for _, m := range s.sessions {
		for name, sent := range m.sentAssignments {
			if m.declaredRevisions[name] != sent.revision && sent.resendAt.Before(t) {
				return false
			}
		}
	}
	return true
}
