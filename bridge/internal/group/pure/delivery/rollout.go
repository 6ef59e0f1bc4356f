package delivery

import (
	"cmp"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file records the changes of a successful rollout, after they were written to the desired state.

// Rollout is a rollout that has succeeded.
type Rollout struct {
	ID       string
	Members  []rollout.Member
	Deployer Deployer
}

// blockerFor returns a blocker if the member failed for another reason than its connection. A sync would fail too.
func (c Rollout) blockerFor(m rollout.Member) Blocker {
	hasFailed := m.Phase == rollout.Failed && m.ReasonCode != reasoncode.Disconnected
	if hasFailed || m.ReasonCode == reasoncode.FailedEarlier {
		return Blocker{Code: cmp.Or(m.ReasonCode, reasoncode.Failed), RolloutID: c.ID}
	}
	return Blocker{}
}

func (r *Record) forEachMember(c Rollout, fn func(slot int, m rollout.Member)) {
	for _, m := range c.Members {
		if slot, found := r.slots[m.Name]; found && m.ReasonCode != reasoncode.MemberNotFound {
			fn(slot, m)
		}
	}
}

// Kept describes what the desired state of an object has kept of earlier patches and scales in a deploy.
type Kept struct {
	HasPatch, HasScale bool
	// Holders is the set of members that are known to have all of that.
	Holders map[string]bool
}

// isMissedBy reports whether a member still lacks a patch or a scale, because the deploy applied only its manifest. A
// current member that lacks one was edited, and so is not behind.
func (k Kept) isMissedBy(name string, wasCurrent bool) bool {
	keepsAnything := k.HasPatch || k.HasScale
	return keepsAnything && !wasCurrent && !k.Holders[name]
}

// hasOtherAuthor reports whether an entry, which can be nil, has a change by someone other than a user.
func (r *Record) hasOtherAuthor(e *Entry, user string) bool {
	if e == nil {
		return false
	}
	return e.HasSeveralAuthors || r.Deployers[e.DeployerID].User != user
}

// RecordDeploy records that a rollout has applied the manifest of an object.
func (r *Record) RecordDeploy(c Rollout, key string, isVersioned bool, kept Kept) {
	o, exists := r.objects[key]
	if !exists {
		return
	}

	previous := r.Entries[key]
	e := &Entry{Version: o.Version, DeployerID: c.Deployer.id(), IsUnversioned: !isVersioned}
	e.HasSeveralAuthors = kept.HasPatch && r.hasOtherAuthor(previous, c.Deployer.User)
	r.Entries[key] = e
	r.Deployers[e.DeployerID] = c.Deployer
	for slot := range r.Members {
		if previous.mayHaveReceived(slot) {
			e.set(slot, received, true)
			e.setWrittenAt(slot, previous.writtenAt(slot))
		}
	}

	r.forEachMember(c, func(slot int, m rollout.Member) {
		if m.HasSucceeded() {
			e.markCurrent(slot)
			if kept.isMissedBy(m.Name, previous.isCurrent(slot)) {
				e.markBehind(slot, Blocker{})
			}
			return
		}
		e.markBehind(slot, c.blockerFor(m))
		e.set(slot, targeted, true)
		if m.Changed {
			e.set(slot, received, true)
		}
	})
}

// RecordScale records that a rollout has scaled an object.
func (r *Record) RecordScale(c Rollout, key string) {
	e := r.Entries[key]
	if e == nil {
		return
	}

	e.IsScaled = r.objects[key].IsScaled
	e.Replicas = r.objects[key].Replicas
	for slot := range r.Members {
		e.set(slot, missedScale, true)
	}

	r.forEachMember(c, func(slot int, m rollout.Member) {
		e.set(slot, missedScale, !m.HasSucceeded())
		// A member that stays behind keeps its earlier blocker, unless the scale has failed there.
		b := c.blockerFor(m)
		if b.Code != "" || e.isCurrent(slot) {
			e.setBlocker(slot, b)
		}
	})
}

// RecordPatch records that a rollout has changed an object without a manifest.
func (r *Record) RecordPatch(c Rollout, key string) {
	e := r.Entries[key]
	r.forEachMember(c, func(slot int, m rollout.Member) {
		if !e.has(slot, received) {
			return
		}
		if !m.HasSucceeded() {
			e.set(slot, stranded, true)
			delete(e.MissedUndo, slot)
			return
		}
		// Each blue/green deployment disables the earlier versions again, which makes up for a missed patch.
		if r.isEarlierVersion(key) {
			e.set(slot, stranded, false)
		}
	})
}

// RecordUndo records that a rollout has returned an object to an earlier revision.
func (r *Record) RecordUndo(c Rollout, key string) {
	e := r.Entries[key]
	r.forEachMember(c, func(slot int, m rollout.Member) {
		switch {
		case !e.has(slot, received):
		case m.ReasonCode == reasoncode.PreviousStateMissing: // Another run cannot return this member either.
			e.set(slot, stranded, true)
			delete(e.MissedUndo, slot)
		case m.HasSucceeded() && e.MissedUndo[slot]:
			e.set(slot, stranded, false)
			delete(e.MissedUndo, slot)
		case !m.HasSucceeded() && !e.has(slot, stranded):
			e.set(slot, stranded, true)
			if e.MissedUndo == nil {
				e.MissedUndo = map[int]bool{}
			}
			e.MissedUndo[slot] = true
		}
	})
}

// RecordVersionScale records a scale if the object is an earlier version. No sync applies such a version, so a member
// that misses the scale keeps running it.
func (r *Record) RecordVersionScale(c Rollout, key string) {
	if r.isEarlierVersion(key) {
		r.RecordPatch(c, key)
	}
}

// RecordStoredPatch records that a rollout has patched the stored manifest.
func (r *Record) RecordStoredPatch(c Rollout, key string, now int64) {
	e := r.Entries[key]
	if e == nil {
		return
	}

	e.Version = r.objects[key].Version
	e.HasSeveralAuthors = r.hasOtherAuthor(e, c.Deployer.User)

	members := map[int]rollout.Member{}
	r.forEachMember(c, func(slot int, m rollout.Member) { members[slot] = m })
	for slot := range r.Members {
		if members[slot].HasSucceeded() {
			e.setWrittenAt(slot, now)
			continue
		}

		// A member that had the manifest, verified or not, now lacks more than a verification stage.
		b := e.blocker(slot)
		if e.has(slot, hasManifest) || b.Jobs != "" {
			b.Jobs = ""
			e.markBehind(slot, cmp.Or(c.blockerFor(members[slot]), b))
		}
	}
}

// RecordDelete records that a rollout has deleted an object. If the group has not deployed the object, any member may
// have it. now is the database's time, which orders the delete among the changes of other groups.
func (r *Record) RecordDelete(c Rollout, key string, now time.Time) {
	previous := r.Entries[key]
	e := &Entry{AbsentSince: now}
	r.Entries[key] = e
	if isConfigVersion(key, previous) {
		return
	}

	r.forEachMember(c, func(slot int, m rollout.Member) {
		e.DeployedAt = now.UnixMilli()
		if m.HasSucceeded() {
			e.set(slot, deleted, true)
		} else if previous.mayHaveReceived(slot) {
			e.set(slot, received|stranded, true)
		}
	})
}
