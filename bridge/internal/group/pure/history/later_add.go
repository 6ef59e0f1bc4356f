package history

import (
	"maps"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
)

// This file decides what one event means for the rollback of another event, the target.

// Add adds an event that is running or has ended since the target started.
func (l *LaterChanges) Add(e *Event) {
	if l.onlyRepeatsTarget(e) {
		return
	}

	l.addManifests(e)
	conflicts := l.conflictsWithTarget(e)
	for _, m := range e.State.Members {
		if conflicts && m.IsParticipant() {
			l.Conflicts[m.Name] = e.Source
		}
		for key := range l.keys {
			if c, found := e.Change(m.Name, l.Target.objectOf(m.Name, key)); found {
				l.addChange(MemberObject{m.Name, key}, e, c)
			}
		}
	}
}

// onlyRepeatsTarget reports whether an event has repeated a successful target without changing anything. Such an event
// is not a separate change.
func (l *LaterChanges) onlyRepeatsTarget(e *Event) bool {
	if l.IsResumed && e.StartedAt.After(l.StartedAt) {
		return false // Someone has deployed the target again while its rollback was waiting, and so wants to keep it.
	}
	if e.IsUnfinished() || e.ChangedAnything {
		return false
	}
	return l.Target.Outcome.Succeeded() && maps.Equal(e.WriteSet, l.Target.WriteSet)
}

// conflictsWithTarget reports whether an event can still change one of the target's objects in another way.
func (l *LaterChanges) conflictsWithTarget(e *Event) bool {
	return e.MayContinue && e.Action.Replaces(l.Target.Action) && plan.WriteSetsConflict(l.Target.WriteSet, e.WriteSet)
}

// addManifests records which stored manifests an event has replaced or scaled.
func (l *LaterChanges) addManifests(e *Event) {
	if e.Group != l.Target.Group || !e.mayHaveChangedDesiredState() {
		return
	}

	switch {
	case !l.isNewer(e.Source):
		// An older rollout can end after the target only if both have the same manifest.
		if e.Outcome.Succeeded() {
			maps.Copy(l.ReplacedManifests, ManifestKeys(l.writesOfTargetManifest(e)))
		}
	case e.Action.Replaces(l.Target.Action):
		maps.Copy(l.ReplacedManifests, ManifestKeys(e.WriteSet))
	case e.Outcome.Succeeded() || e.IsUnfinished(): // The event is a scale, which is stored only if it succeeds.
		maps.Copy(l.ScaledManifests, ManifestKeys(e.WriteSet))
	}
}

// mayHaveChangedDesiredState reports whether the desired state of the event's group may have a change of the event.
func (e *Event) mayHaveChangedDesiredState() bool {
	if e.Action == Sync || e.Action == Restart {
		return false // A sync only reads the desired state, and a restart is not stored.
	}
	if !e.HasStarted {
		return false
	}
	if e.Rollback.HasUndoneRollout() {
		return false // That rollback has also reverted the desired state.
	}
	// A scale marks no manifest as outdated, so only its members show that it took effect.
	return e.ChangesManifests || len(e.State.ChangedNames()) > 0
}

// isNewer reports whether an event started after the target.
func (l *LaterChanges) isNewer(s *Source) bool { return s.StartedAt.After(l.Target.StartedAt) }

// isTargetManifest reports whether an entry of a write set has the manifest that the target applied to the same object.
func (l *LaterChanges) isTargetManifest(key, digest string) bool {
	return digest != "" && digest == l.Target.WriteSet[key]
}

func (l *LaterChanges) writesOfTargetManifest(e *Event) map[string]string {
	writeSet := map[string]string{}
	for key, digest := range e.WriteSet {
		if l.isTargetManifest(key, digest) {
			writeSet[key] = digest
		}
	}
	return writeSet
}

// addChange records what an event has done to one of the target's objects in one member.
func (l *LaterChanges) addChange(id MemberObject, e *Event, c Change) {
	if c.Outcome == rollout.Running {
		l.isOtherRunning = true
	}

	// A scale or a restart does not keep the rollback from reverting the version.
	if !c.Action.Replaces(l.Target.Action) {
		if c.Action == Scale && l.isNewer(c.Source) && c.IsInEffect() {
			l.IsScaled[id] = true
		}
		return
	}

	l.addRedeploy(id, c)
	l.addLastWrite(id, c)
	l.addReplacement(id, e, c)
}

// addRedeploy records a change that keeps the rollback from reverting an object.
func (l *LaterChanges) addRedeploy(id MemberObject, c Change) {
	if _, isRevertible := l.WriteSet[id.Key]; !isRevertible {
		return
	}

	if c.MayContinue && c.Member.IsParticipant() {
		l.Redeploys[id] = c.Source
		l.IsRedeploying[id.Member] = true
		return
	}
	if !c.HasSucceeded() || l.copiesTarget(c.Source) {
		return
	}
	// An older rollout with the same manifest has ended after the target started, and has succeeded with that manifest.
	if l.isNewer(c.Source) || l.isTargetManifest(id.Key, c.Digest) {
		l.Redeploys[id] = c.Source
	}
}

// addLastWrite records the newest change that is in effect in a member that the target did not change.
func (l *LaterChanges) addLastWrite(id MemberObject, c Change) {
	if !c.IsInEffect() || l.Target.members[id.Member].Changed {
		return
	}
	last := l.lastWrites[id]
	if last == nil || c.StartedAt.After(last.StartedAt) {
		l.lastWrites[id] = c.Source
	}
}

// addReplacement records a newer change that has permanently replaced the target's change.
func (l *LaterChanges) addReplacement(id MemberObject, e *Event, c Change) {
	if !l.isNewer(c.Source) || !c.IsInEffect() {
		return
	}
	if c.Action == Sync && c.StartedAt.Before(l.StartedAt) {
		return // A sync from before the rollback has copied the target's change, and does not replace that change.
	}
	if e.awaitsRollback(id.Member) { // That rollback will bring back the target's change.
		l.isRollbackDue[id.Member] = true
		return
	}
	if c.HasSucceeded() {
		l.replacements[id] = c.Source
	}
}

// copiesTarget reports whether an event is a sync that ran while the desired state had the target's change.
func (l *LaterChanges) copiesTarget(s *Source) bool {
	if s.Action != Sync || s.Group != l.Target.Group {
		return false
	}
	if !l.Target.ChangesManifests || !l.isNewer(s) {
		return false
	}
	if l.HasRevertedDesiredState {
		return s.StartedAt.Before(l.StartedAt)
	}
	return true
}
