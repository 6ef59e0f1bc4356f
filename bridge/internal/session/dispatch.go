package session

import (
	"time"

	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// This file dispatches the state machine's actions. A hangup ends the session immediately, notes go to the notifier and
// never wait for the database, and all other actions are queued for the actor.

// step calls update under the session lock, dispatches the resulting actions, and wakes the goroutines that have work.
func (sess *session) step(update func(now time.Time)) {
	sess.mu.Lock()
	update(time.Now())
	sess.dispatchActions()
	closed := sess.hangup != nil
	session, inventory := sess.machine.Waiting()
	hasActions, hasNotes := len(sess.actions) > 0, len(sess.notes)+len(sess.unassigned) > 0
	sess.mu.Unlock()
	if closed {
		sess.cancel()
	}
	if session {
		wake.Notify(sess.wakeSession)
	}
	if inventory {
		wake.Notify(sess.wakeInventory)
	}
	sess.wakeWorkers(hasActions, hasNotes)
}

// wakeWorkers wakes the actor and the notifier if they have work.
func (sess *session) wakeWorkers(hasActions, hasNotes bool) {
	if hasActions {
		sess.actorWorker.Notify()
	}
	if hasNotes {
		sess.notifierWorker.Notify()
	}
}

// nextInventory returns the next inventory frame, or nil if there is none. Producing a frame can unblock further
// actions.
func (sess *session) nextInventory() (frame *linkv1.InventoryDown) {
	sess.mu.Lock()
	frame = sess.machine.NextInventory()
	sess.dispatchActions()
	hasActions, hasNotes := len(sess.actions) > 0, len(sess.notes)+len(sess.unassigned) > 0
	sess.mu.Unlock()
	sess.wakeWorkers(hasActions, hasNotes)
	return frame
}

// dispatchActions moves the state machine's actions to their queues. The caller holds the session lock.
func (sess *session) dispatchActions() {
	for action := sess.machine.NextAction(); action != nil; action = sess.machine.NextAction() {
		switch act := action.(type) {
		case link.Hangup:
			// Actions that have not started are no longer needed.
			sess.actions, sess.hangup = nil, &act
		case link.Note:
			sess.applyNote(act)
		case link.Unassigned:
			if len(sess.unassigned) < maxPendingNotes {
				sess.unassigned = append(sess.unassigned, act.Assigned)
			}
		case link.StoreFacts:
			account := act.Facts.GetAccount()
			if _, busy := sess.facts[account]; !busy {
				sess.actions = append(sess.actions, action)
			}
			sess.facts[account] = act.Facts
		default:
			sess.actions = append(sess.actions, action)
		}
	}
}

// maxPendingNotes limits the queues of purely informational notes.
const maxPendingNotes = 1000

// applyNote updates the session's view of its accounts to match the state machine, and queues the note for the notifier
// if needed. The caller holds the session lock.
func (sess *session) applyNote(n link.Note) {
	sess.updateResync(n)
	sess.service.metrics.observeNote(n)
	switch n.What {
	case link.NoteAccepted:
		sess.accounts[n.Account] = true
	case link.NoteWithdrawn:
		delete(sess.accounts, n.Account)
		delete(sess.standby, n.Account)
		delete(sess.epochs, n.Account)
	case link.NoteAttached:
		delete(sess.groupsInSync, n.Account)
		sess.markAttached(n)
	case link.NoteContinued:
		sess.markAttached(n)
	case link.NoteDetached:
		delete(sess.epochs, n.Account)
	case link.NoteStandby:
		sess.standby[n.Account] = true
		delete(sess.grants, n.Account)
	case link.NoteDraining:
		sess.draining = true
	case link.NoteChecked:
		return
	case link.NoteRemembered:
		sess.setGroupInSync(n.Account, n.Group, n.Agreed)
		return
	case link.NoteAgreed:
		if sess.setGroupInSync(n.Account, n.Group, true) {
			sess.actions = append(sess.actions, n) // The actor deletes leftover rows.
		}
		return
	case link.NoteDiffers:
		wasInSync := sess.groupsInSync[n.Account][catslink.GroupFromProto(n.Group)]
		sess.setGroupInSync(n.Account, n.Group, false)
		if !wasInSync {
			return // Not logged: most groups differ after an attach, and a fleet has tens of thousands of groups.
		}
	case link.NoteDiscarded:
		if len(sess.notes) >= maxPendingNotes {
			return
		}
	default: // Other notes are only forwarded.
	}
	sess.notes = append(sess.notes, n)
}

// markAttached records an attach. The caller holds the session lock.
func (sess *session) markAttached(n link.Note) {
	sess.epochs[n.Account], sess.everAttached[n.Account] = n.Epoch, true
	delete(sess.standby, n.Account)
	delete(sess.grants, n.Account)
}

// setGroupInSync records whether a group's cached rows match the cluster, and reports whether that state changed. The
// caller holds the session lock.
func (sess *session) setGroupInSync(account string, g *linkv1.Group, inSync bool) bool {
	groups := sess.groupsInSync[account]
	if groups == nil {
		groups = map[cats.Group]bool{}
		sess.groupsInSync[account] = groups
	}
	group := catslink.GroupFromProto(g)
	before, known := groups[group]
	groups[group] = inSync
	return !known || before != inSync
}

// nextAction dequeues the next action for the actor. It returns nil if the queue is empty.
func (sess *session) nextAction() link.Action {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if len(sess.actions) == 0 {
		sess.actions = nil
		return nil
	}
	action := sess.actions[0]
	sess.actions[0], sess.actions = nil, sess.actions[1:]
	return action
}

// takeNotes returns and clears the queued notes.
func (sess *session) takeNotes() []link.Note {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	notes := sess.notes
	sess.notes = nil
	return notes
}

// nextFacts takes an account's pending facts. If there are none, it returns nil, and the next facts will queue a new
// action.
func (sess *session) nextFacts(account string) *linkv1.Facts {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	f := sess.facts[account]
	if f == nil {
		delete(sess.facts, account)
		delete(sess.unsavedFacts, account)
		return nil
	}
	sess.facts[account] = nil
	return f
}

// requeueFacts keeps facts that could not be stored, unless newer facts have arrived. It reports whether this is the
// first consecutive failure.
func (sess *session) requeueFacts(f *linkv1.Facts) (first bool) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	account := f.GetAccount()
	if sess.facts[account] == nil {
		sess.facts[account] = f
	}
	_, known := sess.unsavedFacts[account]
	sess.unsavedFacts[account] = true
	return !known
}

// retryUnsavedFacts queues another attempt for facts that could not be stored. The caller holds the session lock.
func (sess *session) retryUnsavedFacts() {
	for account, due := range sess.unsavedFacts {
		if due && sess.hangup == nil {
			sess.unsavedFacts[account] = false
			sess.actions = append(sess.actions, link.StoreFacts{Facts: sess.facts[account]})
		}
	}
}

func (sess *session) serves(account string) bool {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.accounts[account]
}

// closeReason returns the code and reason with which the state machine ended the session, or empty strings if it has
// not.
func (sess *session) closeReason() (code, reason string) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if sess.hangup == nil {
		return "", ""
	}
	return sess.hangup.Code.String(), sess.hangup.Reason
}
