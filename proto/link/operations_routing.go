package link

import (
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"
)

// This file routes operations to sessions.

func (o *Operations) ensureSession(id string) *operationSession {
	s := o.sessions[id]
	if s == nil {
		s = &operationSession{id: id, accounts: make(map[string]bool)}
		o.sessions[id] = s
	}
	return s
}

// enqueue queues a frame for a session.
func (o *Operations) enqueue(s *operationSession, l queuedFrame) {
	s.sendQueue.push(l)
	if !s.inReadyQueue {
		s.inReadyQueue = true
		o.readySessions.push(s)
	}
}

// NextReady returns a session for which Next may have new frames. ok is false if there is no such session. After each
// call that changes the Operations, call NextReady until ok is false.
func (o *Operations) NextReady() (session string, ok bool) {
	s, ok := o.readySessions.pop()
	if !ok {
		return "", false
	}
	s.inReadyQueue = false
	return s.id, true
}

// SetCapability records the level of a session's agent. Call it before Open.
func (o *Operations) SetCapability(session string, level Capability) {
	o.ensureSession(session).capability = level
}

// Open records that a session's operations stream is open. The instance argument identifies the agent process.
func (o *Operations) Open(now time.Time, session, instance string) {
	s := o.ensureSession(session)
	if !s.streamOpen {
		s.streamOpen, s.openedAt, s.instance = true, now, instance
		o.sessionsByInstance[instance] = append(o.sessionsByInstance[instance], s)
	}
	o.assignAll(now)
}

func addSession(index map[string][]*operationSession, key string, s *operationSession) {
	list := index[key]
	pos := sort.Search(len(list), func(i int) bool { return list[i].id >= s.id })
	if pos < len(list) && list[pos] == s {
		return
	}
	list = append(list, nil)
	copy(list[pos+1:], list[pos:])
	list[pos] = s
	index[key] = list
}

func removeSession(index map[string][]*operationSession, key string, s *operationSession) {
	list := index[key]
	for i := range list {
		if list[i] == s {
			list = append(list[:i], list[i+1:]...)
			break
		}
	}
	if len(list) == 0 {
		delete(index, key)
	} else {
		index[key] = list
	}
}

// Serve records that a session accepts operations for the account. Call it when the bridge accepts the account
// (NoteAccepted). Call it again with preferred set to true when the session starts caching the account (NoteAttached or
// NoteContinued), so that this session is chosen first.
func (o *Operations) Serve(now time.Time, session, account string, preferred bool) {
	s := o.ensureSession(session)
	s.accounts[account] = preferred
	addSession(o.sessionsByAccount, account, s)
	o.assignAll(now)
}

// Withdraw records that a session no longer accepts operations for the account. Operations that were already sent
// continue.
func (o *Operations) Withdraw(now time.Time, session, account string) {
	if s := o.sessions[session]; s != nil {
		delete(s.accounts, account)
		removeSession(o.sessionsByAccount, account, s)
		o.reassignUnsent(now, s, func(op *openOperation) bool { return op.Account == account })
	}
}

// Drain stops routing new operations to the session. Operations that were already sent may finish.
func (o *Operations) Drain(now time.Time, session string) {
	if s := o.sessions[session]; s != nil {
		s.draining = true
		o.reassignUnsent(now, s, func(*openOperation) bool { return true })
	}
}

// EndSessionWaits ends the operations that wait for a session, now or after their session has stopped taking them.
func (o *Operations) EndSessionWaits(now time.Time) {
	for _, op := range o.operationList {
		op.sessionWaitDeadline = now
	}
	o.Tick(now)
}

// Returned records that another bridge, which relays operations to the agent, did not forward an operation's Start
// frame. The session argument identifies that relay. The operation reverts to the state that it had before the frame
// was sent, and the relay gets no new operations.
func (o *Operations) Returned(now time.Time, session, wire string) {
	s := o.sessions[session]
	if s == nil {
		return
	}
	s.draining, s.relayStopped = true, true
	if op := o.byWireID[wire]; op != nil && op.session == s && op.startSent {
		o.interrupt(now, op)
		if op.startFrameWasFirst {
			o.markNotStarted(op)
			op.sentAt = time.Time{}
		}
		if op.startFrameWasFirst && op.canceled {
			o.finish(op, notStartedOutcome("canceled before it started: "+op.cancelReason), false)
		}
	}
	o.reassignUnsent(now, s, func(*openOperation) bool { return true })
}

// reassignUnsent reassigns the session's matching operations whose Start frame has not been sent.
func (o *Operations) reassignUnsent(now time.Time, s *operationSession, matches func(*openOperation) bool) {
	for _, op := range o.operationList {
		if op.session == s && !op.startSent && matches(op) {
			o.unassign(op)
		}
	}
	o.assignAll(now)
}

// Lost records that a session's streams have closed. It does not affect newer sessions of the same agent.
func (o *Operations) Lost(now time.Time, session string) {
	s := o.sessions[session]
	if s == nil {
		return
	}
	delete(o.sessions, session)
	removeSession(o.sessionsByInstance, s.instance, s)
	for account := range s.accounts {
		removeSession(o.sessionsByAccount, account, s)
	}
	for _, op := range o.operationList {
		if op.session == s {
			o.interrupt(now, op)
		}
	}
	o.assignAll(now)
}

