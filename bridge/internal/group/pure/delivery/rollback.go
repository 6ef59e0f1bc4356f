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
		switch _, exists := r.objects[key]; {
		case exists:
			e = r.adopt(key)
		case e != nil && (e.hasAny(stranded) || now.Sub(e.AbsentSince) <= absentEntryRetention):
			e = &Entry{AbsentSince: now, Flags: e.Flags}
		case deployed[key].Op != nil:
			e = &Entry{AbsentSince: now}
		default: // After an earlier delete, someone else may have created the object again.
			delete(r.Entries, key)
			continue
		}
		r.Entries[key], s.Entries[key], s.Deployers[e.DeployerID] = e, e.clone(), r.Deployers[e.DeployerID]
	}
	return s
}

// RecordRollback records a complete rollback of an object, after its desired state was isRolledBack. restored is the set of
// members that the rollback covered. keepsScale is true if a later scale stays in effect. RecordRollback is idempotent.
func (r *Record) RecordRollback(s Snapshot, key string, isRolledBack map[string]bool, keepsScale bool) {
	if s.Entries[key] == nil { // An older bridge ran the rollout, or the group has not deployed the object.
		if _, exists := r.objects[key]; !exists && r.Entries[key].isAbsent() {
			delete(r.Entries, key)
		}
		return
	}
	undone, e := r.Entries[key], s.Entries[key].clone()
	if keepsScale = keepsScale && undone != nil; keepsScale {
		e.IsScaled, e.Replicas = undone.IsScaled, undone.Replicas
	}
	if undone != nil && undone.Version == e.Version { // The rollout stored nothing, or was a patch.
		for slot := 0; slot < len(r.Members) && !e.isAbsent(); slot++ {
			undone.set(slot, stranded, undone.has(slot, stranded) && e.has(slot, stranded))
		}
		return
	}
	for slot, m := range r.Members {
		if m.Generation > s.Generation {
			e.forget(slot)
		}
		if keepsScale {
			e.set(slot, missedScale, undone.has(slot, missedScale))
		}
		// A member that got the change from a sync still has it.
		if !isRolledBack[m.Name] && undone.has(slot, hasManifest|unverified) &&
			(undone.DeployedAt != e.DeployedAt || undone.isCurrent(slot)) {
			e.markBehind(slot, Blocker{Code: reasoncode.RollbackIncomplete})
			e.set(slot, received, true)
			e.set(slot, stranded, e.isAbsent() && !isConfigVersion(key, undone))
		}
	}
	r.Entries[key], r.Deployers[e.DeployerID] = e, s.Deployers[e.DeployerID]
}

// RecordSyncWrite records that a sync with the given start may have written an object in a member that is behind.
func (r *Record) RecordSyncWrite(startedAt int64, member, key string) {
	slot, found := r.slots[member]
	if e := r.Entries[key]; found && e != nil && !e.isAbsent() && e.DeployedAt <= startedAt && !e.isCurrent(slot) {
		e.set(slot, unverified, true)
	}
}

// RevertSync records that the sync with the given ID and start was rolled back for one object of a member.
func (r *Record) RevertSync(id string, startedAt int64, member, key string) {
	slot, found := r.slots[member]
	e := r.validEntry(key)
	switch {
	case !found || e == nil || e.DeployedAt > startedAt:
	case e.isAbsent():
		e.forget(slot)
	default:
		e.markBehind(slot, Blocker{Code: reasoncode.RolledBack, RolloutID: id})
	}
}

// RecordRemoval records that a rollback has removed an object from a member. If the member has missed a later deploy,
// the object's absence is then no edit.
func (r *Record) RecordRemoval(member, key string) {
	if slot, found := r.slots[member]; found && r.Entries[key].has(slot, received) &&
		!r.Entries[key].has(slot, hasManifest) {
		r.Entries[key].set(slot, received|stranded, false)
	}
}
