package link

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// agentSession is the agent's side of one session.
type agentSession struct {
	liveness        livenessTracker
	welcome         *linkv1.Welcome
	inventoryCredit int
	auditInterval   time.Duration
	helloPending    bool
	// declarationPending is true if the accounts changed since they were last declared. clusterInfoPending is true if
	// any account may have unsent cluster information. syncStatusPending is true if any account may have unsent
	// comparison results.
	declarationPending bool
	// replacedAccounts holds the accounts whose records were replaced after they were declared. They are withdrawn and
	// then declared again, so that the bridge reattaches them.
	replacedAccounts   map[string]bool
	clusterInfoPending bool
	syncStatusPending  bool
	heartbeatPending   bool
	goodbyePending     bool
	drainRequest       *linkv1.Drain
	drainDeadline      time.Time
	ended              bool
	// pendingAssignmentRejections holds the unsent rejections of dynamic accounts that the bridge assigned.
	pendingAssignmentRejections []*linkv1.Assigned
	// pendingRelisted holds the unsent responses to Relist frames, at most one for each account.
	pendingRelisted []*linkv1.Relisted
	// runningHandoverChecks holds the checks that the host program has not finished, and pendingHandoverResults holds
	// the unsent results.
	runningHandoverChecks  []*linkv1.HandoverCheck
	pendingHandoverResults queue[*linkv1.HandoverCheckResult]
	sentPermissions        permissionList
}

func (s *agentSession) isOpen() bool { return s != nil && s.welcome != nil && !s.ended }

// Connected starts a session. Call it when a session stream has been opened.
func (a *Agent) Connected(now time.Time) {
	a.advanceClock(now)
	a.session = &agentSession{helloPending: true, clusterInfoPending: true}
	// Use WelcomeWait as the liveness timeout until the bridge's Welcome frame provides the heartbeat settings.
	a.session.liveness.reset(a.now, 0, a.cfg.WelcomeWait)
	for _, acc := range a.accountList {
		acc.disconnect()
		acc.clusterInfoPending = acc.clusterInfo != nil
	}
	a.operations.disconnect()
}

// Lost records that the session has ended, for any reason. The host program must not pass frames from that session to
// the Agent afterward.
func (a *Agent) Lost(now time.Time, _ string) {
	a.advanceClock(now)
	a.session = nil
	for _, acc := range a.accountList {
		acc.disconnect()
	}
	a.operations.disconnect()
}

// Goodbye starts a graceful shutdown. New operations are rejected, and running operations may finish. A Disconnect
// action follows if there is a session.
func (a *Agent) Goodbye(now time.Time, reason string) {
	a.advanceClock(now)
	if reason == "" {
		reason = "the agent is shutting down"
	}
	a.shutdownReason = reason
	a.operations.shutdown(reason)
	if a.session != nil {
		a.session.goodbyePending = true
	}
	a.closeIfDrained()
}

// ReceivedSession handles a frame from the session stream.
func (a *Agent) ReceivedSession(now time.Time, frame *linkv1.SessionDown) {
	a.advanceClock(now)
	s := a.session
	if s == nil || s.ended {
		return
	}
	s.liveness.recordFrame(a.now)
	if f := frame.GetClose(); f != nil {
		a.endSession(Disconnect{
			Code:       f.GetCode(),
			Reason:     f.GetReason(),
			RetryAfter: fromMilliseconds(uint64(f.GetRetryAfterMs())),
			Final:      f.GetCode() == linkv1.Close_CODE_REFUSED,
		})
		return
	}
	if s.welcome == nil {
		a.receiveWelcome(frame.GetWelcome())
		return
	}
	switch f := frame.GetFrame().(type) {
	case *linkv1.SessionDown_Welcome:
		a.closeWithProtocolError("the bridge sent a second welcome")
	case *linkv1.SessionDown_Verdict:
		a.receiveAccountDecision(f.Verdict)
	case *linkv1.SessionDown_Attached:
		if acc := a.declaredAccount(f.Attached.GetAccount()); acc != nil {
			acc.handleAttached(a, f.Attached)
		}
	case *linkv1.SessionDown_Survey:
		if acc := a.attachedAccount(f.Survey.GetAccount(), f.Survey.GetEpoch()); acc != nil {
			acc.handleStoredGroups(a, f.Survey)
		}
	case *linkv1.SessionDown_Detached:
		if acc := a.declaredAccount(f.Detached.GetAccount()); acc != nil {
			acc.handleDetached(a, f.Detached)
		}
	case *linkv1.SessionDown_Relist:
		if a.declaredAccount(f.Relist.GetAccount()) != nil {
			a.emit(StartRelist{Request: f.Relist})
		}
	case *linkv1.SessionDown_HandoverCheck:
		a.receiveHandoverCheck(f.HandoverCheck)
	case *linkv1.SessionDown_Assign:
		a.handleAssign(f.Assign)
	case *linkv1.SessionDown_Withdraw:
		a.emit(DropAccount{Account: f.Withdraw.GetAccount()})
	case *linkv1.SessionDown_Drain:
		a.receiveDrain(f.Drain)
	}
}

