package link

import (
	"slices"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// maxChunkBytes limits the data in an Output frame. It is below the protocol's limit of 1 MiB.
	maxChunkBytes = 256 << 10
	// minOutputBufferBytes is how much output each operation may buffer in addition to LedgerConfig.Bytes, so that no
	// operation can starve another.
	minOutputBufferBytes = 64 << 10
	// maxOutputWindow limits the buffered output of one operation, regardless of the credit that a bridge grants.
	maxOutputWindow = 8 << 20
	// ledgerCleanupInterval is how often expired results and tombstones are removed.
	ledgerCleanupInterval = 30 * time.Second
)

const cannotResumeReason = "the output needed to resume the operation is no longer available"

func (c *LedgerConfig) applyDefaults() {
	setDefault(&c.Running, 256)
	setDefault(&c.Waiting, 1024)
	c.Waiting = max(c.Waiting, 0)
	setDefault(&c.Each, 64)
	setDefault(&c.EachWaiting, 256)
	setDefault(&c.Bytes, 20<<20)
	setDefault(&c.Results, 1024)
	setDefault(&c.Marks, 65_536)
	setDefault(&c.Retain, 10*time.Minute)
}

// LedgerConfig limits the operations of an Agent. Fields left at zero use the defaults shown in parentheses.
//
// Except for Marks, each limit applies separately to changes, to logs and to other reads.
type LedgerConfig struct {
	// Running (256) limits the concurrent operations. Waiting (1,024) limits the queued operations, and a negative
	// value disables queuing. Further operations are rejected. Each account may always have one running and one queued
	// operation, so that it is never blocked by another account's API server.
	Running, Waiting int
	// Each (64) limits the concurrent operations of one account, and EachWaiting (256) limits its queued operations.
	Each, EachWaiting int
	// Bytes (20 MiB) limits the buffered output beyond the first 64 KiB of each operation. At the limit, operations
	// write more slowly. Results (1,024) limits the running operations and the retained results together. At the limit,
	// operations stay queued.
	Bytes, Results int
	// Marks (65,536) limits the mutation IDs that are tracked so that no mutation starts twice. Each ID is kept until
	// Retain (10 min) after its deadline. At the limit, new mutations are rejected.
	Marks  int
	Retain time.Duration
}

// operationLedger tracks an agent's operations: which are running, how they ended, and which IDs must never start.
//
// Invariants:
//   - A mutation starts at most once. Its ID has an entry or a tombstone from its first frame until no bridge can
//     request it any longer.
//   - An operation that was reported as NOT_STARTED never starts.
//   - A result is retained until the caller has received it, or no caller has claimed it for claimTimeout. If it is
//     evicted then, its tombstone records that the result is lost.
//   - An operation waits only for operations in its own lane.
type operationLedger struct {
	cfg  LedgerConfig
	emit func(Action)

	entries    map[string]*ledgerEntry
	tombstones map[string]tombstone
	lanes      [laneCount]ledgerLane
	// lastSentLane is the lane of the last frame. The lanes take turns on the stream.
	lastSentLane laneKind
	// maxRunningByAccount holds per-account overrides of the concurrency limit.
	maxRunningByAccount map[string]int
	// mutationCount counts the entries that are mutations. outputBytes is the total size of the buffered output.
	mutationCount, outputBytes int
	shutdownReason             string
	lastCleanupAt              time.Time
}

// entryState is the state of an operation on the agent. startWaitingOperations moves an entry to entryRunning.
// setOutcome moves an entry to entryFinished, even if the operation never ran.
type entryState int

const (
	// entryWaiting means that the operation is queued behind the concurrency limit.
	entryWaiting entryState = iota
	// entryRunning means that the host program is running the operation.
	entryRunning
	// entryFinished means that the outcome is retained until the caller receives it or it is evicted.
	entryFinished
)

