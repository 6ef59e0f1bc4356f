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

// Add adds an event, in any order. The release is the newest deploy that may have stored the manifest.
func (r *Release) Add(e *Event) {
	if !e.StartedAt.After(r.startedAt) || !r.mayBeStoredBy(e) {
		return
	}
	r.RolloutID = e.ID
	r.startedAt = e.StartedAt
	r.HadJobs = e.State.Policy != nil && e.State.Policy.Verifies
}

// mayBeStoredBy reports whether an event is a deploy of the object that the group started before it was stored.
func (r *Release) mayBeStoredBy(e *Event) bool {
	if e.Action != Deploy || e.Group != r.Group {
		return false
	}
	if !e.HasStarted || e.StartedAt.After(r.StoredAt) {
		return false
	}
	return len(e.Changes(r.Object)) > 0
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

	isRetryRolledBack := false
	for _, c := range written {
		if r.hadNoEffect(c) {
			continue
		}
		if c.IsInterruptedSync && isRetryRolledBack {
			continue // The rollback of a sync also undoes the interrupted attempts before it.
		}
		if c.IsRolledBack {
			isRetryRolledBack = c.Action == Sync
			continue
		}

		changes = append(changes, c)
		isRetryRolledBack = false
	}
	return changes
}

// hadNoEffect reports whether a change counts as absent although its rollout changed the member.
func (r *Release) hadNoEffect(c Change) bool {
	if c.FingerprintAfter == nil { // A rollout can fail before it reaches an object.
		return r.IsDesired(c) || c.Action == Sync
	}
	if c.Action != Sync || r.IsDesired(c) {
		return false
	}
	// A sync that only checked the object did not replace what another group had deployed.
	return c.FingerprintBefore != nil && c.FingerprintBefore.FullHash == c.FingerprintAfter.FullHash
}
