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
	calm = 3 * time.Second
	// longestRest is when it looks at everything in any case.
	longestRest = 10 * time.Second
)

// resting is what Run knows of the last change. Only Run uses it.
type resting struct {
	digest     string
	generation uint64
	// stirred is when something changed last; until is when the present rest is over.
	stirred, until time.Time
}

func (r *resting) stir(now time.Time) { r.stirred, r.until = now, time.Time{} }

// rests tells whether a look can be left out. When the database does not answer, it cannot: the look tells of that.
func (s *Service) rests(ctx context.Context, r *resting, now time.Time) bool {
	generation := s.o.Directory.Generation()
	digest, err := s.o.Store.DynamicDigest(ctx)
	if err != nil || digest != r.digest || generation != r.generation {
		r.digest, r.generation = digest, generation
		r.stir(now)
	}
	return now.Before(r.until)
}

// tire begins a rest after a look that left nothing to do, if nothing happens by itself before its end.
func (s *Service) tire(r *resting, now time.Time) {
	if until := now.Add(longestRest); now.Sub(r.stirred) >= calm && s.nothingDueBefore(until) {
		r.until = until
	}
}

func (s *Service) nothingDueBefore(t time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, row := range s.rows {
		due := row.Due > 0 && row.Due <= t.UnixMilli()+s.offset
		if due || !settled(row) || State(row.State).Leaving() || !s.unserved[name].IsZero() {
			return false
		}
	}
	for _, m := range s.sessions {
		for name, sent := range m.sent {
			if m.declared[name] != sent.revision && sent.again.Before(t) {
				return false
			}
		}
	}
	return true
}
