package history

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
)

// MemberObject identifies an object of a rollback's target in one member.
type MemberObject struct{ Member, Key string }

// RollbackScope describes the rollback for which LaterChanges are collected.
type RollbackScope struct {
	Target *Event
	// Claims has the keys of the objects that the rollback reverts.
	Claims map[string]string
	// StartedAt is when the first run of the rollback started. It is zero during that run.
	StartedAt time.Time
	// IsResumed is true if the rollback has waited for members. HasRevertedDesiredState is true if an earlier run has
	// undone the target.
	IsResumed, HasRevertedDesiredState bool
}

// LaterChanges collects what has happened to the objects of a rollout since it started. A live object does not show
// every later change, because that change may have had the same content. Events can be added in any order and are
// not retained, because together they may not fit in memory.
type LaterChanges struct {
	RollbackScope
	// ReplacedManifests and ScaledManifests have the keys that later rollouts have changed in the desired state.
	ReplacedManifests, ScaledManifests map[string]bool
	// Conflicts has the running rollout that changes the objects in another way, by member.
	Conflicts map[string]*Source
	// Redeploys has an event that has deployed an object since or is deploying it. IsRedeploying is the set of members
	// in which such an event has not ended.
	Redeploys     map[MemberObject]*Source
	IsRedeploying map[string]bool
	IsScaled      map[MemberObject]bool

	keys           map[string]string
	replacements   map[MemberObject]*Source
	isOtherRunning bool
	isRollbackDue  map[string]bool
	// lastWrites covers the members that the target did not change.
	lastWrites map[MemberObject]*Source
}

// NewLaterChanges returns a collection without events.
func NewLaterChanges(scope RollbackScope) *LaterChanges {
	l := &LaterChanges{RollbackScope: scope, ReplacedManifests: map[string]bool{}, ScaledManifests: map[string]bool{},
		Conflicts: map[string]*Source{}, Redeploys: map[MemberObject]*Source{}, IsRedeploying: map[string]bool{},
		IsScaled: map[MemberObject]bool{}, isRollbackDue: map[string]bool{}, keys: map[string]string{},
		replacements: map[MemberObject]*Source{}, lastWrites: map[MemberObject]*Source{}}
	maps.Copy(l.keys, scope.Claims)
	maps.Copy(l.keys, scope.Target.Claims)
	scope.Target.buildIndex()
	return l
}

