package link

import (
	"slices"
	"sort"
	"time"
)

// This file decides which session has an operation.

func (o *Operations) ensureSession(id string) *operationSession {
	s := o.sessions[id]
	if s == nil {
		s = &operationSession{id: id, accounts: make(map[string]bool)}
		o.sessions[id] = s
	}
	return s
}

// line puts something in line for a session.
func (o *Operations) enqueue(s *operationSession, l queuedFrame) {
	s.sendQueue.push(l)
	if !s.inReadyQueue {
		s.inReadyQueue = true
		o.readySessions.push(s)
	}
}

// NextReady returns a session for whose stream Next may have a frame, each once after it got some; false when there is
// none. Ask after each input, until there is none.
func (o *Operations) NextReady() (session string, ok bool) {
	s, ok := o.readySessions.pop()
	if !ok {
		return "", false
	}
	s.inReadyQueue = false
	return s.id, true
}

// Open tells that a session's operations stream is up. Instance is the agent process's.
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

// Serve tells that a session takes operations for the account (NoteAccepted); the preferred one (NoteAttached,
// NoteContinued) comes first.
func (o *Operations) Serve(now time.Time, session, account string, preferred bool) {
	s := o.ensureSession(session)
	s.accounts[account] = preferred
	addSession(o.sessionsByAccount, account, s)
	o.assignAll(now)
}

// Withdraw tells that a session no longer takes operations for the account. What it has goes on.
func (o *Operations) Withdraw(now time.Time, session, account string) {
	if s := o.sessions[session]; s != nil {
		delete(s.accounts, account)
		removeSession(o.sessionsByAccount, account, s)
		o.reassignUnsent(now, s, func(op *openOperation) bool { return op.Account == account })
	}
}

// Drain tells that nothing new shall go to the session; what it has may finish.
func (o *Operations) Drain(now time.Time, session string) {
	if s := o.sessions[session]; s != nil {
		s.draining = true
		o.reassignUnsent(now, s, func(*openOperation) bool { return true })
	}
}

// Returned tells that a session of another bridge handed an operation's Start not on, and takes nothing new: the
// operation is as it was before.
func (o *Operations) Returned(now time.Time, session, wireID string) {
	s := o.sessions[session]
	if s == nil {
		return
	}
	s.draining, s.returnsOperations = true, true
	if op := o.byWireID[wireID]; op != nil && op.session == s && op.startSent {
		o.interrupt(now, op)
		if op.firstStart {
			o.becomeUnstarted(op)
			op.sentAt = time.Time{}
		}
		if op.firstStart && op.canceled {
			o.finish(op, notStartedOutcome("canceled before it started: "+op.cancelReason), false)
		}
	}
	o.reassignUnsent(now, s, func(*openOperation) bool { return true })
}

// recall gives operations elsewhere that were not handed out yet.
func (o *Operations) reassignUnsent(now time.Time, s *operationSession, matches func(*openOperation) bool) {
	for _, op := range o.operationList {
		if op.session == s && !op.startSent && matches(op) {
			o.unassign(op)
		}
	}
	o.assignAll(now)
}

// Lost tells that a session's streams are gone. It touches nothing of a newer session of the same agent.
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

// unassign takes an operation from its session.
func (o *Operations) unassign(op *openOperation) {
	if op.session != nil {
		op.session.load--
	}
	op.session, op.startSent = nil, false
}

// interrupt is the loss of an operation's session. If its process has begun it, that is waited for.
func (o *Operations) interrupt(now time.Time, op *openOperation) {
	o.unassign(op)
	op.interruptedAt = now
}

// becomeUnbegun gives any process the right to begin an operation. It has to be certain that none has begun it, or that
// beginning it twice does no harm.
func (o *Operations) becomeUnstarted(op *openOperation) {
	o.unassign(op)
	op.instance = ""
}

// Busy reports whether operations of the session are open, or frames for it are due.
func (o *Operations) Busy(session string) bool {
	s := o.sessions[session]
	return s != nil && s.streamOpen && (s.load > 0 || s.sendQueue.len() > 0)
}

func (o *Operations) assignAll(now time.Time) {
	for _, op := range o.operationList {
		o.assign(now, op)
	}
	o.compact()
}

// assign gives an operation that has no session to one, if one may have it.
func (o *Operations) assign(now time.Time, op *openOperation) {
	if op.session != nil || op.done {
		return
	}
	s := o.pickSession(now, op)
	if s == nil {
		return
	}
	if op.instance != "" && s.instance != op.instance {
		// A read that another process began. Once output was delivered, only that process could go on with it.
		if now.Before(op.interruptedAt.Add(o.cfg.Grace)) {
			return
		}
		if op.receivedBytes > 0 {
			o.finish(op, resultLostOutcome("the agent disconnected while sending the output"), false)
			return
		}
		o.becomeUnstarted(op)
	}
	op.session, op.startSent = s, false
	s.load++
	o.enqueue(s, queuedFrame{kind: startLine, op: op, wireID: op.wireID})
}

// pick chooses the session that may have an operation: the process that began it if it is there; for what nobody else
// may begin, none but that.
func (o *Operations) pickSession(now time.Time, op *openOperation) *operationSession {
	if op.instance != "" {
		if s := o.pickResumeSession(now, op); s != nil || op.Mutation {
			return s
		}
	}
	var best *operationSession
	for _, s := range o.sessionsByAccount[op.Account] {
		switch {
		case !s.streamOpen || s.draining || op.canceled || op.rejectedBy[s.instance] != nil:
		case best == nil:
			best = s
		case op.Spread || s.accounts[op.Account] == best.accounts[op.Account]:
			if s.load < best.load {
				best = s
			}
		case s.accounts[op.Account]:
			best = s
		}
	}
	return best
}

// again finds the session in which the process that was given an operation is asked for it once more: one that serves
// the account. A process that has not declared it within the grace serves it no longer, and still has the result: it is
// asked by the id alone (start).
func (o *Operations) pickResumeSession(now time.Time, op *openOperation) (withdrawn *operationSession) {
	sessions := o.sessionsByInstance[op.instance]
	for i := len(sessions) - 1; i >= 0; i-- {
		s := sessions[i]
		_, serves := s.accounts[op.Account]
		switch {
		case s.returnsOperations:
		case serves:
			return s
		case withdrawn == nil && !now.Before(s.openedAt.Add(o.cfg.Grace)):
			withdrawn = s
		}
	}
	return withdrawn
}

// Serves tells whether the session takes operations for the account.
func (o *Operations) Serves(session, account string) bool {
	s := o.sessions[session]
	if s == nil {
		return false
	}
	_, serves := s.accounts[account]
	return serves
}

// Unserved lists the accounts, each once and sorted, that have an operation which waits for a session.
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

// Knows tells whether an id on the wire is one of these operations.
func (o *Operations) Knows(wireID string) bool { return o.byWireID[wireID] != nil }

// served tells whether a session that is up serves the account.
func (o *Operations) isServed(account string) bool {
	for _, s := range o.sessionsByAccount[account] {
		if s.streamOpen {
			return true
		}
	}
	return false
}
