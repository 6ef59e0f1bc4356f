package history

import (
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
)

// This file defines what an event did to one object in one member.

// Change is the part of an event that concerns one object in one member. The event may not have reached that member.
type Change struct {
	*Source
	TrackedObject
	Member rollout.Member
	// Key is the key of the object, or of its deleted container, in the event's plan. Digest is its value in the write
	// set.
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

// hasManifestDigest reports whether the digest identifies a manifest, which that of a patch or a delete does not.
func (c Change) hasManifestDigest() bool { return c.Digest != "" }

func (c Change) mayHaveNewTemplate() bool {
	if !c.IsWritten || c.FingerprintBefore == nil {
		return false
	}
	return c.FingerprintAfter == nil || c.FingerprintAfter.PodTemplateHash != c.FingerprintBefore.PodTemplateHash
}

// isKnownUnchanged reports whether the object was read before the event, and the event has left it that way.
func (c Change) isKnownUnchanged() bool {
	if c.FingerprintBefore == nil {
		return false
	}
	return !c.IsWritten || areKnownEqual(c.FingerprintBefore, c.FingerprintAfter)
}

// areKnownEqual reports whether two fingerprints were both read, and are equal.
func areKnownEqual(a, b *kube.Fingerprint) bool { return a != nil && b != nil && *a == *b }

// Change returns the event's change of an object in a member. It reports false unless the event includes both.
func (e *Event) Change(member string, o Object) (Change, bool) {
	e.buildIndex()
	m, isMember := e.members[member]
	if !isMember {
		return Change{}, false
	}
	key, isAmbiguous, found := e.findKey(member, o)
	if !found {
		key, isAmbiguous, found = e.findContainerKey(o)
	}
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
		Digest:        e.WriteSet[key],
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
		return "", false, false // An event with details has a complete write set.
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
		return false // The write set of a sync does not show what it wrote, because each member has its own plan.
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