// Keys returns the keys of the objects whose events must be added.
func (l *LaterChanges) Keys() (keys []string) {
	for key := range l.keys {
		keys = append(keys, Object{Ref: parseKey(key)}.LookupKeys()...)
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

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
	return l.Target.Outcome.Succeeded() && maps.Equal(e.Claims, l.Target.Claims)
}

// conflictsWithTarget reports whether an event can still change one of the target's objects in another way.
func (l *LaterChanges) conflictsWithTarget(e *Event) bool {
	return e.MayContinue && e.Action.Replaces(l.Target.Action) && plan.ClaimsConflict(l.Target.Claims, e.Claims)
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
			maps.Copy(l.ReplacedManifests, ManifestKeys(l.claimsWithTargetManifest(e)))
		}
	case e.Action.Replaces(l.Target.Action):
		maps.Copy(l.ReplacedManifests, ManifestKeys(e.Claims))
	case e.Outcome.Succeeded() || e.IsUnfinished(): // The event is a scale, which is stored only if it succeeds.
		maps.Copy(l.ScaledManifests, ManifestKeys(e.Claims))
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

// isTargetManifest reports whether a claim has the manifest that the target applied to the same object.
func (l *LaterChanges) isTargetManifest(key, digest string) bool {
	return digest != "" && digest == l.Target.Claims[key]
}

func (l *LaterChanges) claimsWithTargetManifest(e *Event) map[string]string {
	claims := map[string]string{}
	for key, digest := range e.Claims {
		if l.isTargetManifest(key, digest) {
			claims[key] = digest
		}
	}
	return claims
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
	if _, isRevertible := l.Claims[id.Key]; !isRevertible {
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

// addReplacement records a newer change that has replaced the target's change for good.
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

// awaitsRollback reports whether the event's rollback has yet to start, to resume or to finish in a member.
func (e *Event) awaitsRollback(member string) bool {
	result := e.rollbacks[member]
	return e.IsRollbackDue || result.IsWaiting || result.State == rollback.MemberPending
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

// IsBusy reports whether another rollout of the same objects is running, or is about to be rolled back in a member.
func (l *LaterChanges) IsBusy(member string) bool { return l.isOtherRunning || l.isRollbackDue[member] }

// ReplacedBy returns a later change that makes the rollback obsolete in a member, or nil.
func (l *LaterChanges) ReplacedBy(member string) *Source {
	var later *Source
	var isWorkloadReplaced, isAnyUnreplaced bool
	changes := l.Target.ChangesIn(member)
	for _, c := range changes {
		replacement := l.replacements[MemberObject{member, c.Key}]
		if replacement == nil && keepsNameAcrossVersions(c.Ref) {
			return nil // The workload still has the target's version.
		}
		if len(changes) > 1 && parseKey(c.Key).HasKind("namespace") {
			continue // A Namespace does not stand for a release, because unrelated applications deploy it too.
		}
		if replacement == nil {
			isAnyUnreplaced = true
			continue
		}

		later = cmp.Or(later, replacement)
		if c.Ref.IsController() {
			isWorkloadReplaced = true
		}
	}

	// A direct deploy of only some objects other than workloads does not stand for a release either. The rollback
	// resumes, and reports each object that it must keep.
	isDirectDeploy := later != nil && later.Group == ""
	if isDirectDeploy && isAnyUnreplaced && !isWorkloadReplaced {
		return nil
	}
	return later
}

// keepsNameAcrossVersions reports whether an object is a workload that its next release replaces. The successor of a
// ReplicaSet has a new name instead.
func keepsNameAcrossVersions(ref plan.Ref) bool {
	return ref.IsController() && !ref.HasKind("replicaSet")
}

// Copies returns the syncs that have copied a reverted object to a member that the target did not change. The target
// has no previous state for such a member.
func (l *LaterChanges) Copies() map[MemberObject]*Source {
	copies := map[MemberObject]*Source{}
	for id, s := range l.lastWrites {
		if l.copiesTarget(s) {
			copies[id] = s
		}
	}
	if len(copies) == 0 {
		return nil
	}

	isReverted := l.Target.revertedKeys()
	maps.DeleteFunc(copies, func(id MemberObject, _ *Source) bool { return !isReverted[id.Key] })
	return copies
}

// revertedKeys returns the keys of the objects that the event's rollback has reverted in any member.
func (e *Event) revertedKeys() map[string]bool {
	isReverted := map[string]bool{}
	for name := range e.rollbacks {
		for _, c := range e.ChangesIn(name) {
			if c.IsReverted {
				isReverted[c.Key] = true
			}
		}
	}
	return isReverted
}

// VersionedReplicaSets returns the keys of the versions of ReplicaSets that the rollback reverts.
func (l *LaterChanges) VersionedReplicaSets() (keys []string) {
	for key := range l.Claims {
		base := WithoutVersion(key)
		_, isBaseClaimed := l.Target.Claims[base] // A deploy also claims the name without its version.
		isVersioned := key != base && isBaseClaimed
		if isVersioned && parseKey(key).HasKind("replicaSet") {
			keys = append(keys, key)
		}
	}
	return keys
}

// AffectedMembers returns the members in which the event is in effect or may still take effect.
func (e *Event) AffectedMembers() (names []string) {
	e.buildIndex()
	for _, m := range e.State.Members {
		isInEffect := m.Changed && !e.rollbacks[m.Name].IsRestored()
		mayTakeEffect := m.IsParticipant() && e.Outcome == rollout.Running
		if isInEffect || mayTakeEffect {
			names = append(names, m.Name)
		}
	}
	return names
}

// ChangesVersionOf reports whether the event changes any version of a versioned object.
func (e *Event) ChangesVersionOf(key string) bool {
	unversioned := Object{Ref: parseKey(WithoutVersion(key))}
	for claim := range e.Claims {
		if base := WithoutVersion(claim); base != claim && (Object{Ref: parseKey(base)}).mayBe(unversioned) {
			return true
		}
	}
	return false
}
