package link

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// wake puts an account into the list of those that may have something to send.
func (a *Agent) scheduleSend(acc *agentAccount) {
	if !acc.queued && acc.phase == phaseAttached {
		acc.queued = true
		a.sendQueue.push(acc)
	}
}

// NextInventory returns the next frame for the inventory stream, nil when there is none or no credit. Accounts take
// turns.
func (a *Agent) NextInventory() *linkv1.InventoryUp {
	s := a.session
	if !s.isOpen() || s.drain != nil {
		return nil
	}
	for s.credit > 0 {
		acc, ok := a.sendQueue.pop()
		if !ok {
			return nil
		}
		acc.queued = false
		if a.accounts[acc.name] != acc || acc.phase != phaseAttached {
			continue
		}
		frame := acc.nextFrame(a)
		if a.processWanted(acc) || frame != nil {
			a.scheduleSend(acc)
		}
		if frame == nil {
			continue
		}
		// The last frame may overdraw: a window smaller than a change set must not stop it for ever.
		s.credit -= proto.Size(frame)
		return frame
	}
	return nil
}

// next makes the account's next step, nil if there is none now.
func (acc *agentAccount) nextFrame(a *Agent) *linkv1.InventoryUp {
	frame := &linkv1.InventoryUp{Account: acc.name, Epoch: acc.epoch, Seq: acc.seq + 1}
	switch {
	case acc.fillDigest(a, frame):
	case acc.fillPage(a, frame):
	case acc.fillBatch(a, frame):
	case acc.fillPage(a, frame): // it let a batch go first, and there was none
	default:
		return nil
	}
	acc.seq++
	return frame
}

// digest sends the digest of a group that is due. Nothing of the group may be unsent: the digest is compared with what
// the steps before it made. A group that is empty on both sides, as the survey said, agrees without one, the first
// time.
func (acc *agentAccount) fillDigest(a *Agent, frame *linkv1.InventoryUp) bool {
	for _, g := range acc.groupList {
		if g.stage != stageDue || g.unsentChanges > 0 || len(g.wanted) > 0 || acc.fetchingGroup == g ||
			!acc.isLive(g) || a.cfg.CatchesUp && !acc.dependenciesCaughtUp(g) {
			continue
		}
		digest := g.digest(acc.records)
		if digest.GetCount() == 0 && acc.surveyReceived && !g.mayHaveRows {
			g.becomeInSync(a)
			g.confirmedInSync, g.mayHaveRows, g.caughtUp = true, true, true
			acc.emptyGroups = append(acc.emptyGroups, g.message)
			a.session.comparedDue = true
			continue
		}
		frame.Step = &linkv1.InventoryUp_Digest{Digest: digest}
		g.becomeDigestSent(frame.Seq)
		acc.outbox.recordSent(frame.Seq, nil)
		return true
	}
	return false
}

// page sends the next page of the snapshot that is under way. Pages and batches alternate, so that neither waits for
// all of the other.
func (acc *agentAccount) fillPage(a *Agent, frame *linkv1.InventoryUp) bool {
	if acc.lastSentPage && acc.outbox.unsentChanges > 0 {
		acc.lastSentPage = false
		return false
	}
	firstPage := false
	for acc.pagingGroup == nil {
		g := acc.popResyncGroup()
		if g == nil {
			return false
		}
		if !acc.isLive(g) {
			g.becomeDue()
			continue
		}
		g.becomePaging(acc)
		firstPage = true
	}
	g := acc.pagingGroup
	page := g.nextPage(acc.records, a.cfg.PageEntries, firstPage)
	frame.Step = &linkv1.InventoryUp_Page{Page: page}
	acc.outbox.recordSent(frame.Seq, nil)
	acc.lastSentPage = true
	if page.End {
		g.becomePagesSent(acc, frame.Seq)
	}
	return true
}

