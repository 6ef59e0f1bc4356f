package link

import (
	"fmt"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// ReceivedInventory takes a frame of the inventory stream.
func (a *Agent) ReceivedInventory(now time.Time, frame *linkv1.InventoryDown) {
	a.tell(now)
	s := a.session
	if !s.open() {
		return
	}
	s.live.hear(a.now)
	switch f := frame.GetFrame().(type) {
	case *linkv1.InventoryDown_Credit:
		window := clampInt(s.welcome.GetInventoryCredit())
		s.credit = min(s.credit+clampInt(f.Credit.GetBytes()), window)
	case *linkv1.InventoryDown_Ack:
		if acc := a.current(f.Ack.GetAccount(), f.Ack.GetEpoch()); acc != nil {
			acc.acknowledge(a, f.Ack.GetSeq())
		}
	case *linkv1.InventoryDown_Verdict:
		if acc := a.current(f.Verdict.GetAccount(), f.Verdict.GetEpoch()); acc != nil {
			// What is judged was handled.
			acc.acknowledge(a, f.Verdict.GetSeq())
			acc.verdict(a, f.Verdict)
		}
	case *linkv1.InventoryDown_Want:
		if acc := a.current(f.Want.GetAccount(), f.Want.GetEpoch()); acc != nil {
			acc.want(a, f.Want)
		}
	case *linkv1.InventoryDown_Rejected:
		if acc := a.current(f.Rejected.GetAccount(), f.Rejected.GetEpoch()); acc != nil {
			acc.rejected(a, f.Rejected)
		}
	}
}

// current finds an account that is attached at the epoch: answers of a former attach say nothing.
func (a *Agent) current(account string, epoch uint64) *agentAccount {
	acc := a.accounts[account]
	if acc == nil || acc.phase != attached || acc.epoch != epoch {
		return nil
	}
	return acc
}

// acknowledge lets go of what is committed. That makes room in the outbox, so the shell may read its watch again.
func (acc *agentAccount) acknowledge(a *Agent, seq uint64) {
	if seq > acc.seq {
		a.broken(fmt.Sprintf("the bridge acknowledged step %d of account %q, but only %d were sent", seq, acc.name,
			acc.seq))
		return
	}
	before := acc.box.bytes
	var waits []time.Duration
	acc.box.ack(seq, func(read time.Time) { waits = append(waits, max(a.now.Sub(read), 0)) })
	if len(waits) > 0 {
		a.act(Committed{Account: acc.name, Waits: waits})
	}
	a.bytes += acc.box.bytes - before
	for _, g := range acc.order {
		if g.stage == ended && g.endedSeq <= seq {
			// All that is wanted has been named. The digest goes once none of it is left.
			g.becomeDue()
		}
	}
	a.pump(acc)
	a.wake(acc)
	a.leaveIfDone()
}

// askedBy finds the group whose digest a step was, while its verdict is awaited.
func (acc *agentAccount) askedBy(seq uint64) *group {
	for _, g := range acc.order {
		if g.stage == asked && g.askedSeq == seq {
			return g
		}
	}
	return nil
}

// verdict takes the answer to a digest.
func (acc *agentAccount) verdict(a *Agent, v *linkv1.Verdict) {
	g := acc.askedBy(v.GetSeq())
	if g == nil {
		return
	}
	note := Note{Account: acc.name, Epoch: acc.epoch, Group: g.message}
	switch {
	case v.GetEqual():
		g.becomeAgreed(a)
		g.current = true // whoever wrote the rows knew what the records know
		a.wake(acc)
		if g.known {
			return
		}
		note.What, g.known = NoteAgreed, true
	case v.GetGiveUp():
		note.What, g.known = NoteGaveUp, false
		g.becomeResting(a)
	default:
		note.What, g.known = NoteDiffers, false
		g.becomeUnequal(acc)
		acc.catchUp(a, g)
	}
	a.act(note)
	a.wake(acc)
}

// survey takes the names of the groups that have rows in the tables.
func (acc *agentAccount) survey(a *Agent, s *linkv1.Survey) {
	for _, named := range s.GetGroups() {
		if key := groupOf(named); acc.groups[key] != nil || key.typ != "" && len(acc.order) < maximumGroups {
			acc.group(key).occupied = true
		}
	}
	acc.surveyed = true
	acc.compareLive(a)
	acc.begin(a)
}

// want takes the names of items that the tables lack. Without names it asks for a comparison.
func (acc *agentAccount) want(a *Agent, w *linkv1.Want) {
	key := groupOf(w.GetGroup())
	if acc.groups[key] == nil && (key.typ == "" || len(acc.order) >= maximumGroups) {
		return
	}
	g := acc.group(key)
	if len(w.GetKeys()) == 0 {
		g.occupied = true
		if g.stage == agreed || g.stage == resting {
			g.becomeUnknown(a.now)
		}
		acc.compareLive(a)
		return
	}
	if acc.wants+len(w.GetKeys()) > maximumWanted {
		a.broken(fmt.Sprintf("the bridge requested more than %d items of account %q", maximumWanted, acc.name))
		return
	}
	onTheWay := acc.onTheWay(g)
	for _, k := range w.GetKeys() {
		_, sent := onTheWay[k]
		if _, rejected := g.rejected[k]; !rejected && !sent {
			acc.wish(g, k)
		}
	}
	a.pump(acc)
	a.wake(acc)
}

// forgetWishes lets go of what remembers wanted items, once there are none: maps and queues keep the room of their
// largest size.
func (acc *agentAccount) forgetWishes() {
	if !acc.wished {
		return
	}
	acc.wished = false
	for _, g := range acc.order {
		acc.unwant(g)
	}
}

// wish adds an item to those that are wanted.
func (acc *agentAccount) wish(g *group, key string) {
	if g.wanted == nil {
		g.wanted = make(map[string]struct{})
	}
	if _, twice := g.wanted[key]; twice {
		return
	}
	g.wanted[key] = struct{}{}
	g.wantedOrder.push(key)
	acc.wants++
	acc.wished = true
}

// onTheWay names the rows of a group whose newest state is unsent or unacknowledged: sending it again would tell
// nothing new.
func (acc *agentAccount) onTheWay(g *group) map[string]struct{} {
	if g.key.rel != "" {
		return nil
	}
	keys := make(map[string]struct{})
	acc.box.each(g, func(it *item) { keys[rowKey(it.key.from)] = struct{}{} })
	return keys
}

// rejected takes the bridge's word that an item cannot be stored. Only the state that was sent is meant, which is
// unacknowledged still.
func (acc *agentAccount) rejected(a *Agent, r *linkv1.Rejected) {
	g := acc.groups[groupOf(r.GetGroup())]
	if g == nil {
		return
	}
	if g.key.rel != "" {
		hash, ok := linkHash(r.GetKey())
		if _, there := acc.records.Change(g.message, r.GetKey()); ok && there {
			acc.reject(a, g, r.GetKey(), hash, r.GetReason())
		}
		return
	}
	// With several states on the way it is open which one was meant. Then the group stays unequal, and the item is
	// wanted again.
	var sent *linkv1.Change
	states := 0
	acc.box.each(g, func(it *item) {
		if rowKey(it.key.from) == r.GetKey() {
			sent = it.change
			states++
		}
	})
	if row := sent.GetPutRow(); row != nil && states == 1 && !acc.isUnsent(row.GetKey()) {
		acc.reject(a, g, r.GetKey(), bodyHash(row.GetBody()), r.GetReason())
	}
}

func (acc *agentAccount) isUnsent(k *linkv1.Key) bool {
	_, ok := acc.box.index[itemKey{from: nameOf(k)}]
	return ok
}
