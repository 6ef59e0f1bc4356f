package delivery

import (
	"cmp"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// MaxPostponements limits the automatic syncs that end without a result in a member, such as one whose agent flaps.
const MaxPostponements = 5

// Claim is the automatic sync that a bridge has started. A group has at most one.
type Claim struct {
	// RolloutID is empty during the delay after a postponed sync.
	RolloutID string `json:"rollout,omitempty"`
	// ExpiresAt is when the next automatic sync may start, unless a rollout is running. It uses a bridge's clock, which
	// affects only that delay.
	ExpiresAt time.Time `json:"expiresAt"`
}

func (c Claim) blocker() Blocker {
	return Blocker{Code: reasoncode.Progressing, RolloutID: c.RolloutID}
}

// ClaimGap adds a gap of the kind Missed to r.Claim.
func (r *Record) ClaimGap(member string, gap Gap) {
	r.Entries[gap.Key].setBlocker(r.slots[member], r.Claim.blocker())
}

// EndClaim ends r.Claim, and blocks the gaps without a result with the given code. If mayRetry is true, it unblocks
// them instead, up to MaxPostponements times. It reports whether there were such gaps.
func (r *Record) EndClaim(code reasoncode.Code, mayRetry bool) (hadGaps bool) {
	for slot := range r.Members {
		m := &r.Members[slot]
		next := Blocker{Code: code}
		if mayRetry && m.Postponements+1 < MaxPostponements {
			next = Blocker{}
		}

		if r.replaceClaimBlockers(slot, next) {
			hadGaps = true
			m.Postponements = (m.Postponements + 1) % MaxPostponements
			m.PostponedBy = code
		}
	}
	r.Claim = Claim{}
	return hadGaps
}

// replaceClaimBlockers replaces the blockers that r.Claim has set in a member, and reports whether there were any.
func (r *Record) replaceClaimBlockers(slot int, next Blocker) (found bool) {
	for _, e := range r.Entries {
		if e.blocker(slot) == r.Claim.blocker() {
			found = true
			e.setBlocker(slot, next)
		}
	}
	return found
}

// PostponedBy returns why the last automatic sync of a member ended without a result, or "" if it had one.
func (r *Record) PostponedBy(c Cluster) reasoncode.Code {
	if slot := r.findSlot(c); slot >= 0 && r.Members[slot].Postponements > 0 {
		return cmp.Or(r.Members[slot].PostponedBy, reasoncode.Interrupted)
	}
	return ""
}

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
