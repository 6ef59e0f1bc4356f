package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
)

// retryDetectionPeriod is how long after an unsuccessful rollout the same change counts as a retry of that rollout.
const retryDetectionPeriod = time.Hour

// Timeline has the rollouts of one object, newest first. It serves the changes that must not be applied twice.
type Timeline struct {
	Object Object
	Events []*Event
}

// Attempt is a rollout that has, or may have, applied the same step to a member, and is not rolled back there.
type Attempt struct {
	RolloutID string
	Object    TrackedObject
	// IsRedeployed is true if a later rollout has deployed the object to the member.
	IsRedeployed bool
}

// FindAttempts returns the earlier attempts of a change by member, and the latest attempt, which is nil unless the
// change is a retry. planDigests has the digest of each member's plan.
func (t Timeline) FindAttempts(action Action, planDigests map[string]string) (_ map[string]Attempt, latest *Event) {
	attempts, decided, redeployed := map[string]Attempt{}, map[string]bool{}, map[string]bool{}
	maxAge := retryDetectionPeriod
	for _, e := range t.Events {
		changes, isSame := e.Changes(t.Object), e.Action == action && e.hasSamePlans(planDigests)
		// A restart or an undo after another revision is a new change, although its command is the same.
		if e.Age > maxAge || !isSame && (action == Restart || action == Undo) &&
			slices.ContainsFunc(changes, func(c Change) bool { return c.Digest != "" || c.mayHaveNewTemplate() }) {
			break
		}
		succeeded := e.Outcome.Succeeded() && e.Rollback == nil
		for _, c := range changes {
			name := c.Member.Name
			if !isSame {
				redeployed[name] = redeployed[name] || c.Digest != "" && c.IsInEffect()
			}
			if _, hasPlan := planDigests[name]; !isSame || decided[name] || !hasPlan {
				continue
			}
			if decided[name] = succeeded || c.IsWritten; succeeded {
				continue
			}
			latest, maxAge = cmp.Or(latest, e), e.Age+retryDetectionPeriod
			// Restart a failed member again, because a second restart may make it healthy.
			if c.IsInEffect() && (action != Restart || c.Member.Phase != rollout.Failed) {
				attempts[name] = Attempt{RolloutID: cmp.Or(e.detail(name).EarlierAttemptID, e.ID),
					Object: c.TrackedObject, IsRedeployed: redeployed[name]}
			}
		}
	}
	return attempts, latest
}

// hasSamePlans reports whether the event ran, or may have run, the same plans. It compares the members that the event
// did not change, because a member that was already undone gets a different plan. If there is none, it compares all.
func (e *Event) hasSamePlans(planDigests map[string]string) bool {
	same := map[bool][]bool{}
	for _, m := range e.State.Members {
		if digest, hasPlan := planDigests[m.Name]; m.Wave > 0 && hasPlan && e.Details[m.Name] != nil {
			same[m.Changed] = append(same[m.Changed], digest == e.Details[m.Name].PlanDigest)
		}
	}
	return e.Outcome != rollout.Rejected && (e.Details == nil || slices.Contains(same[len(same[false]) == 0], true))
}

func (c Change) mayHaveNewTemplate() bool {
	return c.IsWritten && c.FingerprintBefore != nil &&
		(c.FingerprintAfter == nil || c.FingerprintAfter.PodTemplateHash != c.FingerprintBefore.PodTemplateHash)
}

// UndoableChange is a change of a pod template in one member. A change of release 0.2.0 has no fingerprints.
type UndoableChange struct {
	TrackedObject

	// IsUncertain is true if neither the journal nor the live object can show whether the change took effect.
	IsUncertain bool
}

// MayHaveTemplate reports whether the change may have produced the pod template with the given hash.
func (c UndoableChange) MayHaveTemplate(hash string) bool {
	if c.FingerprintAfter != nil {
		return hash == c.FingerprintAfter.PodTemplateHash
	}
	return c.FingerprintBefore == nil || hash != c.FingerprintBefore.PodTemplateHash
}

// HasVersion reports whether a live object runs a version that the change introduced, even after a restart.
func (c UndoableChange) HasVersion(live plan.Fingerprint) bool {
	return c.FingerprintBefore != nil && c.FingerprintAfter != nil && c.FingerprintAfter.HasSameVersion(live) &&
		!c.FingerprintBefore.HasSameVersion(live) && c.FingerprintBefore.PodTemplateHash != live.PodTemplateHash
}

// UndoableChanges returns the pod template changes that an undo can roll back, by member. These are the changes made by
// incomplete rollouts since the member's last successful rollout. It returns nil if there is no incomplete rollout.
func (t Timeline) UndoableChanges(members []string) (changes map[string][]UndoableChange) {
	for _, name := range members {
		// undone is what the oldest partial undo so far has found. It identifies a change of release 0.2.0.
		var undone *plan.Fingerprint
		for _, e := range t.Events {
			c, found := e.Change(name, t.Object)
			if e.IsPartialUndo && c.IsWritten {
				undone = c.FingerprintBefore
			}
			// Skip what creates no revision. Undoing a partial undo would reapply the change that it rolled back.
			if !found || e.IsPartialUndo || e.Action == Scale || e.Action == Delete || e.Action == PauseOrResume {
				continue
			}
			// A rollout that was rolled back counts as incomplete. Its template is now the previous revision, which
			// an undo must not return to.
			if e.Outcome == rollout.Complete && e.Rollback == nil {
				break
			}
			if changes == nil {
				changes = map[string][]UndoableChange{}
			}
			if e.IsLegacy && c.IsWritten {
				changes[name] = append(changes[name], UndoableChange{
					TrackedObject: TrackedObject{Ref: t.Object.Ref, FingerprintAfter: undone},
					IsUncertain:   c.Member.Phase == rollout.Applying || c.Member.Phase == rollout.Failed})
			} else if c.mayHaveNewTemplate() {
				changes[name] = append(changes[name], UndoableChange{TrackedObject: c.TrackedObject})
			}
			if e.Outcome.Succeeded() && e.Rollback == nil {
				break
			}
		}
	}
	return changes
}
