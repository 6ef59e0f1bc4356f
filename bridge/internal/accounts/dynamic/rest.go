package dynamic

import (
	"context"
	"time"
)

// A look goes through all accounts, and for hours nothing happens to any of them. So the service rests: it only asks
// each second whether anything has changed.
const (
	// calm is how long nothing must have changed before it rests. What follows from a change may arrive a little later,
	// and without a word: the registry learns of a declaration after the service does.
	idleDelay = 3 * time.Second
	// longestRest is when it looks at everything in any case.
	maxIdlePeriod = 10 * time.Second
)

// resting is what Run knows of the last change. Only Run uses it.
type idleState struct {
	digest     string
	generation uint64
	// stirred is when something changed last; until is when the present rest is over.
	changedAt, idleUntil time.Time
}

func (idle *idleState) markChanged(now time.Time) { idle.changedAt, idle.idleUntil = now, time.Time{} }

// rests tells whether a look can be left out. When the database does not answer, it cannot: the look tells of that.
func (s *Service) isIdle(ctx context.Context, idle *idleState, now time.Time) bool {
	generation := s.opts.Directory.Generation()
	digest, err := s.opts.Store.DynamicDigest(ctx)
	if err != nil || digest != idle.digest || generation != idle.generation {
		idle.digest, idle.generation = digest, generation
		idle.markChanged(now)
	}
	return now.Before(idle.idleUntil)
}

// tire begins a rest after a look that left nothing to do, if nothing happens by itself before its end.
func (s *Service) enterIdle(idle *idleState, now time.Time) {
	if until := now.Add(maxIdlePeriod); now.Sub(idle.changedAt) >= idleDelay && s.isNothingDueBefore(until) {
		idle.idleUntil = until
	}
}

func (s *Service) isNothingDueBefore(t time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, row := range s.rows {
		due := row.Due > 0 && row.Due <= t.UnixMilli()+s.clockOffset
		if due || !isSettled(row) || State(row.State).IsLeaving() || !s.unservedSince[name].IsZero() {
			return false
		}
	}
	for _, m := range s.sessions {
		for name, sent := range m.sent {
			if m.declared[name] != sent.revision && sent.resendAt.Before(t) {
				return false
			}
		}
	}
	return true
}
