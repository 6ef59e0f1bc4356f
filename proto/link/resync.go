package link

import (
	"fmt"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// The bridge stops resyncing a row group after maxIdenticalResyncs consecutive resyncs that end with the same
	// mismatched digests, or after maxResyncs failed resyncs in total.
	maxIdenticalResyncs = 2
	maxResyncs          = 6
)

// groupComparison is the bridge's comparison state for one row group during one attach. A bridge holds hundreds of
// thousands, so the small fields are adjacent.
type groupComparison struct {
	// resync is nil from the end of a comparison until a digest differs or a snapshot arrives.
	resync *resyncProgress
	// hasResyncSlot is true if the row group counts against the limit on concurrent resyncs (BridgeConfig.Resyncs).
	// Only then may the agent send a snapshot. The slot is released if nothing arrives for ResyncWait after
	// lastActivityAt.
	hasResyncSlot bool
	// awaitingResyncSlot is true while the row group waits because too many resyncs are running. The bridge starts the
	// resync by responding to the digest with sequence number digestSeq.
	awaitingResyncSlot bool
	// resyncedSinceDigest is true if a snapshot was completed since the last digest.
	resyncedSinceDigest bool
	// needsVerification is true if the next ReadDigest must verify the rows. wasVerified is true if the last one did.
	needsVerification, wasVerified bool
	// inSync is true if the row group was already reported as in sync. It ensures that the in-sync event (NoteAgreed)
	// is emitted only once.
	inSync bool
	// comparisonRequested is true if a comparison requested with Bridge.Recheck or Bridge.RequestComparison has not
	// finished.
	comparisonRequested bool
	// readPredatesRequest is true if the comparison in progress may have read its rows before comparisonRequested was
	// set. Such a comparison does not satisfy the request.
	readPredatesRequest bool
	// hasRejections is true if a write has rejected an item. It outlasts a match, because the agent retries items.
	hasRejections bool
	// storedCount is the number of items at the last read, or 1 if an empty row group was written since. It is valid if
	// isCounted is set.
	isCounted   bool
	storedCount uint32
	// lastComparedDigest is the digest of the stored rows when the last comparison ended, whether or not it matched. It
	// is nil if no comparison has ended since the agent last changed the row group.
	lastComparedDigest *Rows
}

// resyncProgress is the state that only a row group with differences needs.
type resyncProgress struct {
	lastActivityAt time.Time
	digestSeq      uint64
	// totalFailureCount counts the digests that still differed after a snapshot. identicalFailureCount counts how many
	// of them in a row had the values in lastMismatchedDigests.
	identicalFailureCount, totalFailureCount uint8
	lastMismatchedDigests                    [4]uint64
	// isLossSuspected is true if the resync decides whether items were lost. countBeforeResync is valid then.
	isLossSuspected   bool
	countBeforeResync uint64
}

// ensureResync returns c.resync, and creates it if necessary.
func (c *groupComparison) ensureResync() *resyncProgress {
	if c.resync == nil {
		c.resync = &resyncProgress{}
	}
	return c.resync
}

// Rows is the digest of a row group in the database: its item count and the XOR of its hashes.
type Rows struct{ Count, Xor uint64 }

// resyncSlotRequest is an out-of-sync row group that waits because too many resyncs are running. The bridge delays the
// response to its digest until another resync ends.
type resyncSlotRequest struct {
	acc   *bridgeAccount
	epoch uint64
	key   rowGroupKey
}