// ledgerEntry is an operation that is waiting, is running, or has a result that the caller has not received.
type ledgerEntry struct {
	id         string
	account    string
	isMutation bool
	lane       *ledgerLane
	operation  *linkv1.Operation
	deadline   time.Time
	state      entryState
	canceled   bool
	// cancelReason is the human-readable reason for the cancellation.
	cancelReason string
	// abandonedByCaller is true if the caller is no longer waiting for the output or the result.
	abandonedByCaller bool
	// started is true if the host program was asked to run the operation. removed is true if the entry was deleted from
	// the ledger. Queues may still refer to a removed entry.
	started, removed bool

	// chunks buffers the output in [baseOffset, endOffset). Output up to sentOffset was sent in this session, and
	// output up to creditLimit may be sent.
	chunks                            [][]byte
	baseOffset, sentOffset, endOffset uint64
	creditLimit, outputWindow         uint64
	// reservedBytes is the part of LedgerConfig.Bytes that the buffer uses.
	reservedBytes int

	outcome *linkv1.Outcome
	// arrivedAt and startedAt are used only to report timings.
	arrivedAt, startedAt time.Time
	// awaitedByBridge is true if a bridge is waiting for the operation in this session. outcomeSent is true if the
	// outcome was sent in this session.
	awaitedByBridge, outcomeSent, inSendQueue bool
	// claimDeadline is when the operation counts as having no caller.
	claimDeadline time.Time
}

// tombstone records the outcome of a mutation whose ledger entry was removed, so that the same ID cannot start again.
type tombstone struct {
	state     linkv1.Outcome_State
	reason    string
	expiresAt time.Time
}

func newLedger(cfg LedgerConfig, emit func(Action)) operationLedger {
	return operationLedger{
		cfg:                 cfg,
		emit:                emit,
		entries:             make(map[string]*ledgerEntry),
		tombstones:          make(map[string]tombstone),
		maxRunningByAccount: make(map[string]int),
	}
}

func addClamped(a, b uint64) uint64 {
	if a+b < a {
		return ^uint64(0)
	}
	return a + b
}

// start handles a Start frame. It queues a new operation, resumes a known one, or rejects it.
func (l *operationLedger) start(now time.Time, id string, s *linkv1.Start, served bool) {
	if e := l.entries[id]; e != nil {
		l.resume(e, s)
		return
	}
	e := &ledgerEntry{
		id:              id,
		account:         s.GetAccount(),
		isMutation:      s.GetMutation(),
		lane:            &l.lanes[laneKindOf(s)],
		operation:       s.GetOperation(),
		claimDeadline:   now.Add(claimTimeout),
		awaitedByBridge: true,
		arrivedAt:       now,
		deadline:        now.Add(fromMilliseconds(s.GetDeadlineMs())),
	}
	l.entries[id] = e
	if e.isMutation {
		l.mutationCount++
	}
	m, hasTombstone := l.tombstones[id]
	switch {
	case hasTombstone:
		delete(l.tombstones, id)
		e.deadline = laterOf(e.deadline, m.expiresAt.Add(-l.cfg.Retain))
		l.setOutcome(e, &linkv1.Outcome{State: m.state, Reason: m.reason})
	case s.GetOutputOffset() > 0:
		l.setOutcome(e, resultLostOutcome(cannotResumeReason))
	case l.shutdownReason != "":
		l.setOutcome(e, retryElsewhereOutcome(l.shutdownReason))
	case !served, s.GetOperation() == nil:
		// A Start frame without an Operation only asks for the result of an earlier one.
		l.setOutcome(e, retryElsewhereOutcome("this agent does not serve account "+e.account))
	case s.GetDeadlineMs() == 0:
		l.setOutcome(e, notStartedOutcome("the deadline had already been exceeded"))
	case e.isMutation && len(l.tombstones)+l.mutationCount > l.cfg.Marks:
		l.setOutcome(e, notStartedOutcome("the agent has reached its limit of tracked changes; retry later"))
	case !l.canAdmit(e.lane, e.account):
		l.setOutcome(e, notStartedOutcome("the agent has too many pending operations for account "+e.account+"; retry later"))
	default:
		e.creditLimit = s.GetOutputCredit()
		e.outputWindow = max(min(e.creditLimit, maxOutputWindow), minOutputBufferBytes)
		e.lane.activeEntries = append(e.lane.activeEntries, e)
		l.startWaitingOperations(now, e.lane)
	}
}

func laterOf(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

func notStartedOutcome(reason string) *linkv1.Outcome {
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_NOT_STARTED, Reason: reason}
}

