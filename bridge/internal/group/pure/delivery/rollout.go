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
	if m.Phase == rollout.Failed && m.ReasonCode != reasoncode.Disconnected ||
		m.ReasonCode == reasoncode.FailedEarlier {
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

// RecordDeploy records that a rollout has applied the manifest of an object.
func (r *Record) RecordDeploy(c Rollout, key string, isVersioned bool) {
	o, exists := r.objects[key]
	if !exists {
		return
	}
	previous, e := r.Entries[key], &Entry{Version: o.Version, DeployerID: c.Deployer.id(), IsUnversioned: !isVersioned}
	r.Entries[key], r.Deployers[e.DeployerID] = e, c.Deployer
	for slot := range r.Members {
		if previous == nil || previous.has(slot, received) {
			e.set(slot, received, true)
			e.setWrittenAt(slot, previous.writtenAt(slot))
		}
	}
	r.forEachMember(c, func(slot int, m rollout.Member) {
		if m.HasSucceeded() {
			e.markCurrent(slot)
			return
		}
		e.markBehind(slot, c.blockerFor(m))
		e.set(slot, targeted, true)
		e.set(slot, received, m.Changed || e.has(slot, received))
	})
}

// RecordScale records that a rollout has scaled an object.
func (r *Record) RecordScale(c Rollout, key string) {
	e, o := r.Entries[key], r.objects[key]
	if e == nil {
		return
	}
	e.IsScaled, e.Replicas = o.IsScaled, o.Replicas
	for slot := range r.Members {
		e.set(slot, missedScale, true)
	}
	r.forEachMember(c, func(slot int, m rollout.Member) {
		e.set(slot, missedScale, !m.HasSucceeded())
		if b := c.blockerFor(m); b.Code != "" || e.isCurrent(slot) {
			e.setBlocker(slot, b)
		}
	})
}

// RecordPatch records that a rollout has changed an object without a manifest.
func (r *Record) RecordPatch(c Rollout, key string) {
	// Each blue/green deployment disables the earlier versions again, which makes up for a missed patch.
	e, isRepeated := r.Entries[key], r.newerVersions[key] == deployedVersion
	r.forEachMember(c, func(slot int, m rollout.Member) {
		if e.has(slot, received) && (!m.HasSucceeded() || isRepeated) {
			e.set(slot, stranded, !m.HasSucceeded())
		}
	})
}

// RecordStoredPatch records that a rollout has patched the stored manifest.
func (r *Record) RecordStoredPatch(c Rollout, key string, now int64) {
	e, members := r.Entries[key], map[int]rollout.Member{}
	if e == nil {
		return
	}
	e.Version = r.objects[key].Version
	e.HasSeveralAuthors = e.HasSeveralAuthors || r.Deployers[e.DeployerID].User != c.Deployer.User
	r.forEachMember(c, func(slot int, m rollout.Member) { members[slot] = m })
	for slot := range r.Members {
		switch b := e.blocker(slot); {
		case members[slot].HasSucceeded():
			e.setWrittenAt(slot, now)
		case e.has(slot, hasManifest) || b.Jobs != "":
			b.Jobs = ""
			e.markBehind(slot, cmp.Or(c.blockerFor(members[slot]), b))
		}
	}
}

// RecordDelete records that a rollout has deleted an object. If the group has not deployed the object, any member may
// have it. now is the database's time, which orders the delete among the changes of other groups.
func (r *Record) RecordDelete(c Rollout, key string, now time.Time) {
	previous, e := r.Entries[key], &Entry{AbsentSince: now}
	r.Entries[key] = e
	if isConfigVersion(key, previous) {
		return
	}
	r.forEachMember(c, func(slot int, m rollout.Member) {
		e.DeployedAt = now.UnixMilli()
		e.set(slot, deleted, m.HasSucceeded())
		e.set(slot, received|stranded, !m.HasSucceeded() && (previous == nil || previous.has(slot, received)))
	})
}
