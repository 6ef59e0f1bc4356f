package history

import (
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/kube"
)

// This file finds the changes that an undo can roll back.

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
func (c UndoableChange) HasVersion(live kube.Fingerprint) bool {
	if c.FingerprintBefore == nil || c.FingerprintAfter == nil {
		return false
	}
	hasPreviousVersion := c.FingerprintBefore.HasSameVersion(live) ||
		c.FingerprintBefore.PodTemplateHash == live.PodTemplateHash
	return c.FingerprintAfter.HasSameVersion(live) && !hasPreviousVersion
}

// UndoableChanges returns the pod template changes that an undo can roll back, by member. These are the changes made by
// incomplete rollouts since the member's last successful rollout. It returns nil if there is no incomplete rollout.
func (t Timeline) UndoableChanges(members []string) map[string][]UndoableChange {
	byMember := map[string][]UndoableChange{}
	isAnyIncomplete := false
	for _, name := range members {
		changes, hasIncompleteRollout := t.undoableChangesIn(name)
		if hasIncompleteRollout {
			isAnyIncomplete = true
		}
		if len(changes) > 0 {
			byMember[name] = append(byMember[name], changes...)
		}
	}

	if !isAnyIncomplete {
		return nil
	}
	return byMember
}

func (t Timeline) undoableChangesIn(member string) (changes []UndoableChange, hasIncompleteRollout bool) {
	// undone is what the oldest partial undo so far has found. It identifies a change of release 0.2.0.
	var undone *kube.Fingerprint
	for _, e := range t.Events {
		c, found := e.Change(member, t.Object)
		if e.IsPartialUndo { // Undoing a partial undo would reapply the change that it rolled back.
			if c.IsWritten {
				undone = c.FingerprintBefore
			}
			continue
		}
		if !found || e.Action.createsNoRevision() {
			continue
		}
		// A rollout that was rolled back counts as incomplete. Its template is now the previous revision, to which an
		// undo must not return.
		if e.Outcome == rollout.Complete && e.Rollback == nil {
			break
		}

		hasIncompleteRollout = true
		if e.IsLegacy && c.IsWritten {
			changes = append(changes, UndoableChange{
				TrackedObject: TrackedObject{Ref: t.Object.Ref, FingerprintAfter: undone},
				IsUncertain:   c.Member.Phase == rollout.Applying || c.Member.Phase == rollout.Failed})
		} else if c.mayHaveNewTemplate() {
			changes = append(changes, UndoableChange{TrackedObject: c.TrackedObject})
		}
		if e.succeededWithoutRollback() { // A partial success is undoable, but nothing before it is.
			break
		}
	}
	return changes, hasIncompleteRollout
}
