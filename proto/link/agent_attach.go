package link

import (
	"fmt"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file moves an account of the agent through its attach phases.

// disconnect handles the loss of the session. Nothing may be sent until the next attach, and unacknowledged changes
// stay in the outbox.
func (acc *agentAccount) disconnect() {
	// This also ends standby, because the next bridge may attach the account to this agent.
	acc.markWaitingForAttach()
	acc.highestSessionEpoch, acc.syncStatusPending, acc.unreportedEmptyGroups = 0, false, nil
	acc.progress = syncProgress{}
}

// markWaitingForAttach moves the account to phaseWaitingForAttach, in which changes are buffered for the next attach.
func (acc *agentAccount) markWaitingForAttach() { acc.phase = phaseWaitingForAttach }

// markStandby moves the account to phaseStandby. It empties the outbox, because the next attach compares every row
// group anyway.
func (acc *agentAccount) markStandby(a *Agent) {
	acc.clearOutbox(a)
	acc.phase, acc.canResumeAttach = phaseStandby, false
	acc.emitPendingPolicy(a)
}

// setCachePolicy applies the cache policy from the bridge. The account's first policy starts the initial list, so it is
// delayed by up to SurveyWait until the bridge has listed the stored row groups.
func (acc *agentAccount) setCachePolicy(a *Agent, policy *linkv1.CachePolicy) {
	acc.pendingCachePolicy = policy
	if acc.cachePolicyEmitted {
		acc.emitPendingPolicy(a)
		return
	}
	acc.storedGroupsDeadline = a.now.Add(a.cfg.SurveyWait)
}

// emitPendingPolicy passes the pending cache policy, if any, to the host program in a CacheBy action.
func (acc *agentAccount) emitPendingPolicy(a *Agent) {
	if acc.pendingCachePolicy != nil {
		a.emit(CacheBy{Account: acc.name, Policy: acc.pendingCachePolicy})
		acc.pendingCachePolicy, acc.cachePolicyEmitted = nil, true
	}
}

// handleAttached processes the frame that attaches the account to this agent. Epochs only increase, so a frame with an
// older epoch is stale.
func (acc *agentAccount) handleAttached(a *Agent, f *linkv1.Attached) {
	if f.GetEpoch() == 0 {
		a.closeWithProtocolError(fmt.Sprintf("the bridge attached account %q at epoch 0", acc.name))
		return
	}
	if f.GetEpoch() <= acc.highestSessionEpoch {
		return
	}
	acc.highestSessionEpoch = f.GetEpoch()
	continues := f.GetContinues() && acc.canResumeAttach
	acc.markAttached(a, f.GetEpoch(), continues)
	kind := NoteAttached
	if continues {
		kind = NoteContinued
		acc.syncStatusPending, a.session.syncStatusPending = true, true
		acc.emitPendingPolicy(a) // Do not wait for the list of stored row groups, which a resumed attach does not get.
	}
	a.emit(Note{What: kind, Account: acc.name, Epoch: acc.epoch})
}

// markAttached requeues all unacknowledged changes under the new epoch. Comparisons resume if no other process
// attached the account in the meantime. Otherwise every row group is compared from scratch.
func (acc *agentAccount) markAttached(a *Agent, epoch uint64, continues bool) {
	acc.phase, acc.canResumeAttach, acc.epoch, acc.lastSentSeq = phaseAttached, true, epoch, 0
	before := acc.outbox.totalBytes
	acc.outbox.requeue()
	a.outboxBytes += acc.outbox.totalBytes - before
	acc.groupSendingPages, acc.resyncQueue = nil, nil
	acc.unreportedEmptyGroups = nil
	if !continues {
		acc.lastFullAttachAt = a.now
	}
	acc.storedGroupsKnown, acc.sendIncompleteLogicalTypes = acc.storedGroupsKnown &&
		continues, acc.sendIncompleteLogicalTypes && continues
	acc.logicalTypesDeadline = a.now.Add(a.cfg.LogicalWait)
	for _, g := range acc.groupList {
		acc.clearRequestedItems(g)
		g.resetAfterAttach(a.now, continues)
		g.resumeAudits(a)
		if g.stage == stageNotCompared {
			g.nextCheckAt = time.Time{}
		}
	}
	acc.scheduleCompleteGroups(a)
	if acc.sendIncompleteLogicalTypes {
		acc.resendIncompleteLogicalTypes(a)
	}
	acc.progress = syncProgress{}
	acc.reportProgress(a)
}

// buildSyncStatus returns the frame that reports which row groups are in sync. The frame lists the row groups that were
// compared before this session, and the empty row groups that needed no digest. It omits row groups that were never
// compared.
func (acc *agentAccount) buildSyncStatus() *linkv1.Compared {
	report := &linkv1.Compared{Account: acc.name, Epoch: acc.epoch, Agreed: acc.unreportedEmptyGroups}
	acc.unreportedEmptyGroups = nil
	if !acc.syncStatusPending {
		return report
	}
	acc.syncStatusPending, report.Agreed = false, nil
	for _, g := range acc.groupList {
		switch {
		case g.confirmedInSync:
			report.Agreed = append(report.Agreed, g.protoGroup)
		case g.stage != stageNotCompared && g.stage != stageInSync:
			report.Open = append(report.Open, g.protoGroup)
		}
	}
	return report
}

// handleDetached processes the frame that ends the caching of the account. Epoch 0 in the frame means that another
// agent caches the account, so this agent goes on standby. Any other epoch ends the current attach only if it is the
// current epoch. In that case the outbox is kept for the next attach.
func (acc *agentAccount) handleDetached(a *Agent, f *linkv1.Detached) {
	switch {
	case f.GetEpoch() == 0:
		acc.markStandby(a)
		a.emit(Note{What: NoteStandby, Account: acc.name, Reason: f.GetReason()})
	case acc.phase == phaseAttached && f.GetEpoch() == acc.epoch:
		acc.markWaitingForAttach()
		a.emit(Note{What: NoteDetached, Account: acc.name, Epoch: acc.epoch, Reason: f.GetReason()})
	}
}
