package link

import (
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file recognizes rows that another program has deleted. Stored counts only select what to audit. A comparison
// decides, because only a comparison is ordered with the writes.

// quietPeriod is the time without writes after which an audit is unlikely to meet a change in flight.
const quietPeriod = time.Second

const maxStoredCount = 1<<31 - 1

// GroupSize is the approximate size of a row group in the database.
type GroupSize struct {
	Type, RelType string
	// Count is a lower bound unless IsCounted is set. A resumed attach starts without counts.
	Count     int
	IsCounted bool
}

// GroupSizes returns the sizes of the row groups that GroupsInSync returns.
func (b *Bridge) GroupSizes(account string) []GroupSize {
	acc := b.accounts[account]
	if acc == nil {
		return nil
	}
	sizes := make([]GroupSize, 0, len(acc.comparisons))
	for _, entry := range acc.comparisons {
		if key := entry.key.Value(); entry.state.inSync {
			sizes = append(sizes, GroupSize{Type: key.typ, RelType: key.relType, Count: int(entry.state.storedCount),
				IsCounted: entry.state.isCounted})
		}
	}
	return sizes
}

// AuditForLoss is like Audit, but skips the row groups that show no sign of a loss. It can run every few seconds,
// because it rarely starts a comparison, which would delay the account's writes.
func (b *Bridge) AuditForLoss(now time.Time, account string, stored []*linkv1.Digest) {
	b.advanceClock(now)
	acc := b.accounts[account]
	if acc == nil {
		return
	}
	isQuiet := len(acc.pendingWrites) == 0 && b.now.Sub(acc.lastWriteAt) >= quietPeriod

	var suspects []*linkv1.Digest
	for _, d := range stored {
		c := acc.comparisons.find(rowGroupKeyOf(d.GetGroup()))
		if c == nil || !c.inSync {
			continue
		}
		if c.needsAudit(d, isQuiet) {
			suspects = append(suspects, d)
		} else {
			c.recordCount(d.GetCount())
		}
	}
	if len(suspects) > 0 {
		b.Audit(now, account, suspects)
	}
}

// needsAudit reports whether the agent must check a stored digest. isCheap is true if a correct digest would not start
// a comparison.
func (c *groupComparison) needsAudit(stored *linkv1.Digest, isCheap bool) bool {
	if c.lastComparedDigest != nil {
		return *c.lastComparedDigest != Rows{Count: stored.GetCount(), Xor: stored.GetXor()}
	}
	hasShrunk := stored.GetCount() < uint64(c.storedCount)
	return isCheap || hasShrunk || !c.isCounted
}

func (acc *bridgeAccount) recordCounts(stored []*linkv1.Digest) {
	for _, d := range stored {
		if c := acc.comparisons.find(rowGroupKeyOf(d.GetGroup())); c != nil && c.inSync {
			c.recordCount(d.GetCount())
		}
	}
}

func (c *groupComparison) recordCount(count uint64) {
	c.storedCount = uint32(min(count, maxStoredCount))
	c.isCounted = true
}

// isLoss reports whether a digest mismatch means that stored items are gone. An item that was rejected is not lost.
func (c *groupComparison) isLoss(agentCount, storedCount uint64) bool {
	if !c.inSync || storedCount >= agentCount {
		return false
	}
	if c.lastComparedDigest != nil {
		return storedCount < c.lastComparedDigest.Count
	}
	return !c.hasRejections && c.isDifferenceUnexpected(agentCount, storedCount)
}

// detectLoss is like isLoss, but leaves the decision to hasRestoredItems if the agent may be retrying items that an
// earlier session rejected. The agent does that on request, and after any change to a group of links.
func (c *groupComparison) detectLoss(key rowGroupKey, agentCount, storedCount uint64) bool {
	if !c.isLoss(agentCount, storedCount) {
		return false
	}
	mayBeRetry := c.comparisonRequested || key.relType != ""
	if c.lastComparedDigest != nil || !mayBeRetry {
		return true
	}
	resync := c.ensureResync()
	resync.isLossSuspected = true
	resync.countBeforeResync = storedCount
	return false
}

// hasRestoredItems reports whether a finished resync confirms a suspected loss.
func (c *groupComparison) hasRestoredItems(storedCount uint64) bool {
	if c.resync == nil || !c.resync.isLossSuspected {
		return false
	}
	return !c.hasRejections && storedCount > c.resync.countBeforeResync
}