// compareDigest compares the agent's digest with the digest of the stored rows, and responds to the agent. If they
// differ, the response starts a resync, so it is delayed while too many resyncs are running.
func (b *Bridge) compareDigest(acc *bridgeAccount, d *linkv1.Digest, r DigestResult) {
	key := rowGroupKeyOf(d.GetGroup())
	c := acc.comparisons.find(key)
	note := Note{Account: acc.name, Epoch: acc.epoch, Group: d.GetGroup()}
	verdict := &linkv1.Verdict{Account: acc.name, Epoch: acc.epoch, Seq: r.Seq, Group: d.GetGroup()}
	result := [4]uint64{d.GetCount(), d.GetXor(), r.Count, r.Xor}
	if acc.snapshot != nil && acc.snapshot.key == key {
		// A new digest for the same row group means that the agent abandoned its unfinished snapshot.
		acc.snapshot = nil
	}
	predatesRecheck := c.readPredatesRequest
	c.readPredatesRequest = false
	switch {
	case d.GetCount() == r.Count && d.GetXor() == r.Xor:
		b.releaseResyncSlot(c)
		if !predatesRecheck {
			b.finishRequestedComparison(acc, c, d.GetGroup(), "agreed")
		}
		if c.inSync {
			note.What = 0
		} else {
			note.What = NoteAgreed
			note.IsLoss = c.hasRestoredItems(r.Count)
		}
		*c = groupComparison{inSync: true, comparisonRequested: c.comparisonRequested, hasRejections: c.hasRejections,
			needsVerification: c.needsVerification, lastComparedDigest: &Rows{r.Count, r.Xor}}
		c.recordCount(r.Count)
		verdict.AuditIntervalMs = b.auditIntervalMillis()
		// Omit the row group to keep this frequent frame small. Seq identifies it.
		verdict.Equal, verdict.Group = true, nil
	case c.recordMismatch(result):
		b.releaseResyncSlot(c)
		b.finishRequestedComparison(acc, c, d.GetGroup(), "gave up")
		*c = groupComparison{lastComparedDigest: &Rows{r.Count, r.Xor}}
		verdict.GiveUp, note.What = true, NoteGaveUp
	default:
		if c.wasVerified { // The agent may send another digest before its snapshot, and the stored hashes would match.
			c.needsVerification = true
		}
		note.IsUnexpected = c.isDifferenceUnexpected(d.GetCount(), r.Count)
		note.IsLoss = c.detectLoss(key, d.GetCount(), r.Count)
		note.What, c.inSync = NoteDiffers, false
		b.emit(note)
		c.resync.digestSeq = r.Seq
		if !c.hasResyncSlot {
			if !c.awaitingResyncSlot {
				c.awaitingResyncSlot = true
				b.resyncSlotQueue.push(resyncSlotRequest{acc: acc, epoch: acc.epoch, key: key})
			}
			b.grantResyncSlots()
			return
		}
		c.resync.lastActivityAt = b.now
		b.sendInventory(&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Verdict{Verdict: verdict}})
		return
	}
	if note.What != 0 {
		b.emit(note)
	}
	b.sendInventory(&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Verdict{Verdict: verdict}})
	if c.comparisonRequested {
		b.sendCompareRequest(acc, key) // Repeat the request, which the agent ignored while it waited for this response.
	}
}

// sendCompareRequest asks the agent to compare a row group.
func (b *Bridge) sendCompareRequest(acc *bridgeAccount, key rowGroupKey) {
	b.sendInventory(&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Want{Want: &linkv1.Want{
		Account: acc.name,
		Epoch:   acc.epoch,
		Group:   key.toProto(),
	}}})
}

// receiveSyncStatus records the agent's results of comparisons from before this session. Results from this session take
// precedence.
func (b *Bridge) receiveSyncStatus(f *linkv1.Compared) {
	acc := b.accounts[f.GetAccount()]
	if !acc.isAttachedAt(f.GetEpoch()) {
		b.emit(Note{What: NoteDiscarded, Account: f.GetAccount(), Epoch: f.GetEpoch()})
		return
	}
	for i, groups := range [][]*linkv1.Group{f.GetAgreed(), f.GetOpen()} {
		for _, g := range groups {
			key := rowGroupKeyOf(g)
			if !acc.ensureComparison(key) {
				b.closeWithProtocolError(fmt.Sprintf("the agent compared more than %d cache groups of account %q, or a group without a type",
					maxRowGroupsPerAccount, acc.name))
				return
			}
			if c := acc.comparisons.find(key); *c == (groupComparison{}) {
				c.inSync = i == 0
				b.emit(Note{What: NoteRemembered, Account: acc.name, Epoch: acc.epoch, Group: g, Agreed: c.inSync})
			}
		}
	}
}

// receiveProgress passes on the types that the agent is still listing or comparing.
func (b *Bridge) receiveProgress(f *linkv1.SyncProgress) {
	if !b.accounts[f.GetAccount()].isAttachedAt(f.GetEpoch()) {
		b.emit(Note{What: NoteDiscarded, Account: f.GetAccount(), Epoch: f.GetEpoch()})
		return
	}
	b.emit(Note{What: NoteProgress, Account: f.GetAccount(), Epoch: f.GetEpoch(), PendingTypes: f.GetPendingTypes()})
}

// Recheck starts an immediate comparison of the account's rows of one type, and of the links from and to that type. An
// empty typ selects all row groups. Each comparison ends with NoteChecked, unless the account is detached first.
// Recheck returns the groups, or nil if the account is not attached.
func (b *Bridge) Recheck(now time.Time, account, typ string) (groups []*linkv1.Group) {
	b.advanceClock(now)
	acc := b.accounts[account]
	if acc == nil || acc.phase != phaseAttached {
		return nil
	}
	for _, key := range acc.comparisons.keys() {
		if typ != "" && key.typ != typ && key.relType != typ {
			continue
		}
		groups = append(groups, key.toProto())
		b.requestFreshComparison(acc, key)
	}
	return groups
}

