package session

import (
	"slices"
	"time"
	"unique"

	"github.com/fairlead/fairlead/internal/catslink"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// This file dispatches the state machine's actions. A link.Hangup ends the session immediately. Events (link.Note) go
// to the notifier, which never waits for the database. All other actions are queued for the action runner.

// updateStateMachine calls update under the session lock. It then dispatches the state machine's resulting actions, and
// wakes the goroutines that have work.
func (sess *session) updateStateMachine(update func(now time.Time)) {
	sess.mu.Lock()
	sess.requestTick() // This comes first, so that the update of a tick can schedule a later one.
	update(time.Now())
	sess.dispatchActions()
	sess.updateBacklog()
	closed := sess.hangup != nil
	session, inventory := sess.stateMachine.Waiting()
	hasActions, hasEvents := len(sess.pendingActions) > 0, len(sess.pendingEvents)+len(sess.assignFailures) > 0
	sess.mu.Unlock()
	if closed {
		sess.cancel()
	}
	if session {
		sess.sessionWriter.Notify()
	}
	if writer := sess.inventoryWriter.Load(); inventory && writer != nil {
		writer.Notify()
	}
	sess.wakeWorkers(hasActions, hasEvents)
}

// Update is updateStateMachine for other packages.
func (sess *session) Update(update func(now time.Time, machine *link.Bridge)) {
	sess.updateStateMachine(func(now time.Time) { update(now, sess.stateMachine) })
}

// wakeWorkers wakes the action runner and the notifier if they have work.
func (sess *session) wakeWorkers(hasActions, hasEvents bool) {
	if hasActions {
		sess.actionWorker.Notify()
	}
	if hasEvents {
		sess.notifierWorker.Notify()
	}
}

// nextInventoryFrame returns the next inventory frame, or nil if there is none. It also dispatches actions, because
// taking a frame from the state machine can produce new ones.
func (sess *session) nextInventoryFrame() (frame *linkv1.InventoryDown) {
	sess.mu.Lock()
	sess.requestTick()
	frame = sess.stateMachine.NextInventory()
	sess.dispatchActions()
	hasActions, hasEvents := len(sess.pendingActions) > 0, len(sess.pendingEvents)+len(sess.assignFailures) > 0
	sess.mu.Unlock()
	sess.wakeWorkers(hasActions, hasEvents)
	return frame
}

// dispatchActions moves the state machine's actions to their queues. The caller holds the session lock.
func (sess *session) dispatchActions() {
	var accountsWithNewKinds []string
	for action := sess.stateMachine.NextAction(); action != nil; action = sess.stateMachine.NextAction() {
		switch act := action.(type) {
		case link.Hangup:
			// The session has ended, so discard the actions that have not started.
			sess.pendingActions, sess.hangup = nil, &act
		case link.Note:
			sess.applyEvent(act)
			if affectsKinds(act) {
				accountsWithNewKinds = append(accountsWithNewKinds, act.Account)
			}
		case link.RelistDone:
			sess.resyncs.Continue(time.Now(), sess.stateMachine, act.Response)
		case link.HandoverCheckDone:
			sess.handoverChecks.Deliver(act.Result)
		case link.Unassigned:
			if len(sess.assignFailures) < maxPendingEvents {
				sess.assignFailures = append(sess.assignFailures, act.Assigned)
			}
		case link.StoreFacts:
			sess.rememberAccessReport(act.Facts)
			sess.queueClusterInfo(act.Facts)
		default:
			sess.pendingActions = append(sess.pendingActions, action)
		}
	}
	// This comes last, because one frame can report many row groups.
	for _, account := range slices.Compact(accountsWithNewKinds) {
		sess.reconcileKinds(account, false)
	}
}

func affectsKinds(n link.Note) bool {
	switch n.What {
	case link.NoteAttached, link.NoteRemembered, link.NoteAgreed, link.NoteDiffers, link.NoteProgress:
		return true
	default:
		return false
	}
}

// maxPendingEvents limits a session's queued link.NoteDiscarded events and its queued assignment failures. Both are
// only informational, so they are dropped when their queue is full.
const maxPendingEvents = 1000

// applyEvent updates the session's account state from a state machine event, and queues the event for the notifier if
// needed. The caller holds the session lock.
func (sess *session) applyEvent(n link.Note) {
	sess.resyncs.Observe(n)
	sess.accounts.get(n.Account).repair.Observe(n)
	sess.reportDifference(n)
	sess.service.pending.observeEvent(n)
	sess.service.metrics.observeEvent(n)
	switch n.What {
	case link.NoteAccepted:
		sess.accounts.ensure(n.Account).isAccepted = true
	case link.NoteWithdrawn:
		sess.accounts.withdraw(n.Account)
		sess.pendingActions = append(sess.pendingActions, n) // Makes the action runner call giveUpCaching.
	case link.NoteAttached:
		state := sess.accounts.ensure(n.Account)
		state.rowGroups = rowGroupStates{}
		state.reportedKinds, state.hasReportedKinds = nil, false
		sess.markAttached(n)
		sess.restoreListFailures(n.Account)
		sess.restoreAccessReport(n.Account)
	case link.NoteContinued:
		sess.markAttached(n)
	case link.NoteDetached:
		sess.accounts.ensure(n.Account).epoch = 0
		sess.accounts.ensure(n.Account).repair = nil
		sess.pendingActions = append(sess.pendingActions, n) // Makes the action runner call giveUpCaching.
	case link.NoteStandby:
		sess.service.assigner.MarkChanged(n.Account)
		sess.accounts.ensure(n.Account).isOnStandby = true
		sess.accounts.ensure(n.Account).takeoverEpoch = 0
	case link.NoteDraining:
		sess.draining = true
	case link.NoteChecked:
		return
	case link.NoteProgress:
		sess.accounts.ensure(n.Account).setReportedKinds(n.PendingTypes)
		return
	case link.NoteRemembered:
		sess.setRowGroupInSync(n.Account, n.Group, n.Agreed)
		return
	case link.NoteAgreed:
		hasChanged := sess.setRowGroupInSync(n.Account, n.Group, true)
		if hasChanged && sess.accounts.get(n.Account).repair.MayHavePolledRows() {
			sess.pendingActions = append(sess.pendingActions, n) // Makes the action runner call deletePolledRows.
		}
		return
	case link.NoteDiffers:
		wasInSync := sess.accounts.get(n.Account).rowGroups.isInSync(catslink.RowGroupFromProto(n.Group))
		sess.setRowGroupInSync(n.Account, n.Group, false)
		if !wasInSync {
			return // Skip the log line: after an attach, thousands of row groups can differ.
		}
	case link.NoteDiscarded:
		if len(sess.pendingEvents) >= maxPendingEvents {
			return
		}
	default: // The remaining event types change no session state. They are only queued for the notifier.
	}
	sess.pendingEvents = append(sess.pendingEvents, n)
}

// markAttached records an attach. The caller holds the session lock.
func (sess *session) markAttached(n link.Note) {
	state := sess.accounts.ensure(n.Account)
	state.epoch = n.Epoch
	state.wasAttached = true
	state.isOnStandby = false
	state.takeoverEpoch = 0
}

// setRowGroupInSync records whether a row group matches the cluster, and reports whether that state changed. The caller
// holds the session lock.
func (sess *session) setRowGroupInSync(account string, g *linkv1.Group, inSync bool) bool {
	state := sess.accounts.ensure(account)
	if state.rowGroups == nil {
		state.rowGroups = rowGroupStates{}
	}
	group := unique.Make(catslink.RowGroupFromProto(g))
	before, known := state.rowGroups[group]
	state.rowGroups[group] = inSync
	return !known || before != inSync
}

// nextAction dequeues the next action for the action runner. It returns nil if the queue is empty.
func (sess *session) nextAction() link.Action {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if len(sess.pendingActions) == 0 {
		sess.pendingActions = nil
		return nil
	}
	action := sess.pendingActions[0]
	sess.pendingActions[0], sess.pendingActions = nil, sess.pendingActions[1:]
	return action
}

// takeEvents returns and clears the queued events.
func (sess *session) takeEvents() []link.Note {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	events := sess.pendingEvents
	sess.pendingEvents = nil
	return events
}

// takeClusterInfo returns and clears an account's pending cluster info. If nothing is pending, it returns nil and marks
// the account's write as finished, so that the next update from the agent starts a new write.
func (sess *session) takeClusterInfo(account string) *linkv1.Facts {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	f := sess.pendingClusterInfo[account]
	if f == nil {
		delete(sess.pendingClusterInfo, account)
		delete(sess.unsavedClusterInfo, account)
		return nil
	}
	sess.pendingClusterInfo[account] = nil
	return f
}

// requeueClusterInfo queues cluster info again after its write failed, unless a newer version has arrived in the
// meantime. It reports whether this is the first failure since the last successful write.
func (sess *session) requeueClusterInfo(f *linkv1.Facts) (first bool) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	account := f.GetAccount()
	if sess.pendingClusterInfo[account] == nil {
		sess.pendingClusterInfo[account] = f
	}
	_, known := sess.unsavedClusterInfo[account]
	sess.unsavedClusterInfo[account] = true
	sess.requestTick()
	return !known
}

// retryUnsavedClusterInfo queues another write for each account whose cluster info could not be stored. The caller
// holds the session lock.
func (sess *session) retryUnsavedClusterInfo() {
	for account, due := range sess.unsavedClusterInfo {
		if due && sess.hangup == nil {
			sess.unsavedClusterInfo[account] = false
			sess.pendingActions = append(sess.pendingActions, link.StoreFacts{Facts: sess.pendingClusterInfo[account]})
		}
	}
}

func (sess *session) servesAccount(account string) bool {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.accounts.get(account).isAccepted
}

// closeReason returns the code and reason with which the state machine ended the session. It returns empty strings if
// the state machine has not ended the session.
func (sess *session) closeReason() (code, reason string) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if sess.hangup == nil {
		return "", ""
	}
	return sess.hangup.Code.String(), sess.hangup.Reason
}
