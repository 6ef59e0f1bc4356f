package link

import (
	"fmt"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// ReceivedInventory handles a frame from the inventory stream.
func (b *Bridge) ReceivedInventory(now time.Time, frame *linkv1.InventoryUp) {
	b.advanceClock(now)
	if b.ended || b.agent == nil {
		return
	}
	b.liveness.recordFrame(b.now)
	bytes := proto.Size(frame)
	acc := b.accounts[frame.GetAccount()]
	current := acc.isAttachedAt(frame.GetEpoch())
	if current && frame.GetSeq() < acc.nextSeq {
		// Ignore a duplicate frame. The agent sent it only once, so it does not count against the flow control window.
		return
	}
	if b.creditUsed >= b.cfg.Window {
		b.closeWithProtocolError(fmt.Sprintf("the agent sent more inventory than its flow control window of %d bytes allows", b.cfg.Window))
		return
	}
	b.creditUsed += bytes
	switch {
	case !current:
		// The agent sent this frame before it learned that the epoch had ended.
		b.creditToReturn += bytes
		b.emit(Note{What: NoteDiscarded, Account: frame.GetAccount(), Epoch: frame.GetEpoch()})
	case frame.GetSeq() > acc.nextSeq:
		b.closeWithProtocolError(fmt.Sprintf("the agent sent step %d of account %q, but step %d was expected", frame.GetSeq(), acc.name,
			acc.nextSeq))
	case frame.GetStep() == nil:
		b.closeWithProtocolError(fmt.Sprintf("step %d of account %q has a type that this bridge does not support", frame.GetSeq(),
			acc.name))
	default:
		acc.nextSeq++
		acc.queuedSteps.push(inventoryStep{frame: frame, bytes: bytes})
		b.processSteps(acc)
	}
	b.grantCredit()
}

// processSteps processes an account's queued inventory frames in order. Several batches of changes may be written
// concurrently. A digest or a snapshot page waits until all earlier writes have committed.
func (b *Bridge) processSteps(acc *bridgeAccount) {
	for !b.ended && acc.blockingStep.frame == nil && acc.queuedSteps.len() > 0 &&
		b.inventoryFrames.len() < b.cfg.Backlog {
		next := acc.queuedSteps.items[acc.queuedSteps.head]
		batch := next.frame.GetBatch()
		if batch == nil && len(acc.pendingWrites) > 0 || len(acc.pendingWrites) >= b.cfg.Pipeline {
			return
		}
		acc.queuedSteps.pop()
		seq := next.frame.GetSeq()
		switch s := next.frame.GetStep().(type) {
		case *linkv1.InventoryUp_Batch:
			b.startWrite(acc, next)
		case *linkv1.InventoryUp_Digest:
			key := rowGroupKeyOf(s.Digest.GetGroup())
			if !acc.ensureComparison(key) {
				b.closeWithProtocolError(fmt.Sprintf("the agent is comparing more than %d cache groups of account %q, or a group without a type",
					maxRowGroupsPerAccount, acc.name))
				return
			}
			acc.blockingStep = next
			c := acc.comparisons.find(key)
			c.wasVerified = c.needsVerification
			c.needsVerification = false
			b.emit(ReadDigest{
				Account: acc.name,
				Epoch:   acc.epoch,
				Seq:     seq,
				Group:   s.Digest.GetGroup(),
				First:   !c.inSync,
				Verify:  c.wasVerified,
			})
		case *linkv1.InventoryUp_Page:
			b.handlePage(acc, next, s.Page)
		}
	}
}

// maxBatchChanges limits the changes in one batch. The limit is far above normal use. An agent exceeds
// AgentConfig.BatchChanges only to keep the changes of one object together.
const maxBatchChanges = limits.ChangesPerUpdate

// startWrite validates a batch and emits a Write for it.
func (b *Bridge) startWrite(acc *bridgeAccount, s inventoryStep) {
	changes := s.frame.GetBatch().GetChanges()
	if len(changes) > maxBatchChanges {
		b.closeWithProtocolError(fmt.Sprintf("step %d of account %q contains %d changes (limit %d)", s.frame.GetSeq(), acc.name,
			len(changes), maxBatchChanges))
		return
	}
	for _, c := range changes {
		key, ok := itemKeyOf(c)
		if !ok {
			b.closeWithProtocolError(fmt.Sprintf(
				"step %d of account %q contains a change that has no type or that this bridge does not support",
				s.frame.GetSeq(), acc.name))
			return
		}
		if acc.snapshot != nil && acc.snapshot.key == key.group() {
			acc.snapshot.markChanged(b.entryKey(acc, key, c))
		}
		if state := acc.comparisons.find(key.group()); state != nil {
			state.lastComparedDigest = nil
			state.storedCount = max(state.storedCount, 1)
		}
	}
	acc.lastWriteAt = b.now
	seq := s.frame.GetSeq()
	acc.pendingWrites = append(acc.pendingWrites, pendingWrite{seq: seq})
	b.pendingWriteBytes[writeKey{acc.name, acc.epoch, seq}] = s.bytes
	b.emit(Write{
		Account:  acc.name,
		Instance: b.agent.GetInstance(),
		Epoch:    acc.epoch,
		Seq:      seq,
		Changes:  changes,
		Bytes:    s.bytes,
	})
}

func (b *Bridge) entryKey(acc *bridgeAccount, key itemKey, c *linkv1.Change) string {
	if l := linkOf(c); l != nil {
		return b.cfg.LinkID(acc.name, l)
	}
	return rowEntryKey(key.from)
}

// WriteResult is the result of a Write action.
type WriteResult struct {
	Account  string
	Epoch    uint64
	Seq      uint64
	Rejected []*linkv1.Rejected
	// Fenced is true if nothing was written because the account's fence changed.
	Fenced bool
	// Err is set if nothing was written and the host program will not retry.
	Err error
}

// WriteDone completes a Write action. Call it after the transaction has committed or failed.
func (b *Bridge) WriteDone(now time.Time, r WriteResult) {
	b.advanceClock(now)
	key := writeKey{r.Account, r.Epoch, r.Seq}
	bytes, known := b.pendingWriteBytes[key]
	if b.ended || !known {
		return
	}
	delete(b.pendingWriteBytes, key)
	b.creditToReturn += bytes
	if acc := b.accounts[r.Account]; acc.isAttachedAt(r.Epoch) {
		b.finishWrite(acc, r)
	}
	b.grantCredit()
}

// finishWrite records the result of a write. It acknowledges the write's frame only after all earlier writes have
// committed too, because results may arrive in any order.
func (b *Bridge) finishWrite(acc *bridgeAccount, r WriteResult) {
	if r.Fenced || r.Err != nil {
		// Later writes may already have committed. The only safe recovery is to reattach, so that the agent resends all
		// unacknowledged changes in order.
		b.detachAndRetry(acc, detachReason("write", r.Fenced, r.Err))
		return
	}
	for _, rej := range r.Rejected {
		if c := acc.comparisons.find(rowGroupKeyOf(rej.GetGroup())); c != nil {
			c.hasRejections = true
		}
		frame := &linkv1.Rejected{
			Account: acc.name,
			Epoch:   acc.epoch,
			Group:   rej.GetGroup(),
			Key:     rej.GetKey(),
			Reason:  rej.GetReason(),
		}
		b.sendInventory(&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Rejected{Rejected: frame}})
		b.emit(Note{
			What:    NoteRejected,
			Account: acc.name,
			Epoch:   acc.epoch,
			Group:   rej.GetGroup(),
			Key:     rej.GetKey(),
			Reason:  rej.GetReason(),
		})
	}
	for i := range acc.pendingWrites {
		if acc.pendingWrites[i].seq == r.Seq {
			acc.pendingWrites[i].done = true
		}
	}
	n := 0
	for n < len(acc.pendingWrites) && acc.pendingWrites[n].done {
		n++
	}
	if n > 0 {
		acc.attachRetryTimer.reset()
		b.acknowledge(acc, acc.pendingWrites[n-1].seq)
		acc.pendingWrites = append(acc.pendingWrites[:0], acc.pendingWrites[n:]...)
	}
	b.processSteps(acc)
}

