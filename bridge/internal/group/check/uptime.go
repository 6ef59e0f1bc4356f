package check

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file shortens the time for which a container without a readiness probe must stay up, if a short timeout
// requires that. The workload must still be read as ready, without any restart, after the shortened time.

// limitUptimeWait returns how much longer the containers of a ready workload must stay up. It sets t.UptimeDeadline if
// the budget does not allow the whole wait, so that the soak and later checks do not wait again.
func (c *Checker) limitUptimeWait(t *history.TrackedObject, outcome *linkv1.Outcome,
	wait time.Duration) time.Duration {
	isProblem := func(cause *linkv1.Cause) bool { return cause.GetType() != linkv1.Cause_TYPE_RECENTLY_STARTED }
	if outcome.RestartCount == nil || outcome.GetRestartCount() > 0 ||
		slices.ContainsFunc(outcome.GetCauses(), isProblem) {
		return wait
	}
	now := time.Now()
	if t.UptimeDeadline.IsZero() {
		limit := c.budget.LimitWait(now, wait)
		if limit == wait {
			return wait
		}
		t.UptimeDeadline = now.Add(limit)
	}
	return min(wait, t.UptimeDeadline.Sub(now))
}

// hasShortenedUptime reports whether the wait was shortened for any object of the member.
func (c *Checker) hasShortenedUptime() bool {
	for _, t := range c.Detail.Objects {
		if !t.UptimeDeadline.IsZero() {
			return true
		}
	}
	return false
}
