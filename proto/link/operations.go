package link

import (
	"time"

	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// OperationsConfig limits the operations of one bridge. Fields left at zero use the defaults shown in parentheses.
//
// Reads may use only a part of Open and Each (see MaxReads).
type OperationsConfig struct {
	// Open (4,096) limits the number of open operations.
	Open int
	// Window (4 MiB) limits the in-flight or unconsumed output of one operation.
	Window int
	// Grace (5 s) is how long after an operation's deadline a connected agent may still report the outcome. It is also
	// how long an interrupted read operation waits for its agent process to reconnect before it moves to another
	// process.
	Grace time.Duration
	// Gone (30 s) is how long a mutation waits for the agent process that started it to reconnect. After that, its
	// outcome is reported as unknown. This timeout applies only if another process serves the account. Otherwise the
	// mutation waits until its deadline. A read without output always ends after this time, as if it had not started.
	Gone time.Duration
	// Each (1,024) limits the open operations of one account.
	Each int
}

func (c *OperationsConfig) applyDefaults() {
	setDefault(&c.Open, limits.Operations)
	setDefault(&c.Each, 1024)
	setDefault(&c.Window, 4<<20)
	setDefault(&c.Grace, 5*time.Second)
	setDefault(&c.Gone, 30*time.Second)
}

// MaxReads returns how many of a limited number of operations may be reads. The last quarter is left for changes.
func MaxReads(maxOperations int) int { return maxOperations - maxOperations/4 }

// maxReadAttempts limits how many times a read operation is run. A read is repeated if the agent loses its result
// before any output was delivered.
const maxReadAttempts = 3

// Operations tracks the operations that a bridge's callers are waiting for, across all sessions.
//
// If a session breaks, its operations are resumed with the same IDs when the same agent process reconnects. A mutation
// moves to another process only if the first process reports it as NOT_STARTED. A read may move to any process as long
// as none of its output was delivered. A mutation whose outcome cannot be determined ends with STATE_UNKNOWN at its
// deadline.
type Operations struct {
	cfg           OperationsConfig
	byID          map[string]*openOperation
	byWireID      map[string]*openOperation
	operationList []*openOperation
	// countByAccount counts the open operations of each account.
	countByAccount map[string]int
	sessions       map[string]*operationSession
	// sessionsByAccount lists each account's sessions, sorted by ID. sessionsByInstance lists each agent process's
	// sessions, newest last.
	sessionsByAccount, sessionsByInstance map[string][]*operationSession
	events                                queue[Event]
	// readySessions holds the sessions that have had frames queued since NextReady last returned them.
	readySessions queue[*operationSession]
}

// openOperation is an operation that a caller is waiting for. Three fields determine its state:
//
//	             session  startSent  instance
//	unstarted    nil      false      ""        any process may run it
//	queued       s        false      ""        its Start frame is queued; reassignUnsent can move it
//	started      s        true       s's       the process may have started it
//	interrupted  nil      false      s's       the session broke; it resumes on the same process
//
// assign queues the operation, fillStartFrame marks it as started, and unassign removes it from its session. Only
// markNotStarted clears the instance, because a mutation that may have started must not reach another process.
type openOperation struct {
	Request
	// wireID is the ID used in frames. It changes each time a read is retried.
	wireID   string
	attempts int
	// session is the session that the operation is assigned to. startSent is true once the operation's Start frame was
	// sent in that session.
	session   *operationSession
	startSent bool
	// agentInstance is the agent process that may have started the operation. startFrameWasFirst is true if the most
	// recent
	// Start frame was the first one sent to that process. interruptedAt is when the operation last lost its session.
	agentInstance             string
	startFrameWasFirst        bool
	interruptedAt             time.Time
	sessionWaitDeadline       time.Time
	sentAt, outcomeReceivedAt time.Time
	// rejectionsByInstance holds the NOT_STARTED outcome from each agent process that rejected the operation. Those
	// processes will never start it.
	rejectionsByInstance map[string]*linkv1.Outcome

	receivedBytes, consumedBytes, grantedBytes uint64
	cancelReason                               string
	canceled                                   bool
	cancelDeadline                             time.Time
	done                                       bool
}

// operationSession is the routing state of one session: its accounts and its operations stream.
type operationSession struct {
	id, instance         string
	streamOpen, draining bool
	capability           Capability
	// openedAt is when the stream opened.
	openedAt time.Time
	// relayStopped is true if the session is a relay through another bridge that has stopped forwarding operations (see
	// Operations.Returned).
	relayStopped bool
	accounts     map[string]bool
	// sendQueue holds the frames to send. operationCount counts the operations assigned to the session.
	sendQueue      queue[queuedFrame]
	operationCount int
	// inReadyQueue is true while the session is in Operations.readySessions.
	inReadyQueue bool
}

type operationFrameKind int

const (
	frameStart operationFrameKind = iota
	frameCancel
	frameCredit
	frameOutcomeAck
)

type queuedFrame struct {
	kind   operationFrameKind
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

// Submit adds an operation. It returns ErrFull, ErrAccountFull or ErrDuplicate if the operation is not accepted.
func (o *Operations) Submit(now time.Time, r Request) error {
	maxOpen, maxPerAccount := o.cfg.Open, o.cfg.Each
	if !isChange(r.Mutation, r.Operation) {
		maxOpen, maxPerAccount = MaxReads(maxOpen), MaxReads(maxPerAccount)
	}
	switch {
	case o.byID[r.ID] != nil || o.byWireID[r.ID] != nil:
		return ErrDuplicate
	case len(o.byID) >= maxOpen:
		return ErrFull
	case o.countByAccount[r.Account] >= maxPerAccount:
		return ErrAccountFull
	}
	o.countByAccount[r.Account]++
	op := &openOperation{
		Request:             r,
		wireID:              r.ID,
		attempts:            1,
		sessionWaitDeadline: now.Add(r.AgentWaitTimeout),
		grantedBytes:        uint64(o.cfg.Window),
	}
	o.byID[r.ID], o.byWireID[op.wireID] = op, op
	o.operationList = append(o.operationList, op)
	o.assign(now, op)
	o.checkDeadlines(now, op)
	o.removeFinished()
	return nil
}

// Cancel stops an operation. The caller still receives a Finished event. If the operation never started, that event is
// queued immediately.
func (o *Operations) Cancel(now time.Time, id, reason string) {
	op := o.byID[id]
	if op == nil || op.canceled {
		return
	}
	op.canceled, op.cancelReason = true, reason
	op.cancelDeadline = earlierOf(op.Deadline, now).Add(o.cfg.Grace)
	switch {
	case op.agentInstance == "" && !op.startSent:
		o.finish(op, notStartedOutcome("canceled before it started: "+reason), false)
		o.removeFinished()
	case op.startSent:
		o.enqueue(op.session, queuedFrame{kind: frameCancel, op: op, wireID: op.wireID})
	}
}

func earlierOf(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// Consumed records that the caller has consumed the given number of output bytes.
func (o *Operations) Consumed(id string, bytes int) {
	op := o.byID[id]
	if op == nil || bytes <= 0 {
		return
	}
	op.consumedBytes = min(op.consumedBytes+uint64(bytes), op.receivedBytes)
	if op.startSent && o.isCreditDue(op) {
		o.enqueue(op.session, queuedFrame{kind: frameCredit, op: op, wireID: op.wireID})
	}
}

// isCreditDue reports whether an operation needs more credit. Credit is granted in steps, to avoid a frame for every
// chunk. A read also gets credit when its caller has consumed all output, because other callers may have filled the
// agent's budget. A mutation does not, so that the agent keeps its output for a bridge that takes over a rollout.
func (o *Operations) isCreditDue(op *openOperation) bool {
	credit := op.consumedBytes + uint64(o.cfg.Window) - op.grantedBytes
	if credit >= uint64(o.cfg.Window)/creditSteps {
		return true
	}
	return !op.Mutation && op.consumedBytes == op.receivedBytes && credit >= minOutputBufferBytes
}

// belongsTo reports whether the operation was sent to s or to another session of the same agent process.
func (op *openOperation) belongsTo(s *operationSession) bool {
	return op.session == s && op.startSent || op.agentInstance == s.instance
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
		Instance: op.agentInstance,
		Sent:     op.sentAt,
		Told:     op.outcomeReceivedAt,
	})
	if o.countByAccount[op.Account]--; o.countByAccount[op.Account] == 0 {
		delete(o.countByAccount, op.Account)
	}
	o.unassign(op)
	delete(o.byID, op.ID)
	delete(o.byWireID, op.wireID)
}

// removeFinished removes finished operations from operationList.
func (o *Operations) removeFinished() {
	remaining := o.operationList[:0]
	for _, op := range o.operationList {
		if !op.done {
			remaining = append(remaining, op)
		}
	}
	clear(o.operationList[len(remaining):])
	o.operationList = remaining
}

// Next returns the next frame for a session's operations stream, or nil if there is none.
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
		if l.kind == frameOutcomeAck {
			frame.Frame = &linkv1.OperationDown_Received{Received: &linkv1.Received{}}
			return frame
		}
		op := l.op
		if op.done || op.session != s || op.wireID != l.wireID {
			continue
		}
		switch l.kind {
		case frameStart:
			if op.startSent || !now.Before(op.Deadline) {
				continue
			}
			o.fillStartFrame(now, op, frame)
		case frameCancel:
			if !op.startSent {
				continue
			}
			frame.Frame = &linkv1.OperationDown_Cancel{Cancel: &linkv1.Cancel{Reason: op.cancelReason}}
		case frameCredit:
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

// fillStartFrame puts the operation's Start message into frame. From then on, the bridge must assume that the agent
// process
// has started the operation.
func (o *Operations) fillStartFrame(now time.Time, op *openOperation, frame *linkv1.OperationDown) {
	op.startSent, op.startFrameWasFirst = true, op.agentInstance == ""
	op.agentInstance = op.session.instance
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
	// Only a session that serves the account may see the operation's contents. Any other session gets only the ID,
	// which is enough for the agent to return the result of an operation that it already ran.
	if _, serves := op.session.accounts[op.Account]; serves {
		start.Operation = op.Operation
	}
	frame.Frame = &linkv1.OperationDown_Start{Start: start}
	if op.canceled {
		o.enqueue(op.session, queuedFrame{kind: frameCancel, op: op, wireID: op.wireID})
	}
}

// NextEvent returns the oldest event, or nil if there is none.
func (o *Operations) NextEvent() Event {
	e, _ := o.events.pop()
	return e
}

// Tick handles timeouts and assigns waiting operations. Call it a few times a second.
func (o *Operations) Tick(now time.Time) {
	for _, op := range o.operationList {
		o.assign(now, op)
		o.checkDeadlines(now, op)
	}
	o.removeFinished()
}

// checkDeadlines finishes or cancels an operation that has timed out.
func (o *Operations) checkDeadlines(now time.Time, op *openOperation) {
	if op.done {
		return
	}
	started := op.agentInstance != ""
	expired := !now.Before(op.Deadline)
	switch {
	case !started && expired:
		o.finish(op, notStartedOutcome("the deadline was exceeded before the operation started"), op.session == nil)
	case !started && op.session == nil && !now.Before(op.sessionWaitDeadline):
		o.finish(op, notStartedOutcome("no agent is currently serving the account"), true)
	case started && op.canceled && !now.Before(op.cancelDeadline), started && expired && op.session == nil:
		o.finish(op, o.timeoutOutcome(op), false)
	case started && op.Mutation && op.session == nil && !now.Before(op.interruptedAt.Add(o.cfg.Gone)) &&
		o.isServed(op.Account):
		o.finish(op, &linkv1.Outcome{State: linkv1.Outcome_STATE_UNKNOWN,
			Reason: "the agent process that started the operation disconnected, and another process now serves the account"}, false)
	case started && !op.Mutation && op.receivedBytes == 0 && op.session == nil &&
		!now.Before(op.interruptedAt.Add(o.cfg.Gone)):
		// A read is safe to repeat, so its caller need not block until the deadline for an agent that may be dead.
		o.finish(op, notStartedOutcome("no agent is currently serving the account"), true)
	case started && expired && !op.canceled:
		// The agent enforces the deadline too, and may still report the outcome.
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
