package link

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// scheduleSend adds an attached account to the send queue.
func (a *Agent) scheduleSend(acc *agentAccount) {
	if !acc.inSendQueue && acc.phase == phaseAttached {
		acc.inSendQueue = true
		a.accountsToSend.push(acc)
	}
}

// prioritizeQuietAccount moves the account with the smallest outbox to the front of the send queue. It skips accounts
// that wait for an acknowledgment.
func (a *Agent) prioritizeQuietAccount() {
	waiting, quietest := a.accountsToSend.items[a.accountsToSend.head:], -1
	for i, acc := range waiting {
		if o := &acc.outbox; o.unsentBytes > 0 && len(o.unackedFrames) == 0 &&
			(quietest < 0 || o.unsentBytes < waiting[quietest].outbox.unsentBytes) {
			quietest = i
		}
	}
	if quietest > 0 {
		acc := waiting[quietest]
		copy(waiting[1:], waiting[:quietest])
		waiting[0] = acc
	}
}

// NextInventory returns the next frame for the inventory stream. It returns nil if there is nothing to send or the flow
// control credit is used up. Accounts are served round-robin. While the outboxes are full, every second frame goes to
// the quietest account instead, so that its lag does not grow with the number of busy accounts.
func (a *Agent) NextInventory() *linkv1.InventoryUp {
	s := a.session
	if !s.isOpen() || s.drainRequest != nil {
		return nil
	}
	if s.inventoryCredit > 0 && a.isQuietTurn && a.outboxBytes >= a.cfg.TotalBytes {
		a.prioritizeQuietAccount()
	}
	for s.inventoryCredit > 0 {
		acc, ok := a.accountsToSend.pop()
		if !ok {
			return nil
		}
		acc.inSendQueue = false
		if a.accounts[acc.name] != acc || acc.phase != phaseAttached {
			continue
		}
		frame := acc.nextFrame(a)
		if a.processRequestedItems(acc) || frame != nil {
			a.scheduleSend(acc)
		}
		if frame == nil {
			continue
		}
		// The credit may become negative here. If frames had to fit the credit, a change set larger than the flow
		// control window could never be sent.
		s.inventoryCredit -= proto.Size(frame)
		a.isQuietTurn = !a.isQuietTurn
		return frame
	}
	return nil
}

// nextFrame builds the account's next inventory frame: a digest, a snapshot page or a batch. It returns nil if there is
// nothing to send.
func (acc *agentAccount) nextFrame(a *Agent) *linkv1.InventoryUp {
	frame := &linkv1.InventoryUp{Account: acc.name, Epoch: acc.epoch, Seq: acc.lastSentSeq + 1}
	hadChanges := acc.outbox.unsentChangeCount > 0
	switch {
	case acc.fillDigestFrame(a, frame):
	case acc.fillPageFrame(a, frame):
	case acc.fillBatchFrame(a, frame):
	case acc.fillPageFrame(a, frame): // The first call may have yielded to a batch, but no batch was ready.
	case hadChanges && acc.fillDigestFrame(a, frame): // The changes that delayed a digest may have been oversized.
	default:
		return nil
	}
	acc.lastSentSeq++
	return frame
}

// fillDigestFrame puts the digest of a row group that is due for comparison into frame, and reports whether it did. The
// group must have no unsent changes, because the bridge compares the digest with the rows that the preceding frames
// wrote. The first comparison needs no digest if the group is empty in both the records and the database.
func (acc *agentAccount) fillDigestFrame(a *Agent, frame *linkv1.InventoryUp) bool {
	for _, g := range acc.groupList {
		if g.stage != stageDigestPending || g.unsentChangeCount > 0 || len(g.requestedItems) > 0 ||
			acc.fetchingGroup == g || !acc.isGroupComplete(g) || a.cfg.CatchesUp && !acc.dependenciesCaughtUp(g) {
			continue
		}
		digest := g.digest(acc.records)
		if digest.GetCount() == 0 && acc.storedGroupsKnown && !g.mayHaveStoredRows {
			g.markInSync(a)
			g.confirmedInSync, g.mayHaveStoredRows, g.caughtUp = true, true, true
			acc.unreportedEmptyGroups = append(acc.unreportedEmptyGroups, g.protoGroup)
			a.session.syncStatusPending = true
			acc.reportCompletion(a)
			continue
		}
		frame.Step = &linkv1.InventoryUp_Digest{Digest: digest}
		g.markDigestSent(frame.Seq)
		acc.outbox.recordSent(frame.Seq, nil)
		return true
	}
	return false
}

// fillPageFrame puts the next snapshot page into frame and reports whether it did. Pages and batches alternate, so that
// neither starves the other.
func (acc *agentAccount) fillPageFrame(a *Agent, frame *linkv1.InventoryUp) bool {
	if acc.lastFrameWasPage && acc.outbox.unsentChangeCount > 0 {
		acc.lastFrameWasPage = false
		return false
	}
	firstPage := false
	for acc.groupSendingPages == nil {
		g := acc.popResyncGroup()
		if g == nil {
			return false
		}
		if !acc.isGroupComplete(g) {
			g.markDigestPending()
			continue
		}
		g.markSendingPages(acc)
		firstPage = true
	}
	g := acc.groupSendingPages
	page := g.nextPage(acc.records, a.cfg.PageEntries, firstPage)
	frame.Step = &linkv1.InventoryUp_Page{Page: page}
	acc.outbox.recordSent(frame.Seq, nil)
	acc.lastFrameWasPage = true
	if page.End {
		g.markLastPageSent(acc, frame.Seq)
	}
	return true
}