func detachReason(action string, fenced bool, err error) string {
	if fenced {
		return action + " rejected: the account was removed, paused or attached elsewhere, or its epoch is no longer current"
	}
	return fmt.Sprintf("%s failed: %v", action, err)
}

// acknowledge acknowledges all inventory frames up to seq. If the last queued response is an Ack for the same account
// and epoch, acknowledge updates that Ack instead of queuing another.
func (b *Bridge) acknowledge(acc *bridgeAccount, seq uint64) {
	acc.ackedSeq = seq
	if last := b.inventoryFrames.last(); last != nil {
		if ack := (*last).GetAck(); ack != nil && ack.GetAccount() == acc.name && ack.GetEpoch() == acc.epoch {
			ack.Seq = seq
			return
		}
		// The queued response to a digest already acknowledges this sequence number.
		if v := (*last).GetVerdict(); v != nil && v.GetAccount() == acc.name && v.GetEpoch() == acc.epoch &&
			v.GetSeq() == seq {
			return
		}
	}
	b.sendInventory(&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Ack{Ack: &linkv1.Ack{
		Account: acc.name,
		Epoch:   acc.epoch,
		Seq:     seq,
	}}})
}

func (b *Bridge) sendInventory(frame *linkv1.InventoryDown) { b.inventoryFrames.push(frame) }

// finishBlockingStep acknowledges the inventory frame that was waiting for a database result.
func (b *Bridge) finishBlockingStep(acc *bridgeAccount) {
	s := acc.blockingStep
	acc.blockingStep = inventoryStep{}
	b.creditToReturn += s.bytes
	b.acknowledge(acc, s.frame.GetSeq())
}

