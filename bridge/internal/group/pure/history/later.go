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
	// A repetition of a successful target that changed nothing is not a separate change, unless someone deployed it
	// while the rollback was waiting.
	if l.Target.Outcome.Succeeded() && !e.IsUnfinished() && !e.ChangedAnything &&
		maps.Equal(e.Claims, l.Target.Claims) && (!l.IsResumed || !e.StartedAt.After(l.StartedAt)) {
		return
	}
	l.addManifests(e)
	conflicts := e.MayContinue && e.Action.Replaces(l.Target.Action) && plan.ClaimsConflict(l.Target.Claims, e.Claims)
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

func (l *LaterChanges) addManifests(e *Event) {
	switch succeeded := e.Outcome.Succeeded(); {
	case e.Group != l.Target.Group, e.Action == Sync, e.Action == Restart, !e.HasStarted, e.Rollback.HasUndoneRollout(),
		!e.ChangesManifests && len(e.State.ChangedNames()) == 0:
	case !e.StartedAt.After(l.Target.StartedAt):
		// An older rollout can end after the target only if both have the same manifest.
		same := maps.Clone(e.Claims)
		maps.DeleteFunc(same, func(key, digest string) bool {
			return !succeeded || digest == "" || digest != l.Target.Claims[key]
		})
		maps.Copy(l.ReplacedManifests, ManifestKeys(same))
	case e.Action.Replaces(l.Target.Action):
		maps.Copy(l.ReplacedManifests, ManifestKeys(e.Claims))
	case succeeded || e.IsUnfinished():
		maps.Copy(l.ScaledManifests, ManifestKeys(e.Claims))
	}
}

func (l *LaterChanges) addChange(id MemberObject, e *Event, c Change) {
	isNewer, isRunning := c.StartedAt.After(l.Target.StartedAt), c.MayContinue && c.Member.IsParticipant()
	l.isOtherRunning = l.isOtherRunning || c.Outcome == rollout.Running
	if !c.Action.Replaces(l.Target.Action) {
		l.IsScaled[id] = l.IsScaled[id] || c.Action == Scale && isNewer && c.IsInEffect()
		return
	}
	hasSameManifest := c.Digest != "" && c.Digest == l.Target.Claims[id.Key]
	if _, isRevertible := l.Claims[id.Key]; isRevertible &&
		(isRunning || c.HasSucceeded() && (isNewer || hasSameManifest) && !l.copiesTarget(c.Source)) {
		l.Redeploys[id], l.IsRedeploying[id.Member] = c.Source, l.IsRedeploying[id.Member] || isRunning
	}
	if last := l.lastWrites[id]; c.IsInEffect() && !l.Target.members[id.Member].Changed &&
		(last == nil || c.StartedAt.After(last.StartedAt)) {
		l.lastWrites[id] = c.Source
	}
	switch undo := e.rollbacks[id.Member]; {
	// A sync from before the rollback has copied the target's change, and does not replace that change.
	case !isNewer, !c.IsInEffect(), c.Action == Sync && c.StartedAt.Before(l.StartedAt):
	case e.IsRollbackDue || undo.IsWaiting || undo.State == rollback.MemberPending:
		l.isRollbackDue[id.Member] = true
	case c.HasSucceeded():
		l.replacements[id] = c.Source
	}
}

// copiesTarget reports whether an event is a sync that ran while the desired state had the target's change.
func (l *LaterChanges) copiesTarget(s *Source) bool {
	return s.Action == Sync && l.Target.ChangesManifests && s.Group == l.Target.Group &&
		s.StartedAt.After(l.Target.StartedAt) && (!l.HasRevertedDesiredState || s.StartedAt.Before(l.StartedAt))
}

// IsBusy reports whether another rollout of the same objects is running, or is about to be rolled back in a member.
func (l *LaterChanges) IsBusy(member string) bool { return l.isOtherRunning || l.isRollbackDue[member] }

// ReplacedBy returns a later change that makes the rollback obsolete in a member, or nil. There is none while a
// workload has the target's version, except for a ReplicaSet, whose successor has a new name. A Namespace does not
// stand for a release, because unrelated applications deploy it too. Neither does a direct deploy of only some
// objects other than workloads: the rollback resumes, and reports each object that it must keep.
func (l *LaterChanges) ReplacedBy(member string) (later *Source) {
	changes, hasWorkload, isPartial := l.Target.ChangesIn(member), false, false
	for _, c := range changes {
		switch replacement := l.replacements[MemberObject{member, c.Key}]; {
		case replacement == nil && c.Ref.IsController() && !c.Ref.HasKind("replicaSet"):
			return nil
		case len(changes) == 1 || !parseKey(c.Key).HasKind("namespace"):
			later, isPartial = cmp.Or(later, replacement), isPartial || replacement == nil
			hasWorkload = hasWorkload || replacement != nil && c.Ref.IsController()
		}
	}
	if later != nil && later.Group == "" && isPartial && !hasWorkload {
		return nil
	}
	return later
}

// Copies returns the syncs that have copied a reverted object to a member that the target did not change. The target
// has no previous state for such a member.
func (l *LaterChanges) Copies() map[MemberObject]*Source {
	copies, isReverted := maps.Clone(l.lastWrites), map[string]bool{}
	if maps.DeleteFunc(copies, func(_ MemberObject, s *Source) bool { return !l.copiesTarget(s) }); len(copies) == 0 {
		return nil
	}
	for name := range l.Target.rollbacks {
		for _, c := range l.Target.ChangesIn(name) {
			isReverted[c.Key] = isReverted[c.Key] || c.IsReverted
		}
	}
	maps.DeleteFunc(copies, func(id MemberObject, _ *Source) bool { return !isReverted[id.Key] })
	return copies
}

// VersionedReplicaSets returns the keys of the versions of ReplicaSets that the rollback reverts.
func (l *LaterChanges) VersionedReplicaSets() []string {
	return slices.DeleteFunc(slices.Collect(maps.Keys(l.Claims)), func(key string) bool {
		_, isVersioned := l.Target.Claims[WithoutVersion(key)] // A deploy also claims the name without its version.
		return !isVersioned || key == WithoutVersion(key) || !parseKey(key).HasKind("replicaSet")
	})
}

// AffectedMembers returns the members in which the event is in effect or may still take effect.
func (e *Event) AffectedMembers() (names []string) {
	e.buildIndex()
	for _, m := range e.State.Members {
		if m.Changed && !e.rollbacks[m.Name].IsRestored() || m.IsParticipant() && e.Outcome == rollout.Running {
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
