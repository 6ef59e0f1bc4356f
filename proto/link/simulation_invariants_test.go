package link

import (
	"strings"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file checks the invariants that must hold after each step of the simulation.

// checkWrite checks that no write commits at a stale epoch.
func (s *simulation) checkWrite(w Write, r WriteResult) {
	if r.Err != nil || r.Fenced {
		return
	}
	if t := s.db.ensureTables(w.Account); t.epoch != w.Epoch || t.holder != w.Instance {
		s.fail("a write of %s at epoch %d was committed while the fence was at %d", w.Account, w.Epoch, t.epoch)
	}
	s.committed[stepKey{epochKey{w.Account, w.Instance, w.Epoch}, w.Seq}] = true
}

func (s *simulation) recordInventoryFrame(n *agentNode, f *linkv1.InventoryUp) {
	if *simulationStory {
		s.log("%s sends %s epoch %d: %s", n.name, f.GetAccount(), f.GetEpoch(), inventoryUpText(f))
	}
	switch {
	case f.GetBatch() != nil:
		k := epochKey{f.GetAccount(), n.instance(), f.GetEpoch()}
		s.batches[k] = append(s.batches[k], f.GetSeq())
	case f.GetPage() != nil:
		if f.GetPage().GetEnd() {
			s.lastPages[stepKey{epochKey{f.GetAccount(), n.instance(), f.GetEpoch()},
				f.GetSeq()}] = rowGroupKeyOf(f.GetPage().GetGroup())
		} else if s.mutant == sweepsPartialSnapshot {
			f.GetPage().End = true
		}
	}
}

// checkAck checks that every acknowledged batch was committed.
func (s *simulation) checkAck(n *agentNode, ack *linkv1.Ack) {
	acc := n.core.attachedAccount(ack.GetAccount(), ack.GetEpoch())
	if acc == nil {
		return
	}
	k := epochKey{ack.GetAccount(), n.instance(), ack.GetEpoch()}
	unacked := s.batches[k][:0]
	for _, seq := range s.batches[k] {
		if seq > ack.GetSeq() {
			unacked = append(unacked, seq)
		} else if !s.committed[stepKey{k, seq}] {
			s.fail("step %d of %s at epoch %d was acknowledged and not committed", seq, k.account, k.epoch)
		}
	}
	s.batches[k] = unacked
}

// checkSweep checks that a sweep follows a complete snapshot and deletes nothing that the agent still has.
func (s *simulation) checkSweep(w Sweep, r SweepResult) {
	if r.Err != nil || r.Fenced {
		return
	}
	t := s.db.ensureTables(w.Account)
	if t.epoch != w.Epoch || t.holder != w.Instance {
		s.fail("a sweep of %s at epoch %d was committed while the fence was at %d", w.Account, w.Epoch, t.epoch)
		return
	}
	key := rowGroupKeyOf(w.Group)
	if s.lastPages[stepKey{epochKey{w.Account, w.Instance, w.Epoch}, w.Seq}] != key {
		s.fail("group %v of %s was swept by step %d, which did not end a complete snapshot", key, w.Account, w.Seq)
	}
	for _, n := range s.agents {
		acc := n.core.accounts[w.Account]
		if n.instance() != t.holder || acc == nil || acc.epoch != w.Epoch || !acc.canResumeAttach {
			// Skip agents that did not send the snapshot, or that will compare everything on their next attach.
			continue
		}
		for _, k := range w.Keys {
			if g := acc.groups[key]; key == podGroup && s.clusters[w.Account].isUnchangedSince(strings.TrimPrefix(k,
				"ns/"),
				n.eventsAtAttach[w.Account]) && g.rejectedItems[k].hash == 0 {
				s.fail("%s of %s was swept, and its object has been there since before the attach", k, w.Account)
			}
			if _, has := n.records[w.Account].groups[key][k]; has && !s.isInFlightOrRejected(n, acc, key, k) {
				s.fail("%s of group %v of %s was swept, and its agent has it", k, key, w.Account)
			}
		}
	}
}

func (s *simulation) isInFlightOrRejected(n *agentNode, acc *agentAccount, key rowGroupKey, k string) bool {
	g, found := acc.groups[key], false
	acc.outbox.forEachItem(g, func(it *outboxItem) {
		entry := rowEntryKey(it.key.from)
		if l := linkOf(it.change); l != nil {
			entry = modelLinkID(acc.name, l)
		}
		found = found || entry == k
	})
	_, rejected := g.rejectedItems[k]
	return found || rejected
}

// checkFinished checks that an operation was applied at most once and that its reported outcome is accurate.
func (s *simulation) checkFinished(b *bridgeNode, f Finished) {
	mutation := strings.HasPrefix(f.ID, "m")
	delete(s.openOperations, f.ID)
	switch f.Outcome.GetState() {
	case linkv1.Outcome_STATE_NOT_STARTED:
		if s.effects[f.ID] > 0 {
			s.fail("operation %s took effect and its caller was told that it did not begin", f.ID)
		}
		s.reportedNotStarted[f.ID] = true
	case linkv1.Outcome_STATE_DONE:
		if mutation && s.effects[f.ID] != 1 {
			s.fail("operation %s is done and took effect %d times", f.ID, s.effects[f.ID])
		}
		if got := b.outputs[f.ID]; got != "part1 part2 part3 " {
			s.fail("operation %s is done and its output was %q", f.ID, got)
		}
	}
	delete(b.outputs, f.ID)
	delete(b.results, f.ID)
}

func (s *simulation) checkEffect(id string) {
	if s.effects[id] > 1 {
		s.fail("operation %s took effect %d times", id, s.effects[id])
	}
	if s.effects[id] > 0 && s.reportedNotStarted[id] {
		s.fail("operation %s took effect after its caller was told that it did not begin", id)
	}
}

// checkLimits checks that every queue is within its limit.
func (s *simulation) checkLimits() {
	const frame = 2_000 // larger than any frame in the simulation
	for _, n := range s.agents {
		sum := 0
		for _, acc := range n.core.accountList {
			sum += acc.outbox.totalBytes
			if acc.outbox.totalBytes > n.core.cfg.OutboxBytes+frame || acc.outbox.totalBytes < 0 ||
				acc.outbox.unsentChangeCount < 0 || acc.requestedItemCount < 0 {
				s.fail("%s: the outbox of %s has %d bytes, %d pending, %d wanted", n.name, acc.name, acc.outbox.totalBytes,
					acc.outbox.unsentChangeCount, acc.requestedItemCount)
			}
		}
		if maxBytes := n.core.cfg.TotalBytes + len(n.core.accountList)*(n.core.cfg.ShareBytes+frame); sum > maxBytes {
			s.fail("%s: its outboxes have %d bytes, %d at most", n.name, sum, maxBytes)
		}
		if sum != n.core.outboxBytes {
			s.fail("%s: its outboxes have %d bytes and it counts %d", n.name, sum, n.core.outboxBytes)
		}
		if err := checkLedgerBounds(&n.core.operations, len(n.core.accounts)); err != nil {
			s.fail("%s: %v", n.name, err)
		}
	}
	for _, b := range s.bridges {
		for _, c := range b.sessions {
			core := c.core
			if core.creditUsed < 0 || core.creditToReturn < 0 || core.creditToReturn > core.creditUsed ||
				core.creditUsed > core.cfg.Window+frame ||
				core.activeResyncs < 0 || core.activeResyncs > core.cfg.Resyncs {
				s.fail("%s: %d bytes held, %d owed, %d resyncs", c.id, core.creditUsed, core.creditToReturn,
					core.activeResyncs)
			}
		}
	}
}
