package link

import (
	"strconv"
	"time"

	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// OperationsConfig bounds the operations of one bridge. Zero limits take the defaults that are named beside them.
type OperationsConfig struct {
	// Open (4,096) operations at once.
	Open int
	// Window (4 MiB) is the output of one operation that may be on its way or unconsumed.
	Window int
	// Grace (5 s) after an operation's deadline in which a connected agent may still tell how it ended, and in which
	// the agent process that began a read may come back before another one is asked.
	Grace time.Duration
	// Gone (30 s) is how long the agent process that began a change may be away before its caller is told that nobody
	// knows how it ended, if another process serves the account by then. Alone, it is waited for until the deadline.
	Gone time.Duration
	// Each (1,024) bounds those of one account.
	Each int
}

func (c *OperationsConfig) applyDefaults() {
	setDefault(&c.Open, limits.Operations)
	setDefault(&c.Each, 1024)
	setDefault(&c.Window, 4<<20)
	setDefault(&c.Grace, 5*time.Second)
	setDefault(&c.Gone, 30*time.Second)
}

// maximumRuns is how often a read begins again whose result was lost before any output was delivered.
const maxReadAttempts = 3

// Operations is what the callers of one bridge wait for, over all its sessions. An operation whose session breaks is
// asked for again, by the same id, when the same agent process is back. A mutation goes to another process only after
// NOT_STARTED; a read goes to any, as long as none of its output was delivered. What cannot be known ends as
// STATE_UNKNOWN at its deadline.
type Operations struct {
	cfg           OperationsConfig
	byID          map[string]*openOperation
	byWireID      map[string]*openOperation
	operationList []*openOperation
	// each counts the open operations of an account.
	countByAccount map[string]int
	sessions       map[string]*operationSession
	// serving lists the sessions of an account, by id, instances those of an agent process, the newest last.
	sessionsByAccount, sessionsByInstance map[string][]*operationSession
	events                                queue[Event]
	// ready are sessions that have got lines since NextReady named them.
	readySessions queue[*operationSession]
}

// openOperation is one operation that a caller waits for. Its state follows from three fields:
//
//	             session  sent  instance
//	unbegun      none     no    ""         any process may have it
//	in line      a        no    ""         its Start waits for the stream; recall takes it back
//	begun        a        yes   a's        the process may have begun it
//	interrupted  none     no    a's        the session broke; the process is awaited, and asked by the same id
//
// assign puts it in line, start has it begun, and unassign takes it from its session. Only becomeUnbegun forgets the
// process: a change that may have begun must not reach another one.
type openOperation struct {
	Request
	// wire is its id on the wire, another one each time that a read begins again.
	wireID   string
	attempts int
	// session has it now; sent: its Start was handed out there.
	session   *operationSession
	startSent bool
	// instance is the process that may have begun it; fresh: that was not asked before the Start that was handed out
	// last. since is when the operation last lost its session.
	instance          string
	firstStart        bool
	interruptedAt     time.Time
	sessionDeadline   time.Time
	sentAt, outcomeAt time.Time
	// refused by these processes: they never will begin it.
	rejectedBy map[string]*linkv1.Outcome

	receivedBytes, consumedBytes, grantedBytes uint64
	cancelReason                               string
	canceled                                   bool
	cancelDeadline                             time.Time
	done                                       bool
}

// operationSession is one session's operations stream.
type operationSession struct {
	id, instance         string
	streamOpen, draining bool
	// since is when its stream opened.
	openedAt time.Time
	// returns: what it is given comes back.
	returnsOperations bool
	accounts          map[string]bool
	// lines is what has to be sent, by operation; load counts the operations that it has.
	sendQueue queue[queuedFrame]
	load      int
	// listed: it stands in Operations.ready.
	inReadyQueue bool
}

type frameKind int

const (
	startLine frameKind = iota
	cancelFrame
	creditFrame
	receivedFrame
)

type queuedFrame struct {
	kind   frameKind
	op     *openOperation
	wireID string
}

// NewOperations returns an empty tracker.
func NewOperations(cfg OperationsConfig) (*Operations, error) {
	cfg.applyDefaults()
	return &Operations{
		cfg:                cfg,
		byID:               make(map[string]*openOperation),
		byWireID:           make(map[string]*openOperation),
		countByAccount:     make(map[string]int),
		sessions:           make(map[string]*operationSession),
		sessionsByAccount:  make(map[string][]*operationSession),
		sessionsByInstance: make(map[string][]*operationSession),
	}, nil
}

// Submit adds an operation. Errors: ErrFull, ErrAccountFull, ErrDuplicate.
func (o *Operations) Submit(now time.Time, r Request) error {
	switch {
	case o.byID[r.ID] != nil || o.byWireID[r.ID] != nil:
		return ErrDuplicate
	case len(o.byID) >= o.cfg.Open:
		return ErrFull
	case o.countByAccount[r.Account] >= o.cfg.Each:
		return ErrAccountFull
	}
	o.countByAccount[r.Account]++
	op := &openOperation{
		Request:         r,
		wireID:          r.ID,
		attempts:        1,
		sessionDeadline: now.Add(r.AbsentWait),
		grantedBytes:    uint64(o.cfg.Window),
	}
	o.byID[r.ID], o.byWireID[op.wireID] = op, op
	o.operationList = append(o.operationList, op)
	o.assign(now, op)
	o.checkDeadlines(now, op)
	o.compact()
	return nil
}

// Cancel stops an operation; its Finished still comes, at once if it never began.
func (o *Operations) Cancel(now time.Time, id, reason string) {
	op := o.byID[id]
	if op == nil || op.canceled {
		return
	}
	op.canceled, op.cancelReason = true, reason
	op.cancelDeadline = earlierOf(op.Deadline, now).Add(o.cfg.Grace)
	switch {
	case op.instance == "" && !op.startSent:
		o.finish(op, notStartedOutcome("canceled before it started: "+reason), false)
		o.compact()
	case op.startSent:
		o.enqueue(op.session, queuedFrame{kind: cancelFrame, op: op, wireID: op.wireID})
	}
}

func earlierOf(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// Consumed tells that the caller took bytes of output.
func (o *Operations) Consumed(id string, bytes int) {
	op := o.byID[id]
	if op == nil || bytes <= 0 {
		return
	}
	op.consumedBytes = min(op.consumedBytes+uint64(bytes), op.receivedBytes)
	// Credit goes in quarters of the window: a frame for each piece would be many.
	if op.startSent && op.consumedBytes+uint64(o.cfg.Window)-op.grantedBytes >= uint64(o.cfg.Window)/4 {
		o.enqueue(op.session, queuedFrame{kind: creditFrame, op: op, wireID: op.wireID})
	}
}

// has tells whether a session, or another one of its agent process, has the operation.
func (op *openOperation) belongsTo(s *operationSession) bool {
	return op.session == s && op.startSent || op.instance == s.instance
}

// Ignores tells whether Received ignores a session's frame. Late: nobody waits for the operation any more, or the agent
// gave it back. Foreign: another agent process has it.
func (o *Operations) Ignores(session string, frame *linkv1.OperationUp) (late, foreign bool) {
	s := o.sessions[session]
	if s == nil {
		return true, false
	}
	op := o.byWireID[frame.GetId()]
	if op == nil || op.rejectedBy[s.instance] != nil {
		return true, false
	}
	return false, !op.belongsTo(s)
}

// Received takes a frame of a session's operations stream. An error means that the agent broke the protocol: close the
// session.
func (o *Operations) Received(now time.Time, session string, frame *linkv1.OperationUp) error {
	s := o.sessions[session]
	if s == nil {
		return nil
	}
	op := o.byWireID[frame.GetId()]
	owned := op != nil && op.belongsTo(s)
	switch f := frame.GetFrame().(type) {
	case *linkv1.OperationUp_Output:
		if !owned {
			return nil
		}
		return o.handleOutput(op, f.Output)
	case *linkv1.OperationUp_Outcome:
		// Known or not, the agent need not keep it.
		if s.sendQueue.len() < 4*o.cfg.Open {
			o.enqueue(s, queuedFrame{kind: receivedFrame, wireID: frame.GetId()})
		}
		if owned {
			o.handleOutcome(now, s, op, f.Outcome)
			o.compact()
		}
	}
	return nil
}

// output gives the caller each byte once. A process that is asked again may send what was received before.
func (o *Operations) handleOutput(op *openOperation, out *linkv1.Output) error {
	data, offset := out.GetData(), out.GetOffset()
	switch {
	case offset > op.receivedBytes:
		return &ProtocolError{Operation: op.ID, What: "output is missing: " +
			strconv.FormatUint(offset-op.receivedBytes,
				10) + " bytes"}
	case offset+uint64(len(data)) > op.grantedBytes:
		return &ProtocolError{Operation: op.ID, What: "output exceeds the flow control window"}
	case offset+uint64(len(data)) <= op.receivedBytes:
		return nil
	}
	data = data[op.receivedBytes-offset:]
	op.receivedBytes += uint64(len(data))
	o.events.push(Output{ID: op.ID, Data: data})
	return nil
}

// outcome ends an operation, or begins it elsewhere: when its process says that it did not begin it, or lost the result
// of a read that nobody has seen anything of.
func (o *Operations) handleOutcome(now time.Time, s *operationSession, op *openOperation, outcome *linkv1.Outcome) {
	op.outcomeAt = now
	switch state := outcome.GetState(); {
	case state == linkv1.Outcome_STATE_NOT_STARTED && op.receivedBytes == 0:
		if op.rejectedBy == nil {
			op.rejectedBy = make(map[string]*linkv1.Outcome)
		}
		op.rejectedBy[s.instance] = outcome
		o.becomeUnstarted(op)
		if op.canceled || o.pickSession(now, op) == nil && !outcome.GetLeaving() {
			o.finish(op, outcome, false)
			return
		}
		o.assign(now, op)
	case state == linkv1.Outcome_STATE_RESULT_LOST && !op.Mutation && op.receivedBytes == 0 && !op.canceled &&
		op.attempts < maxReadAttempts:
		delete(o.byWireID, op.wireID)
		op.attempts++
		op.wireID = op.ID + "~" + strconv.Itoa(op.attempts)
		o.byWireID[op.wireID] = op
		o.becomeUnstarted(op)
		o.assign(now, op)
	default:
		o.finish(op, outcome, false)
	}
}

func (o *Operations) finish(op *openOperation, outcome *linkv1.Outcome, absent bool) {
	if op.done {
		return
	}
	op.done = true
	o.events.push(Finished{
		ID:       op.ID,
		Outcome:  outcome,
		Absent:   absent,
		Instance: op.instance,
		Sent:     op.sentAt,
		Told:     op.outcomeAt,
	})
	if o.countByAccount[op.Account]--; o.countByAccount[op.Account] == 0 {
		delete(o.countByAccount, op.Account)
	}
	o.unassign(op)
	delete(o.byID, op.ID)
	delete(o.byWireID, op.wireID)
}

// compact drops finished operations from the order.
func (o *Operations) compact() {
	remaining := o.operationList[:0]
	for _, op := range o.operationList {
		if !op.done {
			remaining = append(remaining, op)
		}
	}
	clear(o.operationList[len(remaining):])
	o.operationList = remaining
}

// Next returns the next frame for a session's operations stream, nil when there is none.
func (o *Operations) Next(now time.Time, session string) *linkv1.OperationDown {
	s := o.sessions[session]
	if s == nil || !s.streamOpen {
		return nil
	}
	for {
		l, ok := s.sendQueue.pop()
		if !ok {
			return nil
		}
		frame := &linkv1.OperationDown{Id: l.wireID}
		if l.kind == receivedFrame {
			frame.Frame = &linkv1.OperationDown_Received{Received: &linkv1.Received{}}
			return frame
		}
		op := l.op
		if op.done || op.session != s || op.wireID != l.wireID {
			continue
		}
		switch l.kind {
		case startLine:
			if op.startSent || !now.Before(op.Deadline) {
				continue
			}
			o.fillStart(now, op, frame)
		case cancelFrame:
			if !op.startSent {
				continue
			}
			frame.Frame = &linkv1.OperationDown_Cancel{Cancel: &linkv1.Cancel{Reason: op.cancelReason}}
		case creditFrame:
			credit := op.consumedBytes + uint64(o.cfg.Window) - op.grantedBytes
			if credit == 0 {
				continue
			}
			op.grantedBytes += credit
			frame.Frame = &linkv1.OperationDown_OutputCredit{OutputCredit: credit}
		}
		return frame
	}
}

// start hands an operation out. From now on its process may have begun it.
func (o *Operations) fillStart(now time.Time, op *openOperation, frame *linkv1.OperationDown) {
	op.startSent, op.firstStart = true, op.instance == ""
	op.instance = op.session.instance
	if op.sentAt.IsZero() {
		op.sentAt = now
	}
	op.grantedBytes = op.consumedBytes + uint64(o.cfg.Window)
	left := op.Deadline.Sub(now).Milliseconds()
	start := &linkv1.Start{
		Account:      op.Account,
		DeadlineMs:   uint64(max(left, 1)),
		Mutation:     op.Mutation,
		OutputOffset: op.receivedBytes,
		OutputCredit: op.grantedBytes - op.receivedBytes,
	}
	// What an account's operation holds is for those alone that serve it; the others' ledgers answer for the id.
	if _, serves := op.session.accounts[op.Account]; serves {
		start.Operation = op.Operation
	}
	frame.Frame = &linkv1.OperationDown_Start{Start: start}
	if op.canceled {
		o.enqueue(op.session, queuedFrame{kind: cancelFrame, op: op, wireID: op.wireID})
	}
}

// NextEvent returns the oldest event, nil when there is none.
func (o *Operations) NextEvent() Event {
	e, _ := o.events.pop()
	return e
}

// Tick tells the time; call it a few times a second.
func (o *Operations) Tick(now time.Time) {
	for _, op := range o.operationList {
		o.assign(now, op)
		o.checkDeadlines(now, op)
	}
	o.compact()
}

// tickOne ends what has waited too long.
func (o *Operations) checkDeadlines(now time.Time, op *openOperation) {
	if op.done {
		return
	}
	started := op.instance != ""
	expired := !now.Before(op.Deadline)
	switch {
	case !started && expired:
		o.finish(op, notStartedOutcome("the deadline was exceeded before the operation started"), op.session == nil)
	case !started && op.session == nil && !now.Before(op.sessionDeadline):
		o.finish(op, notStartedOutcome("no agent is currently serving the account"), true)
	case started && op.canceled && !now.Before(op.cancelDeadline), started && expired && op.session == nil:
		o.finish(op, o.timeoutOutcome(op), false)
	case started && op.Mutation && op.session == nil && !now.Before(op.interruptedAt.Add(o.cfg.Gone)) &&
		o.isServed(op.Account):
		o.finish(op, &linkv1.Outcome{State: linkv1.Outcome_STATE_UNKNOWN,
			Reason: "the agent process that started the operation disconnected, and another process now serves the account"}, false)
	case started && expired && !op.canceled:
		// The agent stops it by its own clock; it may still tell how it ended.
		o.Cancel(now, op.ID, "the deadline was exceeded")
	}
}

func (o *Operations) timeoutOutcome(op *openOperation) *linkv1.Outcome {
	if op.Mutation {
		return &linkv1.Outcome{State: linkv1.Outcome_STATE_UNKNOWN,
			Reason: "the agent did not respond in time, and the change may or may not have been applied"}
	}
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_CANCELLED, Reason: "the agent did not respond in time"}
}
