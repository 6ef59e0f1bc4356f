package link

import (
	"fmt"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// ReceivedInventory takes a frame of the inventory stream.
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
		// Twice the same frame; the agent paid for one.
		return
	}
	if b.creditUsed >= b.cfg.Window {
		b.protocolError(fmt.Sprintf("the agent sent more inventory than its flow control window of %d bytes allows", b.cfg.Window))
		return
	}
	b.creditUsed += bytes
	switch {
	case !current:
		// A former epoch's, sent before the agent knew better.
		b.creditOwed += bytes
		b.emit(Note{What: NoteDiscarded, Account: frame.GetAccount(), Epoch: frame.GetEpoch()})
	case frame.GetSeq() > acc.nextSeq:
		b.protocolError(fmt.Sprintf("the agent sent step %d of account %q, but step %d was expected", frame.GetSeq(), acc.name,
			acc.nextSeq))
	case frame.GetStep() == nil:
		b.protocolError(fmt.Sprintf("step %d of account %q has a type that this bridge does not support", frame.GetSeq(),
			acc.name))
	default:
		acc.nextSeq++
		acc.steps.push(inventoryStep{frame: frame, bytes: bytes})
		b.processSteps(acc)
	}
	b.grantCredit()
}

// handle takes steps as far as their turn has come: writes follow each other, everything else waits for their commit.
func (b *Bridge) processSteps(acc *bridgeAccount) {
	for !b.ended && acc.blockingStep.frame == nil && acc.steps.len() > 0 && b.inventoryFrames.len() < b.cfg.Backlog {
		next := acc.steps.items[acc.steps.head]
		batch := next.frame.GetBatch()
		if batch == nil && len(acc.writes) > 0 || len(acc.writes) >= b.cfg.Pipeline {
			return
		}
		acc.steps.pop()
		seq := next.frame.GetSeq()
		switch s := next.frame.GetStep().(type) {
		case *linkv1.InventoryUp_Batch:
			b.startWrite(acc, next)
		case *linkv1.InventoryUp_Digest:
			key := groupOf(s.Digest.GetGroup())
			if !acc.ensureComparison(key) {
				b.protocolError(fmt.Sprintf("the agent is comparing more than %d cache groups of account %q, or a group without a type",
					maxGroups, acc.name))
				return
			}
			acc.blockingStep = next
			b.emit(ReadDigest{
				Account: acc.name,
				Epoch:   acc.epoch,
				Seq:     seq,
				Group:   s.Digest.GetGroup(),
				First:   !acc.groups[key].inSync,
			})
		case *linkv1.InventoryUp_Page:
			b.handlePage(acc, next, s.Page)
		}
	}
}

// maximumChanges is far above what agents send at once: one object's changes stay together, and else BatchChanges
// bounds them.
const maxBatchChanges = limits.ChangesAtOnce

// write asks for the commit of a batch.
func (b *Bridge) startWrite(acc *bridgeAccount, s inventoryStep) {
	changes := s.frame.GetBatch().GetChanges()
	if len(changes) > maxBatchChanges {
		b.protocolError(fmt.Sprintf("step %d of account %q contains %d changes (limit %d)", s.frame.GetSeq(), acc.name,
			len(changes), maxBatchChanges))
		return
	}
	for _, c := range changes {
		key, ok := itemOf(c)
		if !ok {
			b.protocolError(fmt.Sprintf(
				"step %d of account %q contains a change that has no type or that this bridge does not support",
				s.frame.GetSeq(), acc.name))
			return
		}
		if acc.snapshot != nil && acc.snapshot.key == key.group() {
			acc.snapshot.markChanged(b.entryKey(acc, key, c))
		}
		if state := acc.groups[key.group()]; state != nil {
			state.settledDigest = nil
		}
	}
	seq := s.frame.GetSeq()
	acc.writes = append(acc.writes, pendingWrite{seq: seq})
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
	return rowKey(key.from)
}

// WriteResult answers a Write.
type WriteResult struct {
	Account  string
	Epoch    uint64
	Seq      uint64
	Rejected []*linkv1.Rejected
	// Fenced: the account's epoch is another one; nothing was written.
	Fenced bool
	// Err: nothing was written and nobody will try again.
	Err error
}

// WriteDone answers a Write after its commit.
func (b *Bridge) WriteDone(now time.Time, r WriteResult) {
	b.advanceClock(now)
	key := writeKey{r.Account, r.Epoch, r.Seq}
	bytes, known := b.pendingWriteBytes[key]
	if b.ended || !known {
		return
	}
	delete(b.pendingWriteBytes, key)
	b.creditOwed += bytes
	if acc := b.accounts[r.Account]; acc.isAttachedAt(r.Epoch) {
		b.finishWrite(acc, r)
	}
	b.grantCredit()
}