// receiveWelcome opens the session if the versions are compatible. Both sides check compatibility, because either may
// be the newer one.
func (a *Agent) receiveWelcome(w *linkv1.Welcome) {
	s := a.session
	switch bridge := Capability(w.GetCapability()); {
	case w == nil:
		a.closeWithProtocolError("the bridge's first frame was neither welcome nor close")
		return
	case bridge < a.cfg.MinimumCapability:
		a.endSession(Disconnect{Code: linkv1.Close_CODE_REFUSED, Final: true, Reason: fmt.Sprintf(
			"bridge %q has capability level %d, but this agent requires at least %d; upgrade the bridge", w.GetBridge(), bridge,
			a.cfg.MinimumCapability)})
		return
	case w.GetCatsFormat() < a.cfg.OldestFormat || w.GetCatsFormat() > a.cfg.Format:
		a.endSession(Disconnect{Code: linkv1.Close_CODE_REFUSED, Final: true, Reason: fmt.Sprintf(
			"bridge %q uses cache format %d, but this agent supports %d to %d; upgrade whichever is older", w.GetBridge(),
			w.GetCatsFormat(), a.cfg.OldestFormat, a.cfg.Format)})
		return
	}
	s.welcome = w
	s.auditInterval = fromMilliseconds(uint64(w.GetAuditIntervalMs()))
	s.inventoryCredit = clampInt(w.GetInventoryCredit())
	s.liveness.reset(a.now, fromMilliseconds(uint64(w.GetHeartbeatIntervalMs())),
		fromMilliseconds(uint64(w.GetSilenceMs())))
	s.declarationPending = s.declarationPending || len(a.pendingRemovals) > 0
	a.emit(OpenStreams{Secret: w.GetSessionSecret()})
}

// receiveAccountDecision handles the bridge's decision to accept, reject or remove one account. If the account is
// accepted, an Attached frame follows unless another agent caches the account.
func (a *Agent) receiveAccountDecision(v *linkv1.AccountVerdict) {
	if v.GetRemoved() {
		a.pendingRemovals = removeName(a.pendingRemovals, v.GetAccount())
		return
	}
	acc := a.declaredAccount(v.GetAccount())
	if acc == nil {
		return // The agent no longer declares the account.
	}
	if v.GetAccepted() {
		acc.offeredSettings = nil // The host program declares the inherited settings from now on.
		policy := v.GetCache()
		if policy == nil {
			policy = &linkv1.CachePolicy{} // Without a policy, the defaults apply.
		}
		settings := v.GetSettings()
		if settings == nil {
			settings = &linkv1.AccountSettings{}
		}
		a.operations.setAccountLimit(a.now, acc.name, int(settings.GetOperationsAtOnce()))
		a.emit(Configure{Account: acc.name, Settings: settings, Inherited: v.GetInherited()})
		acc.setCachePolicy(a, policy) // This starts the watches, which need the bound cluster from the settings.
		a.emit(Note{What: NoteAccepted, Account: acc.name})
		return
	}
	// The account will not be attached in this session, so keep the records up to date without filling the outbox.
	acc.markStandby(a)
	a.resendClusterInfo(acc) // The bridge may have deleted it with the account.
	a.rememberOfferedSettings(acc, v.GetInherited())
	a.emit(Note{What: NoteRefused, Account: acc.name, Reason: v.GetReason(), IsWaiting: v.GetWaiting()})
}

func (a *Agent) receiveDrain(d *linkv1.Drain) {
	if a.session.drainRequest != nil {
		return
	}
	a.session.drainRequest = d
	a.session.drainDeadline = a.now.Add(fromMilliseconds(uint64(d.GetGraceMs())))
	a.emit(Note{What: NoteDraining, Reason: d.GetReason()})
	a.closeIfDrained()
}