// retryElsewhereOutcome returns a NOT_STARTED outcome that allows the bridge to retry the operation on another agent
// process. It is used when this process is shutting down or no longer serves the account.
func retryElsewhereOutcome(reason string) *linkv1.Outcome {
	outcome := notStartedOutcome(reason)
	outcome.Leaving = true
	return outcome
}

func resultLostOutcome(reason string) *linkv1.Outcome {
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_RESULT_LOST, Reason: reason}
}

// resume handles a Start frame for a known operation by continuing its output at the caller's offset. A second Start
// frame usually arrives in a new session. It can also arrive in the same session, after the connection between two
// bridges that relay the operation was interrupted.
func (l *operationLedger) resume(e *ledgerEntry, s *linkv1.Start) {
	if e.abandonedByCaller {
		return
	}
	e.awaitedByBridge, e.outcomeSent = true, false
	offset := s.GetOutputOffset()
	e.creditLimit = max(e.creditLimit, addClamped(offset, s.GetOutputCredit()))
	e.outputWindow = max(e.outputWindow, min(s.GetOutputCredit(), maxOutputWindow))
	if offset < e.baseOffset || offset > e.endOffset {
		l.discardOutput(e, cannotResumeReason)
	} else {
		e.sentOffset = offset
		l.trimOutput(e)
	}
	l.scheduleSend(e)
}

// requestCancel asks the host program, at most once, to cancel a running operation.
func (l *operationLedger) requestCancel(e *ledgerEntry, reason string) {
	if !e.canceled {
		e.canceled, e.cancelReason = true, reason
		l.emit(CancelOperation{ID: e.id, Reason: reason})
	}
}

// setOutcome finishes an entry with the given outcome, which is retained until the caller receives it.
func (l *operationLedger) setOutcome(e *ledgerEntry, outcome *linkv1.Outcome) {
	lane := e.lane
	lane.activeEntries = removeEntry(lane.activeEntries, e)
	e.operation, e.outcome, e.state = nil, outcome, entryFinished
	lane.finishedEntries = append(lane.finishedEntries, e)
	if e.started {
		lane.resultCount++
	}
	e.updateReservation()
	l.limitRejections(lane)
	l.scheduleSend(e)
}

func removeEntry(list []*ledgerEntry, e *ledgerEntry) []*ledgerEntry {
	for i := range list {
		if list[i] == e {
			return append(list[:i], list[i+1:]...)
		}
	}
	return list
}

// remove deletes a finished entry. A mutation leaves a tombstone, so that its ID never starts again.
func (l *operationLedger) remove(e *ledgerEntry) {
	if e.removed {
		return
	}
	e.removed = true
	l.freeChunks(e)
	delete(l.entries, e.id)
	e.lane.finishedEntries = removeEntry(e.lane.finishedEntries, e)
	if e.started {
		e.lane.resultCount--
	}
	if !e.isMutation {
		return
	}
	l.mutationCount--
	m := tombstone{
		state:     linkv1.Outcome_STATE_RESULT_LOST,
		reason:    "the operation finished, but the agent no longer has its result",
		expiresAt: e.deadline.Add(l.cfg.Retain),
	}
	if e.outcome.GetState() == linkv1.Outcome_STATE_NOT_STARTED {
		m.state, m.reason = e.outcome.GetState(), e.outcome.GetReason()
	}
	l.tombstones[e.id] = m
}

// cancel stops an operation. If the ID is unknown, it prevents the operation from starting later.
func (l *operationLedger) cancel(now time.Time, id, reason string) {
	e := l.entries[id]
	switch {
	case e == nil:
		if _, hasTombstone := l.tombstones[id]; !hasTombstone && len(l.tombstones) < l.cfg.Marks {
			// A faulty transport could still deliver the Start frame, which must then be rejected.
			l.tombstones[id] = tombstone{
				state:     linkv1.Outcome_STATE_NOT_STARTED,
				reason:    "canceled before it started",
				expiresAt: now.Add(l.cfg.Retain),
			}
		}
	case e.state == entryWaiting:
		l.setOutcome(e, notStartedOutcome("canceled before it started: "+reason))
	case e.state == entryRunning:
		l.requestCancel(e, reason)
	}
}