// batch sends what is unsent, oldest first. While the outboxes are more than half full, a small batch waits for more,
// or for what is ahead of it to be acknowledged: room comes object by object then, and would be sent so.
func (acc *agentAccount) fillBatch(a *Agent, frame *linkv1.InventoryUp) bool {
	if a.outboxBytes > a.cfg.TotalBytes/2 && len(acc.outbox.unacked) > 0 &&
		acc.outbox.unsentBytes < a.cfg.BatchBytes/2 {
		return false
	}
	for acc.outbox.unsentChanges > 0 {
		before := acc.outbox.bytes
		sets := acc.outbox.takeBatch(a.cfg.BatchBytes, a.cfg.BatchChanges)
		n := 0
		for _, set := range sets {
			acc.dropOversized(a, set)
			n += len(set.items)
		}
		a.outboxBytes += acc.outbox.bytes - before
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

// quarantine takes bodies out that the bridge would not store; what else their sets hold goes on.
func (acc *agentAccount) dropOversized(a *Agent, set *changeSet) {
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
		acc.markRejected(a, it.group, rowKey(it.key.from), bodyHash(body),
			fmt.Sprintf("body of %d bytes exceeds the bridge's limit of %d", len(body), maxBody))
	}
}

// reject remembers that an item cannot be stored. It counts as absent, so that the rest of its group can agree, and so
// that a complete snapshot removes its outdated row.
func (acc *agentAccount) markRejected(a *Agent, g *group, key string, hash uint64, reason string) {
	if g.rejected == nil {
		g.rejected = make(map[string]uint64)
	}
	if len(g.rejected) < maxRejectedItems {
		g.rejected[key] = hash
	}
	a.emit(Note{What: NoteRejected, Account: acc.name, Epoch: acc.epoch, Group: g.message, Key: key, Reason: reason})
}

// Unsettled counts what the tables lack of the accounts that this agent caches, or has otherwise, although everything
// was tried: groups that the bridge gave up, and items that cannot be stored.
func (a *Agent) Unsettled() (groups, items int) {
	for _, acc := range a.accounts {
		if acc.phase == phaseStandby {
			continue // whoever has the caching knows
		}
		for _, g := range acc.groupList {
			if g.gaveUp {
				groups++
			}
			items += len(g.rejected)
		}
	}
	return groups, items
}

// pump looks at wanted items while there is room for what they become: links and logical rows are rebuilt from the
// records, bodies are asked for. It reports whether there is more to send now.
func (a *Agent) processWanted(acc *agentAccount) (more bool) {
	if acc.wantedCount == 0 {
		acc.freeWanted()
		return false
	}
	if acc.phase != phaseAttached {
		return false
	}
	for _, g := range acc.groupList {
		for g.wantedQueue.len() > 0 && acc.outbox.unsentChanges < a.cfg.BatchChanges {
			key, _ := g.wantedQueue.pop()
			if _, ok := g.wanted[key]; !ok {
				continue
			}
			change, ok := acc.records.Change(g.message, key)
			if !ok && g.key.rel == "" {
				g.fetchQueue.push(key)
				continue
			}
			delete(g.wanted, key)
			acc.wantedCount--
			// What is gone meanwhile was told as a change.
			if ok {
				acc.put(a, []*linkv1.Change{change}, time.Time{})
				more = true
			}
		}
		if g.wantedQueue.len() > 0 {
			return more
		}
		if acc.fetchingGroup == nil && g.fetchQueue.len() > 0 && a.Room(acc.name) {
			acc.fetchBodies(a, g)
		}
	}
	return more
}

func (acc *agentAccount) fetchBodies(a *Agent, g *group) {
	var keys []string
	for len(keys) < a.cfg.FetchKeys {
		key, ok := g.fetchQueue.pop()
		if !ok {
			break
		}
		if _, ok := g.wanted[key]; ok {
			delete(g.wanted, key)
			acc.wantedCount--
			keys = append(keys, key)
		}
	}
	if len(keys) > 0 {
		acc.fetchingGroup = g
		a.emit(Fetch{Account: acc.name, Type: g.key.typ, Keys: keys, Left: g.fetchQueue.len()})
	}
}

func (acc *agentAccount) fetchDone(a *Agent, typ string) {
	if acc.fetchingGroup != nil && acc.fetchingGroup.key.typ == typ {
		acc.fetchingGroup = nil
	}
	a.processWanted(acc)
	a.scheduleSend(acc)
}