// closeIfDrained ends a session that is draining or shutting down, once all operations are complete and all inventory
// frames are acknowledged. After the grace period, it ends the session even if work remains. Unfinished operations keep
// running and are resumed in the next session.
func (a *Agent) closeIfDrained() {
	s := a.session
	if s == nil || s.ended || (s.drainRequest == nil && a.shutdownReason == "") {
		return
	}
	d := Disconnect{Code: linkv1.Close_CODE_DRAINED, Reason: a.shutdownReason}
	if s.drainRequest != nil {
		d.Addresses = s.drainRequest.GetAddresses()
		d.Reason = s.drainRequest.GetReason()
	}
	// An operation that the bridge sent before it read Goodbye may still be in flight, so wait for the bridge to drain
	// or close the session.
	drained := s.drainRequest != nil && a.operations.isIdle() && a.allAcknowledged()
	if !s.isOpen() || drained || s.drainRequest != nil && !a.now.Before(s.drainDeadline) {
		s.goodbyePending = true
		a.endSession(d)
	}
}

func (a *Agent) allAcknowledged() bool {
	for _, acc := range a.accountList {
		if acc.phase == phaseAttached && len(acc.outbox.unackedFrames) > 0 {
			return false
		}
	}
	return true
}

// tickSession schedules heartbeats and detects the liveness timeout, which is the only sign of a half-open connection.
func (a *Agent) tickSession() {
	s := a.session
	if s == nil || s.ended {
		return
	}
	if s.liveness.hasTimedOut(a.now) {
		a.endSession(Disconnect{Code: linkv1.Close_CODE_SILENCE,
			Reason: fmt.Sprintf("no data received from the bridge for %s", a.now.Sub(s.liveness.lastReceivedAt))})
		return
	}
	s.heartbeatPending = s.heartbeatPending || s.liveness.recordHeartbeatIfDue(a.now)
	a.closeIfDrained()
}

// closeWithProtocolError ends the session because the bridge violated the protocol.
func (a *Agent) closeWithProtocolError(reason string) {
	a.endSession(Disconnect{Code: linkv1.Close_CODE_PROTOCOL, Reason: reason})
}

// endSession stops the session and asks the host program to close it. After that, incoming frames are ignored and only
// a pending Goodbye is sent.
func (a *Agent) endSession(d Disconnect) {
	if a.session == nil || a.session.ended {
		return
	}
	a.session.ended = true
	a.emit(d)
}

// NextSession returns the next frame for the session stream, or nil if there is none.
func (a *Agent) NextSession() *linkv1.SessionUp {
	s := a.session
	switch {
	case !s.hasPendingFrames():
		return nil
	case s.helloPending && !s.ended:
		s.helloPending = false
		return &linkv1.SessionUp{Frame: &linkv1.SessionUp_Hello{Hello: a.buildHello()}}
	case s.welcome == nil:
		return nil
	case s.heartbeatPending && !s.ended:
		s.heartbeatPending = false
		return &linkv1.SessionUp{Frame: &linkv1.SessionUp_Heartbeat{Heartbeat: &linkv1.Heartbeat{
			Number: s.liveness.heartbeatCount}}}
	case len(s.replacedAccounts) > 0 && s.declarationPending && !s.ended:
		list := &linkv1.Accounts{Accounts: a.accountsToDeclare(s.replacedAccounts), Removed: append([]string(nil),
			a.pendingRemovals...)}
		s.replacedAccounts = nil
		return &linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: list}}
	case s.declarationPending && !s.ended:
		s.declarationPending = false
		list := &linkv1.Accounts{Accounts: a.accountsToDeclare(nil), Removed: append([]string(nil),
			a.pendingRemovals...)}
		return &linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: list}}
	case len(s.pendingAssignmentRejections) > 0 && !s.ended:
		var rejection *linkv1.Assigned
		rejection, s.pendingAssignmentRejections = s.pendingAssignmentRejections[0], s.pendingAssignmentRejections[1:]
		return &linkv1.SessionUp{Frame: &linkv1.SessionUp_Assigned{Assigned: rejection}}
	case len(s.pendingRelisted) > 0 && !s.ended:
		var response *linkv1.Relisted
		response, s.pendingRelisted = s.pendingRelisted[0], s.pendingRelisted[1:]
		return &linkv1.SessionUp{Frame: &linkv1.SessionUp_Relisted{Relisted: response}}
	case s.pendingHandoverResults.len() > 0 && !s.ended:
		result, _ := s.pendingHandoverResults.pop()
		return &linkv1.SessionUp{Frame: &linkv1.SessionUp_HandoverCheckResult{HandoverCheckResult: result}}
	case s.goodbyePending:
		s.goodbyePending = false
		reason := a.shutdownReason
		if reason == "" {
			reason = "drained"
		}
		return &linkv1.SessionUp{Frame: &linkv1.SessionUp_Goodbye{Goodbye: &linkv1.Goodbye{Reason: reason}}}
	case s.clusterInfoPending && !s.ended:
		if facts := a.nextClusterInfoFrame(); facts != nil {
			return facts
		}
	}
	if s.syncStatusPending && !s.ended {
		return a.nextSyncStatusFrame()
	}
	return nil
}