// written acknowledges a step once all before it are committed, too. Writes of an account may end in any order.
func (b *Bridge) finishWrite(acc *bridgeAccount, r WriteResult) {
	if r.Fenced || r.Err != nil {
		// Later writes may have been made: only all of them again, in order, are right.
		b.detachAndRetry(acc, detachReason("write", r.Fenced, r.Err))
		return
	}
	for _, rej := range r.Rejected {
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
	for i := range acc.writes {
		if acc.writes[i].seq == r.Seq {
			acc.writes[i].done = true
		}
	}
	n := 0
	for n < len(acc.writes) && acc.writes[n].done {
		n++
	}
	if n > 0 {
		acc.attachRetry.reset()
		b.acknowledge(acc, acc.writes[n-1].seq)
		acc.writes = append(acc.writes[:0], acc.writes[n:]...)
	}
	b.processSteps(acc)
}

func detachReason(action string, fenced bool, err error) string {
	if fenced {
		return action + " rejected: the account was paused or attached elsewhere, or the database was restored to an earlier state"
	}
	return fmt.Sprintf("%s failed: %v", action, err)
}

// handled acknowledges everything up to seq. An acknowledgement that is the newest frame in line grows instead of
// getting a successor.
func (b *Bridge) acknowledge(acc *bridgeAccount, seq uint64) {
	acc.ackedSeq = seq
	if last := b.inventoryFrames.last(); last != nil {
		if ack := (*last).GetAck(); ack != nil && ack.GetAccount() == acc.name && ack.GetEpoch() == acc.epoch {
			ack.Seq = seq
			return
		}
		// A verdict that is on its way says so itself.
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

// settle ends the step whose answer has come.
func (b *Bridge) finishBlockingStep(acc *bridgeAccount) {
	s := acc.blockingStep
	acc.blockingStep = inventoryStep{}
	b.creditOwed += s.bytes
	b.acknowledge(acc, s.frame.GetSeq())
}

// proceed goes on after an answer.
func (b *Bridge) resumeSteps(acc *bridgeAccount) {
	b.processSteps(acc)
	b.grantCredit()
}

// grant gives credit back, in quarters of the window, or all of it when nothing is left to handle, unless that is
// little: digests alone would each be followed by a frame of credit that nobody waits for.
func (b *Bridge) grantCredit() {
	share := min(b.cfg.Share(), b.cfg.Window)
	credit := min(b.creditOwed, share-(b.cfg.Window-b.creditUsed)) // the agent has the rest of its window still
	if b.ended || credit <= share/64 || credit < share/4 && b.creditOwed < b.creditUsed {
		return
	}
	b.creditUsed -= credit
	b.creditOwed -= credit
	// An agent that does not read gets one credit that grows, not a line of them.
	if last := b.inventoryFrames.last(); last != nil && (*last).GetCredit() != nil {
		(*last).GetCredit().Bytes += uint64(credit)
		return
	}
	b.sendInventory(&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Credit{Credit: &linkv1.Credit{Bytes: uint64(
		credit)}}})
}

// NextInventory returns the next frame for the inventory stream, nil when there is none.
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

// asks finds the account whose answer this is.
func (b *Bridge) accountBlockedOn(account string, epoch, seq uint64) *bridgeAccount {
	acc := b.accounts[account]
	if !acc.isAttachedAt(epoch) || acc.blockingStep.frame.GetSeq() != seq || acc.blockingStep.frame == nil {
		return nil
	}
	return acc
}

// DigestResult answers a ReadDigest.
type DigestResult struct {
	Account    string
	Epoch      uint64
	Seq        uint64
	Count, Xor uint64
	Err        error
}

// DigestDone answers a ReadDigest.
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

// EntriesResult answers a ReadEntries.
type EntriesResult struct {
	Account string
	Epoch   uint64
	Seq     uint64
	Entries []*linkv1.Entry
	Err     error
}

// EntriesDone answers a ReadEntries.
func (b *Bridge) EntriesDone(now time.Time, r EntriesResult) {
	b.advanceClock(now)
	acc := b.accountBlockedOn(r.Account, r.Epoch, r.Seq)
	if acc == nil || acc.snapshot == nil || acc.snapshot.loaded {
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

// SweepResult answers a Sweep.
type SweepResult struct {
	Account string
	Epoch   uint64
	Seq     uint64
	Deleted int
	Fenced  bool
	Err     error
}

// SweepDone answers a Sweep.
func (b *Bridge) SweepDone(now time.Time, r SweepResult) {
	b.advanceClock(now)
	acc := b.accountBlockedOn(r.Account, r.Epoch, r.Seq)
	if acc == nil || acc.snapshot == nil || !acc.snapshot.sweeping {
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
