package link

import (
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file is the bridge's side of audits. The host program decides when to audit, and reads the digests of many
// accounts together. The reads are not steps of an account, so they never delay its writes.

// GroupsInSync returns the sorted row groups of an attached account that matched in their last comparison.
func (b *Bridge) GroupsInSync(account string) (groups []*linkv1.Group) {
	acc := b.accounts[account]
	if acc == nil {
		return nil
	}
	for _, key := range acc.comparisons.keys() {
		if acc.comparisons.find(key).inSync {
			groups = append(groups, key.toProto())
		}
	}
	return groups
}

// Audit starts a comparison of each row group whose stored digest differs from the agent's records. The digests may
// predate recent writes. Audit does nothing if the account is not attached or the agent is not reading, because an
// agent starts its own comparison after a missed audit.
func (b *Bridge) Audit(now time.Time, account string, stored []*linkv1.Digest) {
	b.advanceClock(now)
	acc := b.accounts[account]
	if acc == nil || acc.phase != phaseAttached || b.inventoryFrames.len() >= b.cfg.Backlog {
		return
	}
	acc.recordCounts(stored)
	audit := &linkv1.Audit{Account: account, Epoch: acc.epoch, Stored: stored}
	b.sendInventory(&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Audit{Audit: audit}})
}

// RequestVerification is like RequestComparison, but each ReadDigest has Verify set until the comparison ends.
func (b *Bridge) RequestVerification(now time.Time, account string, g *linkv1.Group) {
	b.advanceClock(now)
	acc := b.accounts[account]
	key := rowGroupKeyOf(g)
	if acc == nil || acc.phase != phaseAttached || !acc.ensureComparison(key) {
		return
	}
	acc.comparisons.find(key).needsVerification = true
	b.requestFreshComparison(acc, key)
}

func (b *Bridge) auditIntervalMillis() uint32 {
	return uint32(b.cfg.AuditInterval().Milliseconds())
}

// isDifferenceUnexpected reports whether a digest mismatch suggests that another program changed the rows.
func (c *groupComparison) isDifferenceUnexpected(agentCount, storedCount uint64) bool {
	if !c.inSync {
		return false
	}
	if c.comparisonRequested {
		// A request also makes the agent retry the items that cannot be stored, which explains a small difference.
		return 2*storedCount < agentCount
	}
	return true
}