// releaseResult removes a result that the caller has received. If the operation has not finished, the caller has
// stopped waiting, and the operation's output and result are discarded.
func (l *operationLedger) releaseResult(now time.Time, id string) {
	const reason = "the caller is no longer waiting for the result"
	e := l.entries[id]
	if e == nil {
		return
	}
	switch e.state {
	case entryFinished:
		l.remove(e)
		l.startWaitingOperations(now, e.lane)
	case entryWaiting:
		l.setOutcome(e, notStartedOutcome(reason))
		l.remove(e)
	case entryRunning:
		e.abandonedByCaller = true
		l.freeChunks(e)
		if !e.isMutation {
			l.requestCancel(e, reason)
		}
	}
}

// finish records the outcome of a running operation.
func (l *operationLedger) finish(now time.Time, id string, outcome *linkv1.Outcome) {
	e := l.entries[id]
	if e == nil || e.state != entryRunning {
		return
	}
	if outcome == nil {
		outcome = &linkv1.Outcome{State: linkv1.Outcome_STATE_UNKNOWN, Reason: "the agent did not report a result"}
	}
	if e.outcome != nil {
		outcome = e.outcome
	}
	if outcome.GetState() == linkv1.Outcome_STATE_CANCELLED && e.canceled {
		outcome.Reason = e.cancelReason // the host program does not know why the operation was canceled
	}
	outcome.WaitedMs, outcome.RanMs = toMilliseconds(e.startedAt.Sub(e.arrivedAt)), toMilliseconds(now.Sub(e.startedAt))
	e.lane.runningCount--
	l.setOutcome(e, outcome)
	if e.abandonedByCaller && !e.removed {
		l.remove(e)
	}
	l.startWaitingOperations(now, e.lane)
}

func toMilliseconds(d time.Duration) uint64 { return uint64(max(d.Milliseconds(), 0)) }

// disconnect handles the end of a session. Running operations continue, and their results are sent when a bridge
// requests them again.
func (l *operationLedger) disconnect() {
	for _, e := range l.entries {
		e.awaitedByBridge, e.outcomeSent = false, false
	}
}

// shutdown rejects all waiting and future operations.
func (l *operationLedger) shutdown(reason string) {
	l.shutdownReason = reason
	for i := range l.lanes {
		for _, e := range slices.Clone(l.lanes[i].activeEntries) {
			if e.state == entryWaiting {
				l.setOutcome(e, retryElsewhereOutcome(reason))
			}
		}
	}
}

// isIdle reports whether no operation is active and no bridge is waiting for a result in this session.
func (l *operationLedger) isIdle() bool {
	for _, e := range l.entries {
		if e.state != entryFinished || e.awaitedByBridge {
			return false
		}
	}
	return true
}

// tick enforces the deadlines of operations, results and tombstones.
func (l *operationLedger) tick(now time.Time, isConnected bool) {
	l.removeExpired(now)
	for i := range l.lanes {
		lane := &l.lanes[i]
		l.enforceDeadlines(now, lane)
		l.evictUnclaimed(now, lane, isConnected)
		l.startWaitingOperations(now, lane)
	}
}

// enforceDeadlines stops the operations that have exceeded their deadline.
func (l *operationLedger) enforceDeadlines(now time.Time, lane *ledgerLane) {
	for _, e := range slices.Clone(lane.activeEntries) {
		switch {
		case now.Before(e.deadline):
		case e.state == entryWaiting:
			l.setOutcome(e, notStartedOutcome("the deadline was exceeded before the operation started"))
		default:
			l.requestCancel(e, "the deadline was exceeded")
		}
	}
}

// removeExpired removes the results and tombstones that no bridge can request any longer.
func (l *operationLedger) removeExpired(now time.Time) {
	if now.Sub(l.lastCleanupAt) < ledgerCleanupInterval {
		return
	}
	l.lastCleanupAt = now
	for _, e := range l.entries {
		if e.state == entryFinished && now.After(e.deadline.Add(l.cfg.Retain)) {
			l.remove(e)
		}
	}
	for id, m := range l.tombstones {
		if now.After(m.expiresAt) {
			delete(l.tombstones, id)
		}
	}
}