// fillBatchFrame puts the oldest unsent changes into frame and reports whether it did. While the outboxes are more than
// half
// full, a small batch waits for more changes or for earlier frames to be acknowledged. Without that wait, each
// acknowledgment would free space for one object, and every batch would hold only that object.
func (acc *agentAccount) fillBatchFrame(a *Agent, frame *linkv1.InventoryUp) bool {
	if a.outboxBytes > a.cfg.TotalBytes/2 && len(acc.outbox.unackedFrames) > 0 &&
		acc.outbox.unsentBytes < a.cfg.BatchBytes/2 {
		return false
	}
	for acc.outbox.unsentChangeCount > 0 {
		before := acc.outbox.totalBytes
		sets := acc.outbox.takeBatch(a.cfg.BatchBytes, a.cfg.BatchChanges)
		n := 0
		for _, set := range sets {
			acc.dropOversizedRows(a, set)
			n += len(set.items)
		}
		a.outboxBytes += acc.outbox.totalBytes - before
		if n == 0 {
			continue
		}
		batch := &linkv1.Batch{Changes: make([]*linkv1.Change, 0, n)}
		for _, set := range sets {
			for i := range set.items {
				batch.Changes = append(batch.Changes, set.items[i].change)
			}
		}
		frame.Step = &linkv1.InventoryUp_Batch{Batch: batch}
		acc.outbox.recordSent(frame.Seq, sets)
		return true
	}
	return false
}

// dropOversizedRows removes the rows whose body exceeds the bridge's size limit from a change set. The rest of the set
// is still sent.
func (acc *agentAccount) dropOversizedRows(a *Agent, set *changeSet) {
	maxBody := int(a.session.welcome.GetMaximumBodyBytes())
	if maxBody == 0 || set.bytes <= maxBody {
		return
	}
	for i := len(set.items) - 1; i >= 0; i-- {
		it := set.items[i]
		body := it.change.GetPutRow().GetBody()
		if len(body) <= maxBody {
			continue
		}
		acc.outbox.dropItem(set, i)
		acc.markRejected(a, it.group, rowEntryKey(it.key.from), bodyHash(body),
			fmt.Sprintf("body of %d bytes exceeds the bridge's limit of %d", len(body), maxBody))
	}
}

// markRejected records that an item cannot be stored. Comparisons then treat the item as missing from the records. The
// rest of its row group can therefore be in sync, and the next snapshot deletes the item's outdated row.
func (acc *agentAccount) markRejected(a *Agent, g *groupSyncState, key string, hash uint64, reason string) {
	if g.rejectedItems == nil {
		g.rejectedItems = make(map[string]rejectedItem)
	}
	if len(g.rejectedItems) < maxRejectedItems {
		g.rejectedItems[key] = rejectedItem{hash: hash, reason: reason}
	}
	g.requestRecheck(a)
	a.emit(Note{What: NoteRejected, Account: acc.name, Epoch: acc.epoch, Group: g.protoGroup, Key: key, Reason: reason})
}

// Unsettled returns the number of row groups that are still out of sync after repeated resyncs, and the number of items
// that cannot be stored. It ignores accounts that are on standby.
func (a *Agent) Unsettled() (groups, items int) {
	for _, acc := range a.accounts {
		if acc.phase == phaseStandby {
			continue // The agent that caches the account counts its row groups and items.
		}
		for _, g := range acc.groupList {
			if g.resyncFailed {
				groups++
			}
			items += len(g.rejectedItems)
		}
	}
	return groups, items
}

// processRequestedItems queues the items that the bridge requested, while the outbox has space. It rebuilds links and
// logical rows from the records, and fetches object bodies. It reports whether there is more to send.
func (a *Agent) processRequestedItems(acc *agentAccount) (more bool) {
	if acc.requestedItemCount == 0 {
		acc.freeRequestQueues()
		return false
	}
	if acc.phase != phaseAttached {
		return false
	}
	for _, g := range acc.groupList {
		for g.requestQueue.len() > 0 && acc.outbox.unsentChangeCount < a.cfg.BatchChanges {
			key, _ := g.requestQueue.pop()
			if _, ok := g.requestedItems[key]; !ok {
				continue
			}
			change, ok := acc.records.Change(g.protoGroup, key)
			if !ok && g.key.relType == "" {
				g.fetchQueue.push(key)
				continue
			}
			delete(g.requestedItems, key)
			acc.requestedItemCount--
			// If the item no longer exists, its deletion was already queued as a change.
			if ok {
				acc.enqueueChanges(a, []*linkv1.Change{change}, time.Time{})
				more = true
			}
		}
		if g.requestQueue.len() > 0 {
			return more
		}
		if acc.fetchingGroup == nil && g.fetchQueue.len() > 0 && a.HasOutboxSpace(acc.name) {
			acc.fetchBodies(a, g)
		}
	}
	return more
}

func (acc *agentAccount) fetchBodies(a *Agent, g *groupSyncState) {
	var keys []string
	for len(keys) < a.cfg.FetchKeys {
		key, ok := g.fetchQueue.pop()
		if !ok {
			break
		}
		if _, ok := g.requestedItems[key]; ok {
			delete(g.requestedItems, key)
			acc.requestedItemCount--
			keys = append(keys, key)
		}
	}
	if len(keys) > 0 {
		acc.fetchingGroup = g
		a.emit(Fetch{Account: acc.name, Type: g.key.typ, Keys: keys, Left: g.fetchQueue.len()})
	}
}

func (acc *agentAccount) finishFetch(a *Agent, typ string) {
	if acc.fetchingGroup != nil && acc.fetchingGroup.key.typ == typ {
		acc.fetchingGroup = nil
	}
	a.processRequestedItems(acc)
	a.scheduleSend(acc)
}
