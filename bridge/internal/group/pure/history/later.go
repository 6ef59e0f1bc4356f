package history

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
)

// MemberObject identifies an object of a rollback's target in one member.
type MemberObject struct{ Member, Key string }

// RollbackScope describes the rollback for which LaterChanges are collected.
type RollbackScope struct {
	Target *Event
	// WriteSet has the keys of the objects that the rollback reverts.
	WriteSet map[string]string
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
	maps.Copy(l.keys, scope.WriteSet)
	maps.Copy(l.keys, scope.Target.WriteSet)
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
func keepsNameAcrossVersions(ref kube.Ref) bool {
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

// VersionedReplicaSets returns the keys of the versions of ReplicaSets that the rollback reverts.
func (l *LaterChanges) VersionedReplicaSets() (keys []string) {
	for key := range l.WriteSet {
		base := WithoutVersion(key)
		_, hasBaseKey := l.Target.WriteSet[base] // A deploy also lists the name without its version.
		isVersioned := key != base && hasBaseKey
		if isVersioned && parseKey(key).HasKind("replicaSet") {
			keys = append(keys, key)
		}
	}
	return keys
}
