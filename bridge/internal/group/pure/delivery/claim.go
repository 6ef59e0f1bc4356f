package delivery

import (
	"cmp"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file reserves the gaps of a group for one automatic sync.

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
