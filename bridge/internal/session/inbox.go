package session

import (
	"time"

	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// This file takes the machine's actions apart: what ends the session does so at once, notes go to those whom they
// concern and never wait for the database, the rest goes to the actor.

// step feeds the machine and wakes whoever may have something to do now.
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
		wake.Up(sess.wakeSession)
	}
	if inventory {
		wake.Up(sess.wakeInventory)
	}
	sess.wakeWorkers(hasActions, hasNotes)
}

// begin has the actor work, and notes told, if there are any.
func (sess *session) wakeWorkers(hasActions, hasNotes bool) {
	if hasActions {
		sess.actorWorker.Up()
	}
	if hasNotes {
		sess.notifierWorker.Up()
	}
}

// nextInventory takes the next frame; making it may let further steps be handled.
func (sess *session) nextInventory() (frame *linkv1.InventoryDown) {
	sess.mu.Lock()
	frame = sess.machine.NextInventory()
	sess.dispatchActions()
	hasActions, hasNotes := len(sess.actions) > 0, len(sess.notes)+len(sess.unassigned) > 0
	sess.mu.Unlock()
	sess.wakeWorkers(hasActions, hasNotes)
	return frame
}

// sort takes the machine's actions. The lock is held.
func (sess *session) dispatchActions() {
	for action := sess.machine.NextAction(); action != nil; action = sess.machine.NextAction() {
		switch act := action.(type) {
		case link.Hangup:
			// What was not begun is not needed any more.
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

// maximumDiscarded bounds notes that wait and are for the log alone.
const maxPendingNotes = 1000

// noted keeps what others ask the session about in step with the machine. The lock is held.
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
			sess.actions = append(sess.actions, n) // the actor deletes leftovers
		}
		return
	case link.NoteDiffers:
		wasInSync := sess.groupsInSync[n.Account][catslink.CatsGroup(n.Group)]
		sess.setGroupInSync(n.Account, n.Group, false)
		if !wasInSync {
			return // no news for the log: after an attach most groups differ, and a fleet has tens of thousands
		}
	case link.NoteDiscarded:
		if len(sess.notes) >= maxPendingNotes {
			return
		}
	default: // only told
	}
	sess.notes = append(sess.notes, n)
}

// nowAttached notes an attach. The lock is held.
func (sess *session) markAttached(n link.Note) {
	sess.epochs[n.Account], sess.everAttached[n.Account] = n.Epoch, true
	delete(sess.standby, n.Account)
	delete(sess.grants, n.Account)
}

// agreed notes that a group agrees or does not, and reports whether that is news. The lock is held.
func (sess *session) setGroupInSync(account string, g *linkv1.Group, inSync bool) bool {
	groups := sess.groupsInSync[account]
	if groups == nil {
		groups = map[cats.Group]bool{}
		sess.groupsInSync[account] = groups
	}
	group := catslink.CatsGroup(g)
	before, known := groups[group]
	groups[group] = inSync
	return !known || before != inSync
}

// nextWork is the actor's.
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

// nextNotes are what is to be told next.
func (sess *session) takeNotes() []link.Note {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	notes := sess.notes
	sess.notes = nil
	return notes
}

// nextFacts returns an account's facts that have to be stored; nil: there are none, and the next ones begin anew.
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

// notSaved keeps facts that the database did not take, unless newer ones came, and reports whether that is news.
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

// saveAgain has facts stored that the database did not take. The lock is held.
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

// why is how the machine ended the session.
func (sess *session) closeReason() (code, reason string) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if sess.hangup == nil {
		return "", ""
	}
	return sess.hangup.Code.String(), sess.hangup.Reason
}