// unassign removes an operation from its session.
func (o *Operations) unassign(op *openOperation) {
	if op.session != nil {
		op.session.operationCount--
	}
	op.session, op.startSent = nil, false
}

// interrupt handles the loss of an operation's session. A started operation then waits for its agent process to
// reconnect.
func (o *Operations) interrupt(now time.Time, op *openOperation) {
	o.unassign(op)
	op.interruptedAt = now
}

// markNotStarted allows any process to start the operation. The caller must be certain that no process has started it,
// or that running it twice is harmless.
func (o *Operations) markNotStarted(op *openOperation) {
	o.unassign(op)
	op.agentInstance = ""
}

// Busy reports whether the session has open operations or queued frames.
func (o *Operations) Busy(session string) bool {
	s := o.sessions[session]
	return s != nil && s.streamOpen && (s.operationCount > 0 || s.sendQueue.len() > 0)
}

func (o *Operations) assignAll(now time.Time) {
	for _, op := range o.operationList {
		o.assign(now, op)
	}
	o.removeFinished()
}

// assign gives an unassigned operation to an eligible session, if there is one.
func (o *Operations) assign(now time.Time, op *openOperation) {
	if op.session != nil || op.done {
		return
	}
	s := o.pickSession(now, op)
	if s == nil {
		return
	}
	if op.agentInstance != "" && s.instance != op.agentInstance {
		// Another agent process started this read. Wait for that process to reconnect during the grace period. After
		// that, restart the read in session s, unless output has already been delivered.
		if now.Before(op.interruptedAt.Add(o.cfg.Grace)) {
			return
		}
		if op.receivedBytes > 0 {
			o.finish(op, resultLostOutcome("the agent disconnected while sending the output"), false)
			return
		}
		o.markNotStarted(op)
	}
	if op.agentInstance == "" && s.capability < op.MinimumCapability {
		o.finish(op, notStartedOutcome(fmt.Sprintf("the agent has capability level %d, but the operation requires %d; "+
			"upgrade the agent", s.capability, op.MinimumCapability)), false)
		return
	}
	op.session, op.startSent = s, false
	s.operationCount++
	o.enqueue(s, queuedFrame{kind: frameStart, op: op, wireID: op.wireID})
}

// pickSession returns the best session for an operation, or nil. It prefers the process that started the operation, and
// never picks another process for a started mutation.
func (o *Operations) pickSession(now time.Time, op *openOperation) *operationSession {
	if op.agentInstance != "" {
		if s := o.pickResumeSession(now, op); s != nil || op.Mutation {
			return s
		}
	}
	var best *operationSession
	for _, s := range o.sessionsByAccount[op.Account] {
		switch {
		case !s.streamOpen || s.draining || op.canceled || op.rejectionsByInstance[s.instance] != nil:
		case op.Session != "" && s.id != op.Session && !strings.HasSuffix(s.id, "/"+op.Session):
		case best == nil, best.capability < op.MinimumCapability:
			best = s
		case s.capability < op.MinimumCapability:
		case op.Spread || s.accounts[op.Account] == best.accounts[op.Account]:
			if s.operationCount < best.operationCount {
				best = s
			}
		case s.accounts[op.Account]:
			best = s
		}
	}
	return best
}

// pickResumeSession returns a session of the agent process that received the operation. It prefers a session that
// serves the account.
//
// A session that has not declared the account within the grace period is the fallback, because its process may still
// have the result. fillStartFrame sends only the operation's ID to such a session.
func (o *Operations) pickResumeSession(now time.Time, op *openOperation) (withdrawn *operationSession) {
	sessions := o.sessionsByInstance[op.agentInstance]
	for i := len(sessions) - 1; i >= 0; i-- {
		s := sessions[i]
		_, serves := s.accounts[op.Account]
		switch {
		case s.relayStopped:
		case serves:
			return s
		case withdrawn == nil && !now.Before(s.openedAt.Add(o.cfg.Grace)):
			withdrawn = s
		}
	}
	return withdrawn
}

// Serves reports whether the session accepts operations for the account.
func (o *Operations) Serves(session, account string) bool {
	s := o.sessions[session]
	if s == nil {
		return false
	}
	_, serves := s.accounts[account]
	return serves
}

// Unserved returns the sorted, unique names of the accounts with an operation that is waiting for a session.
func (o *Operations) Unserved() []string {
	waiting := make(map[string]bool)
	for _, op := range o.operationList {
		if op.session == nil && !op.done {
			waiting[op.Account] = true
		}
	}
	accounts := make([]string, 0, len(waiting))
	for account := range waiting {
		accounts = append(accounts, account)
	}
	slices.Sort(accounts)
	return accounts
}

// HasOperation reports whether wireID belongs to an open operation.
func (o *Operations) HasOperation(wireID string) bool { return o.byWireID[wireID] != nil }

// isServed reports whether a session with an open stream serves the account.
func (o *Operations) isServed(account string) bool {
	for _, s := range o.sessionsByAccount[account] {
		if s.streamOpen {
			return true
		}
	}
	return false
}
