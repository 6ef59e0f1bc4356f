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
	ID, Group, Pipeline string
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
	// Claims is the union of all members' plan.Plan.ClaimedObjects, with their resolved keys.
	Claims map[string]string
	// Details is nil if the event has no fingerprints: it is an operation or a rollout of release 0.2.0, or its
	// encryption key was retired. Its claims can then be incomplete.
	Details map[string]*MemberDetail
	// IsLegacy is true for a rollout of release 0.2.0.
	IsLegacy bool
	// IsPartialUndo is true for an undo of only the members that an incomplete rollout changed.
	IsPartialUndo bool
	// ChangesManifests is true if the event has marked its objects as outdated in the desired state.
	ChangesManifests bool
	// ChangedAnything is false for a repeated deploy.
	ChangedAnything bool
	// IsRollbackDue is true if an automatic rollback has yet to start.
	IsRollbackDue bool

	// planKeys has the claims by object name, without the keys that only resolve a default namespace.
	planKeys  map[string][]string
	members   map[string]rollout.Member
	rollbacks map[string]rollback.MemberResult
	// reverted has the objects that the rollback has reverted, by member and name.
	reverted map[memberAndName][]Object
}

// memberAndName identifies the objects of one name in one member, whatever their kind and namespace.
type memberAndName struct{ member, name string }

// Change is the part of an event that concerns one object in one member. The event may not have reached that member.
type Change struct {
	*Source
	TrackedObject
	Member rollout.Member
	// Key is the object's key in the event's plan, and Digest is the value of its claim.
	Key, Digest string
	// IsWritten is true if the event, or an earlier attempt that it continues, may have written the object.
	IsWritten bool
	// IsRolledBack is true if the object has its previous state again. IsReverted is true if that took a write.
	IsRolledBack, IsReverted bool
	// IsAmbiguous is true if the event may concern another object instead.
	IsAmbiguous bool
}

// IsInEffect reports whether the object may have been written, and was not rolled back.
func (c Change) IsInEffect() bool { return c.IsWritten && !c.IsRolledBack }

// HasSucceeded reports whether the change is certainly in effect, and has passed its checks.
func (c Change) HasSucceeded() bool {
	if !c.IsInEffect() || c.IsAmbiguous {
		return false
	}
	return c.Outcome.Succeeded() && c.Member.Phase != rollout.Failed
}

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
	for _, key := range slices.Sorted(maps.Keys(e.Claims)) {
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

// Change returns the event's change of an object in a member. It reports false unless the event includes both.
func (e *Event) Change(member string, o Object) (Change, bool) {
	e.buildIndex()
	m, isMember := e.members[member]
	if !isMember {
		return Change{}, false
	}
	key, isAmbiguous, found := e.findKey(member, o)
	if !found {
		return Change{}, false
	}

	own := e.objectOf(member, key)
	isReverted := slices.ContainsFunc(e.reverted[memberAndName{member, own.Name}], own.isSame)
	return Change{
		Source:        e.Source,
		TrackedObject: e.detail(member).Objects[key],
		Member:        m,
		Key:           key,
		Digest:        e.Claims[key],
		IsWritten:     e.mayHaveWritten(m, key),
		IsRolledBack:  isReverted || e.rollbacks[member].IsRestored(),
		IsReverted:    isReverted,
		IsAmbiguous:   isAmbiguous,
	}, true
}

// findKey returns the key of the event's plan that names an object in a member, or that may name it.
func (e *Event) findKey(member string, o Object) (key string, isAmbiguous, found bool) {
	keys := slices.Concat(e.planKeys[o.Name], e.planKeys[""])
	for _, key := range keys {
		if e.objectOf(member, key).isSame(o) {
			return key, false, true
		}
	}
	if e.Details != nil {
		return "", false, false // An event with details has complete claims.
	}

	for _, key := range keys {
		if e.objectOf(member, key).mayBe(o) {
			return key, true, true
		}
	}
	return "", false, false
}

// mayHaveWritten returns the value of Change.IsWritten.
func (e *Event) mayHaveWritten(m rollout.Member, key string) bool {
	detail := e.detail(m.Name)
	_, isTracked := detail.Objects[key]
	if e.Action == Sync && !isTracked {
		return false // The claims of a sync do not show what it wrote, because each member has its own plan.
	}
	if m.Changed {
		return true
	}
	return e.HasStarted && detail.AppliedByEarlierAttempt
}

// Changes returns the event's change of an object in each member.
func (e *Event) Changes(o Object) (changes []Change) {
	e.buildIndex()
	if len(e.planKeys[o.Name]) == 0 {
		return nil
	}

	for _, m := range e.State.Members {
		if c, found := e.Change(m.Name, o); found {
			changes = append(changes, c)
		}
	}
	return changes
}

// ChangesIn returns the event's change of each object in a member.
func (e *Event) ChangesIn(member string) (changes []Change) {
	e.buildIndex()
	for _, name := range slices.Sorted(maps.Keys(e.planKeys)) {
		for _, key := range e.planKeys[name] {
			if c, found := e.Change(member, e.objectOf(member, key)); found {
				changes = append(changes, c)
			}
		}
	}
	return changes
}