func (a *Agent) nextSyncStatusFrame() *linkv1.SessionUp {
	for _, acc := range a.accountList {
		// After a resumed attach, the pending types come first, because the earlier results alone can look complete.
		// Otherwise they come last, because they can announce that all results are known.
		hasEmptyGroups := len(acc.unreportedEmptyGroups) > 0
		if acc.progress.isUnsent && (acc.syncStatusPending || !hasEmptyGroups) {
			return &linkv1.SessionUp{Frame: &linkv1.SessionUp_SyncProgress{SyncProgress: acc.buildProgress()}}
		}
		if acc.syncStatusPending || hasEmptyGroups {
			return &linkv1.SessionUp{Frame: &linkv1.SessionUp_Compared{Compared: acc.buildSyncStatus()}}
		}
	}
	a.session.syncStatusPending = false
	return nil
}

// maxPendingAssignmentRejections limits the unsent rejections of dynamic accounts. If a rejection is dropped, the
// bridge assigns the account again.
const maxPendingAssignmentRejections = 10_000

// RejectAssignment rejects a dynamic account that was assigned to the agent. If the session has ended, nothing is sent,
// and the next bridge assigns the account again.
func (a *Agent) RejectAssignment(now time.Time, rejection *linkv1.Assigned) {
	a.advanceClock(now)
	if s := a.session; s != nil && s.welcome != nil &&
		len(s.pendingAssignmentRejections) < maxPendingAssignmentRejections {
		s.pendingAssignmentRejections = append(s.pendingAssignmentRejections, rejection)
	}
}

func (a *Agent) nextClusterInfoFrame() *linkv1.SessionUp {
	for _, acc := range a.accountList {
		if acc.clusterInfoPending {
			acc.clusterInfoPending = false
			return a.session.clusterInfoFrame(acc.clusterInfo)
		}
	}
	a.session.clusterInfoPending = false
	return nil
}

func (s *agentSession) clusterInfoFrame(facts *linkv1.Facts) *linkv1.SessionUp {
	facts = s.sentPermissions.omitFrom(facts)
	return &linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{Facts: facts}}
}

// buildHello returns the Hello frame, which includes the last epoch of each account. The bridge compares those epochs
// with the fences in the database. If no other process has attached an account since, the agent resumes caching it
// without a full comparison.
func (a *Agent) buildHello() *linkv1.Hello {
	h := &linkv1.Hello{
		Capability:        uint32(a.cfg.Capability),
		MinimumCapability: uint32(a.cfg.MinimumCapability),
		CatsFormat:        a.cfg.OldestFormat,
		NewestCatsFormat:  a.cfg.Format,
		Agent:             a.cfg.Agent,
		Accounts:          a.accountsToDeclare(nil),
	}
	a.session.declarationPending, a.session.replacedAccounts = false, nil
	for _, acc := range a.accountList {
		if acc.epoch > 0 {
			h.Resumes = append(h.Resumes, &linkv1.Resume{Account: acc.name, Epoch: acc.epoch,
				Anew: !acc.canResumeAttach})
		}
	}
	// Also report the epochs of accounts that the agent no longer serves, because those accounts may be added again
	// during the session.
	for _, name := range sortedNames(a.removedAccountEpochs) {
		if a.accounts[name] == nil {
			h.Resumes = append(h.Resumes, &linkv1.Resume{Account: name, Epoch: a.removedAccountEpochs[name],
				Anew: true})
		}
	}
	if proto.Size(h) > a.cfg.HelloBytes {
		h.Accounts, h.AccountsFollow, a.session.declarationPending = nil, true, true
	}
	return h
}

func fromMilliseconds(ms uint64) time.Duration {
	const maxMilliseconds = uint64(365 * 24 * time.Hour / time.Millisecond)
	return time.Duration(min(ms, maxMilliseconds)) * time.Millisecond
}

func clampInt(n uint64) int { return int(min(n, 1<<40)) }
