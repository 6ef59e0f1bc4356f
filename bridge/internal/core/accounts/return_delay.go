package accounts

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// returnGracePeriod is how much longer than its own waits a phase may take before that is a problem.
const returnGracePeriod = 45 * time.Second

// DelayedReturns returns the sorted names of the visible accounts whose return is overdue, by phase.
func (r *Registry) DelayedReturns(now time.Time, isVisible func(string) bool) map[store.ReturnPhase][]string {
	waits := map[store.ReturnPhase]time.Duration{
		store.PhasePreparing: cleanupTimeout,
		store.PhaseDraining:  drainTimeout,
	}
	delayed := map[store.ReturnPhase][]string{}
	for name, ret := range r.copyReturns() {
		isOverdue := now.Sub(time.UnixMilli(ret.Since)) > waits[ret.Phase]+returnGracePeriod
		if ret.IsPending() && isOverdue && isVisible(name) {
			delayed[ret.Phase] = append(delayed[ret.Phase], name)
		}
	}
	for _, names := range delayed {
		slices.Sort(names)
	}
	return delayed
}
