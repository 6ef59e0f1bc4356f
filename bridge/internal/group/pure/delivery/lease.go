package delivery

import (
	"cmp"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file leases the gaps of a group to one automatic sync.

// MaxPostponements limits the automatic syncs that end without a result in a member, such as one whose agent flaps.
const MaxPostponements = 5

// SyncLease is held by the bridge that has started an automatic sync. A group has at most one.
type SyncLease struct {
	// RolloutID is empty during the delay after a postponed sync.
	RolloutID string `json:"rollout,omitempty"`
	// ExpiresAt is when the next automatic sync may start, unless a rollout is running. It uses a bridge's clock, which
	// affects only that delay.
	ExpiresAt time.Time `json:"expiresAt"`
}

func (l SyncLease) blocker() Blocker {
	return Blocker{Code: reasoncode.Progressing, RolloutID: l.RolloutID}
}

// LeaseGap adds a gap of the kind Missed to r.Lease.
func (r *Record) LeaseGap(member string, gap Gap) {
	r.Entries[gap.Key].setBlocker(r.slots[member], r.Lease.blocker())
}

// EndLease ends r.Lease, and blocks the gaps without a result with the given code. If mayRetry is true, it unblocks
// them instead, up to MaxPostponements times. It reports whether there were such gaps.
func (r *Record) EndLease(code reasoncode.Code, mayRetry bool) (hadGaps bool) {
	for slot := range r.Members {
		m := &r.Members[slot]
		next := Blocker{Code: code}
		if mayRetry && m.Postponements+1 < MaxPostponements {
			next = Blocker{}
		}

		if r.replaceLeaseBlockers(slot, next) {
			hadGaps = true
			m.Postponements = (m.Postponements + 1) % MaxPostponements
			m.PostponedBy = code
		}
	}
	r.Lease = SyncLease{}
	return hadGaps
}

// replaceLeaseBlockers replaces the blockers that r.Lease has set in a member, and reports whether there were any.
func (r *Record) replaceLeaseBlockers(slot int, next Blocker) (found bool) {
	for _, e := range r.Entries {
		if e.blocker(slot) == r.Lease.blocker() {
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