// resumeSteps continues processing an account's queued inventory frames after a database result has arrived.
func (b *Bridge) resumeSteps(acc *bridgeAccount) {
	b.processSteps(acc)
	b.grantCredit()
}

// grantCredit returns flow control credit to the agent. It waits until a quarter of the window can be returned, or
// until all received frames have been processed. It never returns very small amounts, which would add a Credit frame
// after every digest.
func (b *Bridge) grantCredit() {
	share := min(b.cfg.Share(), b.cfg.Window)
	credit := min(b.creditToReturn, share-(b.cfg.Window-b.creditUsed)) // subtract the credit that the agent still has
	if b.ended || credit <= share/64 || credit < share/4 && b.creditToReturn < b.creditUsed {
		return
	}
	b.creditUsed -= credit
	b.creditToReturn -= credit
	// Merge with a queued Credit frame, so that the queue does not grow while the agent is not reading.
	if last := b.inventoryFrames.last(); last != nil && (*last).GetCredit() != nil {
		(*last).GetCredit().Bytes += uint64(credit)
		return
	}
	b.sendInventory(&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Credit{Credit: &linkv1.Credit{Bytes: uint64(
		credit)}}})
}

// NextInventory returns the next frame for the inventory stream, or nil if there is none.
func (b *Bridge) NextInventory() *linkv1.InventoryDown {
	if b.ended {
		return nil
	}
	full := b.inventoryFrames.len() >= b.cfg.Backlog
	frame, _ := b.inventoryFrames.pop()
	if full && b.inventoryFrames.len() < b.cfg.Backlog {
		for _, acc := range b.accountList {
			b.processSteps(acc)
		}
	}
	return frame
}

// accountBlockedOn returns the account if it is waiting for the database result for inventory frame seq at the given
// epoch. Otherwise it returns nil.
func (b *Bridge) accountBlockedOn(account string, epoch, seq uint64) *bridgeAccount {
	acc := b.accounts[account]
	if !acc.isAttachedAt(epoch) || acc.blockingStep.frame.GetSeq() != seq || acc.blockingStep.frame == nil {
		return nil
	}
	return acc
}

// DigestResult is the result of a ReadDigest action.
type DigestResult struct {
	Account    string
	Epoch      uint64
	Seq        uint64
	Count, Xor uint64
	Err        error
}

// DigestDone completes a ReadDigest action.
func (b *Bridge) DigestDone(now time.Time, r DigestResult) {
	b.advanceClock(now)
	acc := b.accountBlockedOn(r.Account, r.Epoch, r.Seq)
	if acc == nil || acc.blockingStep.frame.GetDigest() == nil {
		return
	}
	if r.Err != nil {
		b.detachAndRetry(acc, detachReason("reading a digest", false, r.Err))
		return
	}
	b.compareDigest(acc, acc.blockingStep.frame.GetDigest(), r)
	b.finishBlockingStep(acc)
	b.resumeSteps(acc)
}

// EntriesResult is the result of a ReadEntries action.
type EntriesResult struct {
	Account string
	Epoch   uint64
	Seq     uint64
	Entries []*linkv1.Entry
	Err     error
}

// EntriesDone completes a ReadEntries action.
func (b *Bridge) EntriesDone(now time.Time, r EntriesResult) {
	b.advanceClock(now)
	acc := b.accountBlockedOn(r.Account, r.Epoch, r.Seq)
	if acc == nil || acc.snapshot == nil || acc.snapshot.storedRowsLoaded {
		return
	}
	if r.Err != nil {
		b.detachAndRetry(acc, detachReason("reading a cache group", false, r.Err))
		return
	}
	acc.snapshot.load(r.Entries)
	b.comparePage(acc, acc.blockingStep.frame.GetPage())
	b.resumeSteps(acc)
}

// SweepResult is the result of a Sweep action.
type SweepResult struct {
	Account string
	Epoch   uint64
	Seq     uint64
	Deleted int
	Fenced  bool
	Err     error
}

// SweepDone completes a Sweep action.
func (b *Bridge) SweepDone(now time.Time, r SweepResult) {
	b.advanceClock(now)
	acc := b.accountBlockedOn(r.Account, r.Epoch, r.Seq)
	if acc == nil || acc.snapshot == nil || !acc.snapshot.deletingStaleRows {
		return
	}
	if r.Fenced || r.Err != nil {
		b.detachAndRetry(acc, detachReason("sweep", r.Fenced, r.Err))
		return
	}
	b.emit(Note{
		What:    NoteSwept,
		Account: acc.name,
		Epoch:   acc.epoch,
		Group:   acc.snapshot.group,
		Key:     strconv.Itoa(r.Deleted),
	})
	b.endSnapshot(acc)
	b.resumeSteps(acc)
}
