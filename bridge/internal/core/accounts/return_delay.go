package accounts

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

const (
	// returnGracePeriod is how much longer than its own waits a phase may take before that is a problem.
	returnGracePeriod = 45 * time.Second
	// expectedFirstPollDelay allows for a busy scheduler and a large cluster.
	expectedFirstPollDelay = 2 * time.Minute
)

// DelayedReturns returns the sorted names of the visible accounts whose return is overdue, by phase. Those in
// PhaseSweeping lack Clouddriver's first poll.
func (r *Registry) DelayedReturns(now time.Time, isVisible func(string) bool) map[store.ReturnPhase][]string {
	waits := map[store.ReturnPhase]time.Duration{
		store.PhasePreparing: cleanupTimeout,
		store.PhaseDraining:  drainTimeout,
		store.PhaseSweeping:  expectedFirstPollDelay,
	}
	delayed := map[store.ReturnPhase][]string{}
	for name, ret := range r.Returning() {
		isOverdue := now.Sub(time.UnixMilli(ret.Since)) > waits[ret.Phase]+returnGracePeriod
		if isOverdue && isVisible(name) {
			delayed[ret.Phase] = append(delayed[ret.Phase], name)
		}
	}
	for _, names := range delayed {
		slices.Sort(names)
	}
	return delayed
}