// ComparedTypes returns the sorted types of an attached account whose rows are compared with the agent's records.
func (b *Bridge) ComparedTypes(account string) (types []string) {
	if acc := b.accounts[account]; acc != nil {
		for _, key := range acc.comparisons.keys() {
			if key.relType == "" {
				types = append(types, key.typ)
			}
		}
	}
	return types
}

// requestFreshComparison requests a comparison that reads the rows after this call. A comparison that is already in
// progress does not count, because it may have read the rows earlier. The agent ignores requests while it awaits the
// response to a digest, so compareDigest repeats the request in that case.
func (b *Bridge) requestFreshComparison(acc *bridgeAccount, key rowGroupKey) {
	if c := acc.comparisons.find(key); c != nil {
		c.comparisonRequested = true
		if d := acc.blockingStep.frame.GetDigest(); d != nil && rowGroupKeyOf(d.GetGroup()) == key {
			c.readPredatesRequest = true
		}
	}
	b.sendCompareRequest(acc, key)
}

// LastComparedDigest returns the digest that a row group had in the database when its last comparison ended. It returns
// nil if no comparison has ended since the agent last changed the group. Each comparison has its own pointer.
func (b *Bridge) LastComparedDigest(account string, g *linkv1.Group) *Rows {
	acc := b.accounts[account]
	if acc == nil {
		return nil
	}
	c := acc.comparisons.find(rowGroupKeyOf(g))
	if c == nil {
		return nil
	}
	return c.lastComparedDigest
}

// RequestComparison asks the agent to compare a row group of an attached account, even if the group was never compared
// before.
func (b *Bridge) RequestComparison(now time.Time, account string, g *linkv1.Group) {
	b.advanceClock(now)
	if acc := b.accounts[account]; acc != nil && acc.phase == phaseAttached {
		b.requestFreshComparison(acc, rowGroupKeyOf(g))
	}
}

func (b *Bridge) finishRequestedComparison(acc *bridgeAccount, c *groupComparison, g *linkv1.Group, result string) {
	if c.comparisonRequested {
		c.comparisonRequested = false
		b.emit(Note{What: NoteChecked, Account: acc.name, Epoch: acc.epoch, Group: g, Reason: result})
	}
}

// recordMismatch counts a digest mismatch and reports whether the bridge should give up on resyncing.
func (c *groupComparison) recordMismatch(result [4]uint64) bool {
	r := c.ensureResync()
	if c.resyncedSinceDigest {
		r.totalFailureCount++
		if r.identicalFailureCount > 0 && r.lastMismatchedDigests == result {
			r.identicalFailureCount++
		} else {
			r.identicalFailureCount = 1
		}
		r.lastMismatchedDigests = result
	}
	c.resyncedSinceDigest = false
	return r.identicalFailureCount >= maxIdenticalResyncs || r.totalFailureCount >= maxResyncs
}

func (b *Bridge) releaseResyncSlot(c *groupComparison) {
	if c != nil && c.hasResyncSlot {
		c.hasResyncSlot = false
		b.activeResyncs--
	}
}

// grantResyncSlots starts queued resyncs until the limit on concurrent resyncs is reached. It starts each one by
// sending the delayed response to its digest.
func (b *Bridge) grantResyncSlots() {
	for b.activeResyncs < b.cfg.Resyncs {
		p, ok := b.resyncSlotQueue.pop()
		if !ok {
			return
		}
		if b.accounts[p.acc.name] != p.acc || p.acc.epoch != p.epoch {
			continue
		}
		c := p.acc.comparisons.find(p.key)
		if c == nil || !c.awaitingResyncSlot {
			// The account was detached, or the group came into sync in the meantime.
			continue
		}
		c.awaitingResyncSlot = false
		c.hasResyncSlot = true
		c.resync.lastActivityAt = b.now
		b.activeResyncs++
		b.sendInventory(&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Verdict{Verdict: &linkv1.Verdict{
			Account: p.acc.name, Epoch: p.epoch, Seq: c.resync.digestSeq, Group: p.key.toProto()}}})
	}
}

// expireResyncSlots releases the resync slots of row groups whose snapshot does not arrive in time, for example because
// the agent's watch failed.
func (b *Bridge) expireResyncSlots(acc *bridgeAccount) {
	for i := range acc.comparisons {
		c := &acc.comparisons[i].state
		if c.hasResyncSlot && b.now.Sub(c.resync.lastActivityAt) >= b.cfg.ResyncWait {
			b.releaseResyncSlot(c)
		}
	}
}
