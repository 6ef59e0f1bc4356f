package delivery

import "github.com/fairlead/fairlead/internal/reasoncode"

// SyncResult is what a sync has found out about one object in one member.
type SyncResult struct {
	Version

	Member, Key string
	// IsCurrent and Differs are both false if the object was not compared.
	IsCurrent, Differs bool
	// MayExist is true if the sync found the object or may have created it.
	MayExist bool
	// MayBeApplied is true if the sync may have written the object, and its checks have not passed. IsUnverified is
	// true if those checks include verification Jobs.
	MayBeApplied, IsUnverified bool
	// WrittenAt is when the sync ended, in Unix milliseconds, if it has updated the object.
	WrittenAt int64
	// Blocker is set if the sync failed or skipped the object.
	Blocker Blocker
}

// RecordSync records a result, unless the desired state has changed since the sync read it.
func (r *Record) RecordSync(result SyncResult) {
	o := r.objects[result.Key]
	e := r.validEntry(result.Key)
	isStillDesired := o.Version == result.Version && !o.IsOutdated
	if e == nil && isStillDesired {
		e = r.adopt(result.Key)
	}

	slot, found := r.slots[result.Member]
	if !found || e == nil || e.Version != result.Version {
		return
	}
	if e.has(slot, stranded) && o.IsOutdated {
		return // The member has missed a patch since, which the sync did not apply.
	}

	if result.IsCurrent {
		e.recordSyncSuccess(slot, result)
		r.Members[slot].Postponements = 0
		return
	}
	if e.isCurrent(slot) && !result.IsUnverified {
		return // The difference is drift.
	}
	e.recordSyncFailure(slot, result)
}

func (e *Entry) recordSyncSuccess(slot int, result SyncResult) {
	writtenAt := max(result.WrittenAt, e.writtenAt(slot))
	e.markCurrent(slot)
	if writtenAt > e.DeployedAt {
		e.setWrittenAt(slot, writtenAt)
	}
}

// recordSyncFailure records that a sync has left a member behind.
func (e *Entry) recordSyncFailure(slot int, result SyncResult) {
	if result.IsUnverified {
		e.set(slot, hasManifest, false)
	}
	if result.Differs || result.IsUnverified {
		e.set(slot, lacksManifest, true)
	}

	// The automatic rollback of a sync is recorded before its result.
	isRolledBack := e.blocker(slot) == Blocker{Code: reasoncode.RolledBack, RolloutID: result.Blocker.RolloutID}
	if result.MayBeApplied && !isRolledBack {
		e.set(slot, unverified, true)
	}
	if result.MayExist && !e.has(slot, received) {
		e.set(slot, received, true)
		e.setWrittenAt(slot, 0)
	}
	if result.Blocker.Code != "" {
		e.setBlocker(slot, result.Blocker)
	}
}

// RecordAbsence records that a member no longer has an object whose patch or delete it missed.
func (r *Record) RecordAbsence(member, key string) {
	if slot, found := r.slots[member]; found && r.Entries[key].has(slot, stranded) {
		r.Entries[key].set(slot, stranded|hasManifest, false)
	}
}

// RecordSharedChange records that an outdated object is the same in all members. That makes a member current if the
// object's deploy was not recorded.
func (r *Record) RecordSharedChange(member, key string, v Version) {
	slot, found := r.slots[member]
	if !found || r.objects[key] != (Object{Version: v, IsOutdated: true}) {
		return
	}

	e := r.adopt(key)
	if e.isUnknown(slot) && !e.isAbsent() && !e.has(slot, stranded) {
		e.markCurrent(slot)
	}
}
