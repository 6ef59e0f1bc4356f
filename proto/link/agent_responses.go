package link

import (
	"fmt"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// ReceivedInventory handles a frame from the inventory stream.
func (a *Agent) ReceivedInventory(now time.Time, frame *linkv1.InventoryDown) {
	a.advanceClock(now)
	s := a.session
	if !s.isOpen() {
		return
	}
	s.liveness.recordFrame(a.now)
	switch f := frame.GetFrame().(type) {
	case *linkv1.InventoryDown_Credit:
		window := clampInt(s.welcome.GetInventoryCredit())
		s.inventoryCredit = min(s.inventoryCredit+clampInt(f.Credit.GetBytes()), window)
	case *linkv1.InventoryDown_Ack:
		if acc := a.attachedAccount(f.Ack.GetAccount(), f.Ack.GetEpoch()); acc != nil {
			acc.acknowledge(a, f.Ack.GetSeq())
		}
	case *linkv1.InventoryDown_Verdict:
		if acc := a.attachedAccount(f.Verdict.GetAccount(), f.Verdict.GetEpoch()); acc != nil {
			// The response to a digest also acknowledges the frame that carried the digest.
			acc.acknowledge(a, f.Verdict.GetSeq())
			acc.handleDigestResult(a, f.Verdict)
		}
	case *linkv1.InventoryDown_Want:
		if acc := a.attachedAccount(f.Want.GetAccount(), f.Want.GetEpoch()); acc != nil {
			acc.handleItemRequest(a, f.Want)
		}
	case *linkv1.InventoryDown_Audit:
		if acc := a.attachedAccount(f.Audit.GetAccount(), f.Audit.GetEpoch()); acc != nil {
			acc.handleAudit(a, f.Audit)
		}
	case *linkv1.InventoryDown_Rejected:
		if acc := a.attachedAccount(f.Rejected.GetAccount(), f.Rejected.GetEpoch()); acc != nil {
			acc.handleRejected(a, f.Rejected)
		}
	}
}

// attachedAccount returns the account if it is attached at epoch, and nil otherwise. Responses from an earlier attach
// must be ignored.
func (a *Agent) attachedAccount(account string, epoch uint64) *agentAccount {
	acc := a.accounts[account]
	if acc == nil || acc.phase != phaseAttached || acc.epoch != epoch {
		return nil
	}
	return acc
}

// acknowledge removes committed changes from the outbox. That frees space, so the host program may resume reading its
// watch.
func (acc *agentAccount) acknowledge(a *Agent, seq uint64) {
	if seq > acc.lastSentSeq {
		a.closeWithProtocolError(fmt.Sprintf("the bridge acknowledged step %d of account %q, but only %d were sent", seq, acc.name,
			acc.lastSentSeq))
		return
	}
	before := acc.outbox.totalBytes
	var latencies []time.Duration
	acc.outbox.ack(seq, func(readAt time.Time) { latencies = append(latencies, max(a.now.Sub(readAt), 0)) })
	if acc.outbox.totalBytes < before {
		acc.commitCount++
	}
	if len(latencies) > 0 {
		a.emit(Committed{Account: acc.name, Waits: latencies})
	}
	a.outboxBytes += acc.outbox.totalBytes - before
	for _, g := range acc.groupList {
		if g.stage == stageLastPageSent && g.lastPageSeq <= seq {
			// The bridge has requested every item that it needs. Compare the row group again once those items have been
			// sent.
			g.markDigestPending()
		}
	}
	a.processRequestedItems(acc)
	a.scheduleSend(acc)
	a.closeIfDrained()
}

// groupAwaitingDigestResult returns the row group whose digest was sent with sequence number seq, if the bridge has not
// responded yet. Otherwise it returns nil.
func (acc *agentAccount) groupAwaitingDigestResult(seq uint64) *groupSyncState {
	for _, g := range acc.groupList {
		if g.stage == stageDigestSent && g.digestSeq == seq {
			return g
		}
	}
	return nil
}

// handleDigestResult processes the bridge's response to a digest.
func (acc *agentAccount) handleDigestResult(a *Agent, v *linkv1.Verdict) {
	g := acc.groupAwaitingDigestResult(v.GetSeq())
	if g == nil {
		return
	}
	note := Note{Account: acc.name, Epoch: acc.epoch, Group: g.protoGroup}
	switch {
	case v.GetEqual():
		acc.matchCount++
		a.session.auditInterval = fromMilliseconds(uint64(v.GetAuditIntervalMs()))
		g.markInSync(a)
		g.caughtUp = true // Equal digests prove that the database has no rows that are newer than the agent's index.
		a.scheduleSend(acc)
		if g.confirmedInSync {
			return
		}
		note.What, g.confirmedInSync = NoteAgreed, true
	case v.GetGiveUp():
		note.What, g.confirmedInSync = NoteGaveUp, false
		g.markInBackoff(a)
	default:
		note.What, g.confirmedInSync = NoteDiffers, false
		g.markOutOfSync(acc)
		acc.requestCatchUp(a, g)
	}
	a.emit(note)
	acc.reportCompletion(a)
	a.scheduleSend(acc)
}

// handleStoredGroups records which row groups have rows in the database.
func (acc *agentAccount) handleStoredGroups(a *Agent, s *linkv1.Survey) {
	for _, surveyed := range s.GetGroups() {
		if key := rowGroupKeyOf(surveyed); acc.groups[key] != nil || key.typ != "" &&
			len(acc.groupList) < maxRowGroupsPerAccount {
			g := acc.ensureGroup(key)
			g.mayHaveStoredRows = true
			g.requestRecheck(a) // Clouddriver's polling is not fenced, and may still be writing.
		}
	}
	acc.storedGroupsKnown = true
	acc.scheduleCompleteGroups(a)
	acc.emitPendingPolicy(a)
}

// handleItemRequest queues the items that the bridge requests. A request without keys asks for a comparison of the row
// group.
func (acc *agentAccount) handleItemRequest(a *Agent, w *linkv1.Want) {
	key := rowGroupKeyOf(w.GetGroup())
	if acc.groups[key] == nil && (key.typ == "" || len(acc.groupList) >= maxRowGroupsPerAccount) {
		return
	}
	g := acc.ensureGroup(key)
	if len(w.GetKeys()) == 0 {
		g.mayHaveStoredRows = true
		if g.stage == stageInSync || g.stage == stageBackoff {
			g.markNotCompared(a.now)
		}
		acc.scheduleCompleteGroups(a)
		return
	}
	if acc.requestedItemCount+len(w.GetKeys()) > maxRequestedItems {
		a.closeWithProtocolError(fmt.Sprintf("the bridge requested more than %d items of account %q", maxRequestedItems, acc.name))
		return
	}
	inFlight := acc.inFlightKeys(g)
	for _, k := range w.GetKeys() {
		_, sent := inFlight[k]
		if _, rejected := g.rejectedItems[k]; !rejected && !sent {
			acc.addRequestedItem(g, k)
		}
	}
	a.processRequestedItems(acc)
	a.scheduleSend(acc)
}

// freeRequestQueues frees the empty maps and queues of requested items, which would otherwise keep their peak size.
func (acc *agentAccount) freeRequestQueues() {
	if !acc.requestQueuesAllocated {
		return
	}
	acc.requestQueuesAllocated = false
	for _, g := range acc.groupList {
		acc.clearRequestedItems(g)
	}
}

// addRequestedItem marks an item as requested by the bridge.
func (acc *agentAccount) addRequestedItem(g *groupSyncState, key string) {
	if g.requestedItems == nil {
		g.requestedItems = make(map[string]struct{})
	}
	if _, duplicate := g.requestedItems[key]; duplicate {
		return
	}
	g.requestedItems[key] = struct{}{}
	g.requestQueue.push(key)
	acc.requestedItemCount++
	acc.requestQueuesAllocated = true
}

// inFlightKeys returns the keys of the rows in g whose newest state is unsent or unacknowledged. Resending those rows
// would be redundant.
func (acc *agentAccount) inFlightKeys(g *groupSyncState) map[string]struct{} {
	if g.key.relType != "" {
		return nil
	}
	keys := make(map[string]struct{})
	acc.outbox.forEachItem(g, func(it *outboxItem) { keys[rowEntryKey(it.key.from)] = struct{}{} })
	return keys
}

// handleRejected processes a frame in which the bridge rejects an item that cannot be stored. The rejection applies
// only to the version of the item that was sent, which is still in the outbox.
func (acc *agentAccount) handleRejected(a *Agent, r *linkv1.Rejected) {
	g := acc.groups[rowGroupKeyOf(r.GetGroup())]
	if g == nil {
		return
	}
	if g.key.relType != "" {
		hash, ok := linkHash(r.GetKey())
		if _, exists := acc.records.Change(g.protoGroup, r.GetKey()); ok && exists {
			acc.markRejected(a, g, r.GetKey(), hash, r.GetReason())
		}
		return
	}
	// If several versions of the row are in flight, it is unknown which one was rejected, so none is marked. The row
	// group stays out of sync, and the bridge requests the row again.
	var sent *linkv1.Change
	states := 0
	acc.outbox.forEachItem(g, func(it *outboxItem) {
		if rowEntryKey(it.key.from) == r.GetKey() {
			sent = it.change
			states++
		}
	})
	if row := sent.GetPutRow(); row != nil && states == 1 && !acc.isUnsent(row.GetKey()) {
		acc.markRejected(a, g, r.GetKey(), bodyHash(row.GetBody()), r.GetReason())
	}
}

func (acc *agentAccount) isUnsent(k *linkv1.Key) bool {
	_, ok := acc.outbox.unsentItemIndex[itemKey{from: rowKeyOf(k)}]
	return ok
}
