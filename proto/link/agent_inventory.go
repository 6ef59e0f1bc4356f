package link

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// wake puts an account into the list of those that may have something to send.
func (a *Agent) wake(acc *agentAccount) {
	if !acc.queued && acc.phase == attached {
		acc.queued = true
		a.ready.push(acc)
	}
}

// NextInventory returns the next frame for the inventory stream, nil when there is none or no credit. Accounts take
// turns.
func (a *Agent) NextInventory() *linkv1.InventoryUp {
	s := a.session
	if !s.open() || s.draining != nil {
		return nil
	}
	for s.credit > 0 {
		acc, ok := a.ready.pop()
		if !ok {
			return nil
		}
		acc.queued = false
		if a.accounts[acc.name] != acc || acc.phase != attached {
			continue
		}
		frame := acc.next(a)
		if a.pump(acc) || frame != nil {
			a.wake(acc)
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
func (acc *agentAccount) next(a *Agent) *linkv1.InventoryUp {
	frame := &linkv1.InventoryUp{Account: acc.name, Epoch: acc.epoch, Seq: acc.seq + 1}
	switch {
	case acc.digest(a, frame):
	case acc.page(a, frame):
	case acc.batch(a, frame):
	case acc.page(a, frame): // it let a batch go first, and there was none
	default:
		return nil
	}
	acc.seq++
	return frame
}

// digest sends the digest of a group that is due. Nothing of the group may be unsent: the digest is compared with what
// the steps before it made. A group that is empty on both sides, as the survey said, agrees without one, the first
// time.
func (acc *agentAccount) digest(a *Agent, frame *linkv1.InventoryUp) bool {
	for _, g := range acc.order {
		if g.stage != due || g.pending > 0 || len(g.wanted) > 0 || acc.fetch == g || !acc.isLive(g) ||
			a.cfg.CatchesUp && !acc.followsCurrent(g) {
			continue
		}
		digest := g.digest(acc.records)
		if digest.GetCount() == 0 && acc.surveyed && !g.occupied {
			g.becomeAgreed(a)
			g.known, g.occupied, g.current = true, true, true
			acc.agreed = append(acc.agreed, g.message)
			a.session.comparedDue = true
			continue
		}
		frame.Step = &linkv1.InventoryUp_Digest{Digest: digest}
		g.becomeAsked(frame.Seq)
		acc.box.sent(frame.Seq, nil)
		return true
	}
	return false
}

// page sends the next page of the snapshot that is under way. Pages and batches alternate, so that neither waits for
// all of the other.
func (acc *agentAccount) page(a *Agent, frame *linkv1.InventoryUp) bool {
	if acc.paged && acc.box.pending > 0 {
		acc.paged = false
		return false
	}
	begin := false
	for acc.paging == nil {
		g := acc.nextUnequal()
		if g == nil {
			return false
		}
		if !acc.isLive(g) {
			g.becomeDue()
			continue
		}
		g.becomePaging(acc)
		begin = true
	}
	g := acc.paging
	page := g.page(acc.records, a.cfg.PageEntries, begin)
	frame.Step = &linkv1.InventoryUp_Page{Page: page}
	acc.box.sent(frame.Seq, nil)
	acc.paged = true
	if page.End {
		g.becomeEnded(acc, frame.Seq)
	}
	return true
}

// batch sends what is unsent, oldest first. While the outboxes are more than half full, a small batch waits for more,
// or for what is ahead of it to be acknowledged: room comes object by object then, and would be sent so.
func (acc *agentAccount) batch(a *Agent, frame *linkv1.InventoryUp) bool {
	if a.bytes > a.cfg.TotalBytes/2 && len(acc.box.flights) > 0 && acc.box.unsent < a.cfg.BatchBytes/2 {
		return false
	}
	for acc.box.pending > 0 {
		before := acc.box.bytes
		sets := acc.box.take(a.cfg.BatchBytes, a.cfg.BatchChanges)
		n := 0
		for _, set := range sets {
			acc.quarantine(a, set)
			n += len(set.items)
		}
		a.bytes += acc.box.bytes - before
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
		acc.box.sent(frame.Seq, sets)
		return true
	}
	return false
}

// quarantine takes bodies out that the bridge would not store; what else their sets hold goes on.
func (acc *agentAccount) quarantine(a *Agent, set *changeSet) {
	most := int(a.session.welcome.GetMaximumBodyBytes())
	if most == 0 || set.bytes <= most {
		return
	}
	for i := len(set.items) - 1; i >= 0; i-- {
		it := set.items[i]
		body := it.change.GetPutRow().GetBody()
		if len(body) <= most {
			continue
		}
		acc.box.drop(set, i)
		acc.reject(a, it.group, rowKey(it.key.from), bodyHash(body),
			fmt.Sprintf("body of %d bytes exceeds the bridge's limit of %d", len(body), most))
	}
}

// reject remembers that an item cannot be stored. It counts as absent, so that the rest of its group can agree, and so
// that a complete snapshot removes its outdated row.
func (acc *agentAccount) reject(a *Agent, g *group, key string, hash uint64, reason string) {
	if g.rejected == nil {
		g.rejected = make(map[string]uint64)
	}
	if len(g.rejected) < maximumRejected {
		g.rejected[key] = hash
	}
	a.act(Note{What: NoteRejected, Account: acc.name, Epoch: acc.epoch, Group: g.message, Key: key, Reason: reason})
}

// Unsettled counts what the tables lack of the accounts that this agent caches, or has otherwise, although everything
// was tried: groups that the bridge gave up, and items that cannot be stored.
func (a *Agent) Unsettled() (groups, items int) {
	for _, acc := range a.accounts {
		if acc.phase == standby {
			continue // whoever has the caching knows
		}
		for _, g := range acc.order {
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
func (a *Agent) pump(acc *agentAccount) (more bool) {
	if acc.wants == 0 {
		acc.forgetWishes()
		return false
	}
	if acc.phase != attached {
		return false
	}
	for _, g := range acc.order {
		for g.wantedOrder.len() > 0 && acc.box.pending < a.cfg.BatchChanges {
			key, _ := g.wantedOrder.pop()
			if _, ok := g.wanted[key]; !ok {
				continue
			}
			change, ok := acc.records.Change(g.message, key)
			if !ok && g.key.rel == "" {
				g.bodies.push(key)
				continue
			}
			delete(g.wanted, key)
			acc.wants--
			// What is gone meanwhile was told as a change.
			if ok {
				acc.put(a, []*linkv1.Change{change}, time.Time{})
				more = true
			}
		}
		if g.wantedOrder.len() > 0 {
			return more
		}
		if acc.fetch == nil && g.bodies.len() > 0 && a.Room(acc.name) {
			acc.fetchBodies(a, g)
		}
	}
	return more
}

func (acc *agentAccount) fetchBodies(a *Agent, g *group) {
	var keys []string
	for len(keys) < a.cfg.FetchKeys {
		key, ok := g.bodies.pop()
		if !ok {
			break
		}
		if _, ok := g.wanted[key]; ok {
			delete(g.wanted, key)
			acc.wants--
			keys = append(keys, key)
		}
	}
	if len(keys) > 0 {
		acc.fetch = g
		a.act(Fetch{Account: acc.name, Type: g.key.typ, Keys: keys, Left: g.bodies.len()})
	}
}

func (acc *agentAccount) fetchDone(a *Agent, typ string) {
	if acc.fetch != nil && acc.fetch.key.typ == typ {
		acc.fetch = nil
	}
	a.pump(acc)
	a.wake(acc)
}
