package delivery

import (
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// Snapshot is the part of a record that a rollout may change.
type Snapshot struct {
	Entries    map[string]*Entry   `json:"entries,omitempty"`
	Deployers  map[string]Deployer `json:"deployers,omitempty"`
	Generation int                 `json:"generation,omitempty"`
}

// Begin runs before a rollout changes the desired state, and returns the entries that its rollback reverts. deployed
// has the steps with a manifest, by key.
func (r *Record) Begin(keys []string, deployed map[string]plan.Step, now time.Time) Snapshot {
	s := Snapshot{Entries: map[string]*Entry{}, Deployers: map[string]Deployer{}, Generation: r.Generation}
	for _, key := range keys {
		e := r.Entries[key]
		_, exists := r.objects[key]
		switch {
		case exists:
			e = r.adopt(key)
		case e.stillDescribesMembers(now):
			e = &Entry{AbsentSince: now, Flags: e.Flags}
		case deployed[key].Op != nil:
			e = &Entry{AbsentSince: now}
		default: // After an earlier delete, someone else may have created the object again.
			delete(r.Entries, key)
			continue
		}

		r.Entries[key] = e
		s.Entries[key] = e.clone()
		s.Deployers[e.DeployerID] = r.Deployers[e.DeployerID]
	}
	return s
}

// stillDescribesMembers reports whether the entry of an absent object is recent, or has a member that missed the
// delete. e can be nil.
func (e *Entry) stillDescribesMembers(now time.Time) bool {
	if e == nil {
		return false
	}
	return e.hasAny(stranded) || now.Sub(e.AbsentSince) <= absentEntryRetention
}

// RecordRollback records a complete rollback of an object, after its desired state was reverted. isRolledBack is the
// set of members that the rollback covered. keepsScale is true if a later scale stays in effect. RecordRollback is
// idempotent.
func (r *Record) RecordRollback(s Snapshot, key string, isRolledBack map[string]bool, keepsScale bool) {
	undone := r.Entries[key]
	if s.Entries[key] == nil { // An older bridge ran the rollout, or the group has not deployed the object.
		_, exists := r.objects[key]
		if !exists && undone.isAbsent() {
			delete(r.Entries, key)
		}
		return
	}

	previous := s.Entries[key].clone()
	copiesScale := keepsScale && undone != nil
	if copiesScale {
		previous.IsScaled = undone.IsScaled
		previous.Replicas = undone.Replicas
	}
	if undone != nil && undone.Version == previous.Version { // The rollout stored nothing, or was a patch.
		r.forgetMissedPatch(undone, previous)
		return
	}

	for slot, m := range r.Members {
		if m.Generation > s.Generation { // The member got its slot after the snapshot.
			previous.forget(slot)
		}
		if copiesScale {
			previous.set(slot, missedScale, undone.has(slot, missedScale))
		}
		// A member that got the change from a sync still has it.
		if !isRolledBack[m.Name] && undone.mayHaveChangeSince(previous, slot) {
			previous.markBehind(slot, Blocker{Code: reasoncode.RollbackIncomplete})
			previous.set(slot, received, true)
			previous.set(slot, stranded, previous.isAbsent() && !isConfigVersion(key, undone))
		}
	}
	r.Entries[key] = previous
	r.Deployers[previous.DeployerID] = s.Deployers[previous.DeployerID]
}

// forgetMissedPatch clears the flag of the members that were stranded only by a patch that is now rolled back.
func (r *Record) forgetMissedPatch(e, previous *Entry) {
	if previous.isAbsent() {
		return
	}
	for slot := range r.Members {
		if !previous.has(slot, stranded) {
			e.set(slot, stranded, false)
		}
	}
}

// mayHaveChangeSince reports whether a member may have the deploy or the scale in which e differs from a previous
// entry. e can be nil.
func (e *Entry) mayHaveChangeSince(previous *Entry, slot int) bool {
	if !e.has(slot, hasManifest|unverified) {
		return false
	}
	isOnlyScale := e.DeployedAt == previous.DeployedAt
	if isOnlyScale {
		return e.isCurrent(slot)
	}
	return true
}

// RecordSyncWrite records that a sync with the given start may have written an object in a member that is behind.
func (r *Record) RecordSyncWrite(startedAt int64, member, key string) {
	slot, found := r.slots[member]
	e := r.Entries[key]
	if !found || e == nil || e.isAbsent() {
		return
	}
	if e.DeployedAt > startedAt {
		return // The sync wrote an earlier version.
	}
	if !e.isCurrent(slot) {
		e.set(slot, unverified, true)
	}
}

// RevertSync records that the sync with the given ID and start was rolled back for one object of a member.
func (r *Record) RevertSync(id string, startedAt int64, member, key string) {
	slot, found := r.slots[member]
	e := r.validEntry(key)
	if !found || e == nil {
		return
	}
	if e.DeployedAt > startedAt {
		return // The sync wrote an earlier version.
	}
	if e.isAbsent() {
		e.forget(slot)
		return
	}
	e.markBehind(slot, Blocker{Code: reasoncode.RolledBack, RolloutID: id})
}

// RecordRemoval records that a rollback has removed an object from a member. If the member has missed a later deploy,
// a sync must not treat the missing object as a manual delete.
func (r *Record) RecordRemoval(member, key string) {
	slot, found := r.slots[member]
	e := r.Entries[key]
	if found && e.has(slot, received) && !e.has(slot, hasManifest) {
		e.set(slot, received|stranded, false)
	}
}
