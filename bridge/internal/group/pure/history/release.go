package history

import (
	"slices"
	"time"
)

// Release finds the rollout that stored the desired manifest of an object, and relates other changes to that manifest.
type Release struct {
	Group    string
	Object   Object
	StoredAt time.Time
	// RolloutID is empty if that rollout has expired. HadJobs is true if it had verification Jobs.
	RolloutID string
	HadJobs   bool

	startedAt time.Time
}

// Add adds an event, in any order.
func (r *Release) Add(e *Event) {
	if e.Action == Deploy && e.Group == r.Group && e.HasStarted && e.StartedAt.After(r.startedAt) &&
		!e.StartedAt.After(r.StoredAt) && len(e.Changes(r.Object)) > 0 {
		r.RolloutID, r.startedAt, r.HadJobs = e.ID, e.StartedAt, e.State.Policy != nil && e.State.Policy.Verifies
	}
}

// IsDesired reports whether a change wrote the desired state: it is the stored deploy, a later sync of the group, or a
// later change that the desired state follows.
func (r *Release) IsDesired(c Change) bool {
	switch {
	case c.Group != r.Group:
		return false
	case c.Action == Sync:
		return !c.StartedAt.Before(r.StoredAt)
	case slices.Contains([]Action{Scale, Modify, Enable, Disable, Undo}, c.Action):
		return c.Outcome.Succeeded() && c.StartedAt.After(r.startedAt) && !c.EndedAt.Before(r.StoredAt)
	}
	return c.ID == r.RolloutID
}

// ChangesInEffect returns the written changes of one member that were not rolled back, newest first.
func (r *Release) ChangesInEffect(written []Change) (changes []Change) {
	slices.SortStableFunc(written, func(a, b Change) int { return b.StartedAt.Compare(a.StartedAt) })
	isRetryRolledBack := false // The rollback of a sync also undoes the interrupted attempts before it.
	for _, c := range written {
		switch before, after := c.FingerprintBefore, c.FingerprintAfter; {
		case after == nil && (r.IsDesired(c) || c.Action == Sync): // A rollout can fail before it reaches an object.
		// A sync that only checked the object did not replace what another group had deployed.
		case c.Action == Sync && !r.IsDesired(c) && before != nil && before.FullHash == after.FullHash:
		case c.IsInterruptedSync && isRetryRolledBack:
		case c.IsRolledBack:
			isRetryRolledBack = c.Action == Sync
		default:
			changes, isRetryRolledBack = append(changes, c), false
		}
	}
	return changes
}
