package history

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
)

// Interrupted is the outcome of a rollout whose owner has stopped writing heartbeats. It can still be resumed.
const Interrupted rollout.Outcome = "interrupted"

// Source is what is known about an event without its members.
type Source struct {
	// Group is empty for an operation through a member's own account.
	ID, Group string
	// Pipeline and Stage identify the stage that started the event, if any.
	Pipeline, Stage string
	// Description names the event in a message.
	Description        string
	Action             Action
	Outcome            rollout.Outcome
	StartedAt, EndedAt time.Time
	Age                time.Duration
	// HasStarted is true once the first wave has started.
	HasStarted bool
	// MayContinue is true if the event can change further members without another check for conflicts.
	MayContinue bool
	// IsInterruptedSync is true for a sync that has not succeeded only because something interrupted it.
	IsInterruptedSync bool
	// SupersededBy is the ID of the newer rollout that has stopped the event, if any.
	SupersededBy string
	// Rollback is nil if there is none.
	Rollback *rollback.Report
}

// IsUnfinished reports whether the event is running or can be resumed.
func (s *Source) IsUnfinished() bool { return s.Outcome == rollout.Running || s.Outcome == Interrupted }

// IsAfter reports whether the event took effect after a rollout that ended at the given time.
func (s *Source) IsAfter(t time.Time) bool {
	if s.StartedAt.After(t) {
		return true
	}
	// A routine event can start earlier, and wait for that rollout.
	return s.Action.IsRoutine() && s.EndedAt.After(t)
}

// succeededWithoutRollback reports whether the event has succeeded, and no rollback of it has started.
func (s *Source) succeededWithoutRollback() bool { return s.Outcome.Succeeded() && s.Rollback == nil }

// Event is a source with its members and objects. It is not safe for concurrent use.
type Event struct {
	*Source
	State rollout.State
	// WriteSet is the union of all members' plan.Plan.WriteSet, with their resolved keys.
	WriteSet map[string]string
	// Details is nil if the event has no fingerprints: it is an operation or a rollout of release 0.2.0, or its
	// encryption key was retired. Its write set can then be incomplete.
	Details map[string]*MemberDetail
	// Selection is nil unless the event had a dynamic target.
	Selection *Selection
	// UndoReleasesBack is the number of releases that an undo goes back, or 0 if that is unknown.
	UndoReleasesBack int
	// KeepsPodTemplates is true if the event is known to patch only fields outside pod templates.
	KeepsPodTemplates bool
	// ChangesManifests is true if the event has marked its objects as outdated in the desired state.
	ChangesManifests bool
	// ChangedAnything is false for a repeated deploy.
	ChangedAnything bool
	// IsRollbackDue is true if an automatic rollback has yet to start.
	IsRollbackDue bool

	// planKeys has the write set by object name, without the keys that only resolve a default namespace.
	planKeys  map[string][]string
	members   map[string]rollout.Member
	rollbacks map[string]rollback.MemberResult
	// reverted has the objects that the rollback has reverted, by member and name.
	reverted map[memberAndName][]Object
}

// memberAndName identifies the objects of one name in one member, whatever their kind and namespace.
type memberAndName struct{ member, name string }

func (e *Event) buildIndex() {
	if e.members != nil {
		return
	}

	e.members = map[string]rollout.Member{}
	for _, m := range e.State.Members {
		e.members[m.Name] = m
	}
	e.indexRollback()
	e.indexPlanKeys()
}

func (e *Event) indexRollback() {
	e.rollbacks = map[string]rollback.MemberResult{}
	e.reverted = map[memberAndName][]Object{}
	if e.Rollback == nil {
		return
	}

	for _, m := range e.Rollback.Members {
		e.rollbacks[m.Name] = m
		for _, o := range m.Objects {
			if o.State == rollback.Restored || o.State == rollback.Removed {
				id := memberAndName{m.Name, o.Ref.Name}
				e.reverted[id] = append(e.reverted[id], Object{Ref: o.Ref})
			}
		}
	}
}

func (e *Event) indexPlanKeys() {
	isPlanned := map[string]bool{}
	isResolved := map[string]bool{}
	for _, m := range e.State.Members {
		for key, t := range e.detail(m.Name).Objects {
			isPlanned[key] = true
			if parseKey(key).Namespace != t.Ref.Namespace {
				isResolved[t.Ref.Key()] = true
			}
		}
	}

	e.planKeys = map[string][]string{}
	for _, key := range slices.Sorted(maps.Keys(e.WriteSet)) {
		if isResolved[key] && !isPlanned[key] {
			continue // The key is a planned object in the default namespace of one member, not a further object.
		}
		name := parseKey(key).Name
		e.planKeys[name] = append(e.planKeys[name], key)
	}
}

func (e *Event) detail(member string) *MemberDetail {
	return cmp.Or(e.Details[member], &MemberDetail{})
}

// objectOf returns the object that a key of the event's plan names in a member.
func (e *Event) objectOf(member, key string) Object {
	ref := parseKey(key)
	live := e.detail(member).Objects[key].Ref
	isNamespaceIgnored := ref.Namespace != "" && live.Name != "" && live.Namespace == ""
	return Object{Ref: ref, LiveNamespace: live.Namespace, isClusterScoped: isNamespaceIgnored}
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
	for written := range e.WriteSet {
		if base := WithoutVersion(written); base != written && (Object{Ref: parseKey(base)}).mayBe(unversioned) {
			return true
		}
	}
	return false
}

// awaitsRollback reports whether the event's rollback has yet to start, to resume or to finish in a member.
func (e *Event) awaitsRollback(member string) bool {
	result := e.rollbacks[member]
	return e.IsRollbackDue || result.IsWaiting || result.State == rollback.MemberPending
}

// HasUnfinishedRollback reports whether the event's rollback has yet to start, or is running.
func (e *Event) HasUnfinishedRollback() bool {
	if e.Rollback != nil {
		return e.Rollback.State == rollback.Running
	}
	return e.IsRollbackDue && len(e.State.ChangedNames()) > 0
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
