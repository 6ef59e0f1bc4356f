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
		s.credit = min(s.credit+clampInt(f.Credit.GetBytes()), window)
	case *linkv1.InventoryDown_Ack:
		if acc := a.attachedAccount(f.Ack.GetAccount(), f.Ack.GetEpoch()); acc != nil {
			acc.acknowledge(a, f.Ack.GetSeq())
		}
	case *linkv1.InventoryDown_Verdict:
		if acc := a.attachedAccount(f.Verdict.GetAccount(), f.Verdict.GetEpoch()); acc != nil {
			// A verdict implicitly acknowledges its step.
			acc.acknowledge(a, f.Verdict.GetSeq())
			acc.handleVerdict(a, f.Verdict)
		}
	case *linkv1.InventoryDown_Want:
		if acc := a.attachedAccount(f.Want.GetAccount(), f.Want.GetEpoch()); acc != nil {
			acc.handleWant(a, f.Want)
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

// acknowledge removes committed changes from the outbox. That frees space, so the shell may resume reading its watch.
func (acc *agentAccount) acknowledge(a *Agent, seq uint64) {
	if seq > acc.seq {
		a.protocolError(fmt.Sprintf("the bridge acknowledged step %d of account %q, but only %d were sent", seq, acc.name,
			acc.seq))
		return
	}
	before := acc.outbox.bytes
	var latencies []time.Duration
	acc.outbox.ack(seq, func(readAt time.Time) { latencies = append(latencies, max(a.now.Sub(readAt), 0)) })
	if len(latencies) > 0 {
		a.emit(Committed{Account: acc.name, Waits: latencies})
	}
	a.outboxBytes += acc.outbox.bytes - before
	for _, g := range acc.groupList {
		if g.stage == stagePagesSent && g.lastPageSeq <= seq {
			// The bridge has requested every item that it needs. The next digest is sent after all of those items.
			g.becomeDue()
		}
	}
	a.processWanted(acc)
	a.scheduleSend(acc)
	a.closeIfDrained()
}

// groupAwaitingVerdict returns the group whose digest was sent as step seq and has no verdict yet, or nil.
func (acc *agentAccount) groupAwaitingVerdict(seq uint64) *group {
	for _, g := range acc.groupList {
		if g.stage == stageDigestSent && g.digestSeq == seq {
			return g
		}
	}
	return nil
}

// handleVerdict processes the bridge's response to a digest.
func (acc *agentAccount) handleVerdict(a *Agent, v *linkv1.Verdict) {
	g := acc.groupAwaitingVerdict(v.GetSeq())
	if g == nil {
		return
	}
	note := Note{Account: acc.name, Epoch: acc.epoch, Group: g.message}
	switch {
	case v.GetEqual():
		g.becomeInSync(a)
		g.caughtUp = true // equal digests prove that the tables hold nothing newer
		a.scheduleSend(acc)
		if g.confirmedInSync {
			return
		}
		note.What, g.confirmedInSync = NoteAgreed, true
	case v.GetGiveUp():
		note.What, g.confirmedInSync = NoteGaveUp, false
		g.becomeBackoff(a)
	default:
		note.What, g.confirmedInSync = NoteDiffers, false
		g.becomeOutOfSync(acc)
		acc.requestCatchUp(a, g)
	}
	a.emit(note)
	a.scheduleSend(acc)
}

// handleSurvey records which groups have rows in the tables.
func (acc *agentAccount) handleSurvey(a *Agent, s *linkv1.Survey) {
	for _, surveyed := range s.GetGroups() {
		if key := groupOf(surveyed); acc.groups[key] != nil || key.typ != "" && len(acc.groupList) < maxGroups {
			acc.ensureGroup(key).mayHaveRows = true
		}
	}
	acc.surveyReceived = true
	acc.scheduleLiveGroups(a)
	acc.emitPendingPolicy(a)
}

// handleWant queues the items that the bridge requests. A request without keys asks for a comparison of the group.
func (acc *agentAccount) handleWant(a *Agent, w *linkv1.Want) {
	key := groupOf(w.GetGroup())
	if acc.groups[key] == nil && (key.typ == "" || len(acc.groupList) >= maxGroups) {
		return
	}
	g := acc.ensureGroup(key)
	if len(w.GetKeys()) == 0 {
		g.mayHaveRows = true
		if g.stage == stageInSync || g.stage == stageBackoff {
			g.becomeUnknown(a.now)
		}
		acc.scheduleLiveGroups(a)
		return
	}
	if acc.wantedCount+len(w.GetKeys()) > maxWantedItems {
		a.protocolError(fmt.Sprintf("the bridge requested more than %d items of account %q", maxWantedItems, acc.name))
		return
	}
	inFlight := acc.inFlightKeys(g)
	for _, k := range w.GetKeys() {
		_, sent := inFlight[k]
		if _, rejected := g.rejected[k]; !rejected && !sent {
			acc.addWanted(g, k)
		}
	}
	a.processWanted(acc)
	a.scheduleSend(acc)
}

// freeWanted frees the maps and queues of wanted items once they are empty, because they never shrink.
func (acc *agentAccount) freeWanted() {
	if !acc.wantedAllocated {
		return
	}
	acc.wantedAllocated = false
	for _, g := range acc.groupList {
		acc.clearWanted(g)
	}
}

// addWanted marks an item as requested by the bridge.
func (acc *agentAccount) addWanted(g *group, key string) {
	if g.wanted == nil {
		g.wanted = make(map[string]struct{})
	}
	if _, duplicate := g.wanted[key]; duplicate {
		return
	}
	g.wanted[key] = struct{}{}
	g.wantedQueue.push(key)
	acc.wantedCount++
	acc.wantedAllocated = true
}

// inFlightKeys returns the keys of a group's rows whose newest state is unsent or unacknowledged. Resending those rows
// would be redundant.
func (acc *agentAccount) inFlightKeys(g *group) map[string]struct{} {
	if g.key.rel != "" {
		return nil
	}
	keys := make(map[string]struct{})
	acc.outbox.forEachItem(g, func(it *outboxItem) { keys[rowKey(it.key.from)] = struct{}{} })
	return keys
}

// handleRejected processes the bridge's report that an item cannot be stored. The report applies only to the state that
// was sent, which is still unacknowledged.
func (acc *agentAccount) handleRejected(a *Agent, r *linkv1.Rejected) {
	g := acc.groups[groupOf(r.GetGroup())]
	if g == nil {
		return
	}
	if g.key.rel != "" {
		hash, ok := linkHash(r.GetKey())
		if _, exists := acc.records.Change(g.message, r.GetKey()); ok && exists {
			acc.markRejected(a, g, r.GetKey(), hash, r.GetReason())
		}
		return
	}
	// If several states are in flight, the rejection is ambiguous. The group then stays out of sync, and the bridge
	// requests the item again.
	var sent *linkv1.Change
	states := 0
	acc.outbox.forEachItem(g, func(it *outboxItem) {
		if rowKey(it.key.from) == r.GetKey() {
			sent = it.change
			states++
		}
	})
	if row := sent.GetPutRow(); row != nil && states == 1 && !acc.isUnsent(row.GetKey()) {
		acc.markRejected(a, g, r.GetKey(), bodyHash(row.GetBody()), r.GetReason())
	}
}

func (acc *agentAccount) isUnsent(k *linkv1.Key) bool {
	_, ok := acc.outbox.index[itemKey{from: nameOf(k)}]
	return ok
}
