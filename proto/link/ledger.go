package link

import (
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// maximumChunk is the largest Output frame, below the protocol's 1 MiB.
	maxChunkBytes = 256 << 10
	// minRoom of output each running operation may keep, however full the ledger is: none waits for another one for
	// ever.
	minOutputBuffer = 64 << 10
	// maximumWindow of output is kept for one operation, whatever credit a bridge gives.
	maxOutputWindow = 8 << 20
	// sweepInterval is how often expired marks are looked for.
	sweepInterval = 30 * time.Second
)

func (c *LedgerConfig) applyDefaults() {
	setDefault(&c.Running, 256)
	setDefault(&c.Waiting, 1024)
	c.Waiting = max(c.Waiting, 0)
	setDefault(&c.Each, 64)
	setDefault(&c.EachWaiting, 256)
	setDefault(&c.Bytes, 64<<20)
	setDefault(&c.Results, 1024)
	setDefault(&c.Marks, 65_536)
	setDefault(&c.Retain, 10*time.Minute)
}

// LedgerConfig bounds the operations of an Agent.
type LedgerConfig struct {
	// Running (256) operations at once; Waiting (1,024; negative: none) more until one ends. Further ones are not
	// started. An account that has none may always have one of each sort, so that no account waits for another one's
	// API server.
	Running, Waiting int
	// Each (64: fewer than the requests that may wait for an API server, which other accounts may have too) and
	// EachWaiting (256) bound the same for one account.
	Each, EachWaiting int
	// Bytes (64 MiB) of output kept for running and finished operations; Results (1,024) finished ones kept.
	Bytes, Results int
	// Marks (65,536) of mutations that were given here, each kept until its deadline and Retain (10 min) are over, so
	// that none begins twice. While all are taken, no further mutation begins.
	Marks  int
	Retain time.Duration
}

// ledger is what an agent knows of operations: which run, how they ended, and which ids must not begin (again).
//
// Invariants:
//   - a mutation's id begins at most once: from its first frame until no bridge can ask for it any more it is an entry
//     or a mark;
//   - an id that was answered with NOT_STARTED never begins;
//   - a result stays until the caller has it, or until room is needed; then its id is marked "result lost".
type ledger struct {
	cfg  LedgerConfig
	emit func(Action)

	entries    map[string]*ledgerEntry
	tombstones map[string]tombstone
	// active ones wait or run, finished ones have a result; both by age. ready ones may have a frame to send.
	active, finished []*ledgerEntry
	sendQueue        queue[*ledgerEntry]
	running          int
	// limits are of single accounts.
	accountLimits map[string]int
	// results counts finished ones that ran here; the others only answer that they did not, or that their result is
	// lost.
	results int
	// mutations counts entries that change something; bytes is the output that is kept.
	mutations, outputBytes int
	shutdownReason         string
	lastSweepAt            time.Time
}

// entryState is how far an operation has come at this agent. run begins it, and conclude finishes it: also one that
// never ran.
type entryState int

const (
	// entryWaiting: it waits until fewer operations run.
	entryWaiting entryState = iota
	// entryRunning: the shell has it.
	entryRunning
	// entryFinished: its outcome waits until the caller has it, or until room is needed.
	entryFinished
)

// entry is one operation that was begun here, waits to begin, or has a result that nobody has taken.
type ledgerEntry struct {
	id        string
	account   string
	mutation  bool
	operation *linkv1.Operation
	deadline  time.Time
	state     entryState
	canceled  bool
	// reason of that, for people.
	cancelReason string
	// abandoned: the caller wants nothing of it any more.
	abandoned bool
	// ran: it was begun by this entry. gone: it left the ledger; queues may still hold it.
	started, removed bool

	// Output [base, produced) is kept in chunks; [.., sent) went out in this session; up to limit may.
	chunks                            [][]byte
	baseOffset, sentOffset, endOffset uint64
	creditLimit, window               uint64

	outcome *linkv1.Outcome
	// arrived and began are for people.
	arrivedAt, startedAt time.Time
	// asked: a bridge of this session waits for it. told: its outcome went out in this session.
	requested, outcomeSent, queued bool
}

// mark is what is left of a mutation's id.
type tombstone struct {
	state     linkv1.Outcome_State
	reason    string
	expiresAt time.Time
}

func newLedger(cfg LedgerConfig, emit func(Action)) ledger {
	return ledger{
		cfg:           cfg,
		emit:          emit,
		entries:       make(map[string]*ledgerEntry),
		tombstones:    make(map[string]tombstone),
		accountLimits: make(map[string]int),
	}
}

func addClamped(a, b uint64) uint64 {
	if a+b < a {
		return ^uint64(0)
	}
	return a + b
}

// start begins an operation, or answers for one that was begun.
func (l *ledger) start(now time.Time, id string, s *linkv1.Start, served bool) {
	if e := l.entries[id]; e != nil {
		l.resume(e, s)
		return
	}
	e := &ledgerEntry{
		id:        id,
		account:   s.GetAccount(),
		mutation:  s.GetMutation(),
		operation: s.GetOperation(),
		requested: true,
		arrivedAt: now,
		deadline:  now.Add(fromMilliseconds(s.GetDeadlineMs())),
	}
	l.entries[id] = e
	if e.mutation {
		l.mutations++
	}
	m, hasTombstone := l.tombstones[id]
	switch {
	case hasTombstone:
		delete(l.tombstones, id)
		e.deadline = laterOf(e.deadline, m.expiresAt.Add(-l.cfg.Retain))
		l.complete(e, &linkv1.Outcome{State: m.state, Reason: m.reason})
	case s.GetOutputOffset() > 0:
		l.complete(e, resultLostOutcome("the output needed to resume the operation is no longer available"))
	case l.shutdownReason != "":
		l.complete(e, leavingOutcome(l.shutdownReason))
	case !served, s.GetOperation() == nil: // or was asked for by its id alone
		l.complete(e, leavingOutcome("this agent does not serve account "+e.account))
	case s.GetDeadlineMs() == 0:
		l.complete(e, notStartedOutcome("the deadline had already been exceeded"))
	case e.mutation && len(l.tombstones)+l.mutations > l.cfg.Marks:
		l.complete(e, notStartedOutcome("the agent has reached its limit of tracked changes; retry later"))
	case !l.canAdmit(e.account):
		l.complete(e, notStartedOutcome("the agent has too many pending operations for account "+e.account+"; retry later"))
	default:
		e.creditLimit = s.GetOutputCredit()
		e.window = max(min(e.creditLimit, maxOutputWindow), minOutputBuffer)
		l.active = append(l.active, e)
		l.startWaiting(now)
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

// ending refuses what another process may begin: this one ends, or the account has left it.
func leavingOutcome(reason string) *linkv1.Outcome {
	outcome := notStartedOutcome(reason)
	outcome.Leaving = true
	return outcome
}

func resultLostOutcome(reason string) *linkv1.Outcome {
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_RESULT_LOST, Reason: reason}
}

// resume answers a Start for an operation that is here: its output goes on where the caller stands. It may come a
// second time in one session, when the bridge that asks was cut off from the bridge of the session and came back.
func (l *ledger) resume(e *ledgerEntry, s *linkv1.Start) {
	if e.abandoned {
		return
	}
	e.requested, e.outcomeSent = true, false
	offset := s.GetOutputOffset()
	e.creditLimit = max(e.creditLimit, addClamped(offset, s.GetOutputCredit()))
	e.window = max(e.window, min(s.GetOutputCredit(), maxOutputWindow))
	if offset < e.baseOffset || offset > e.endOffset {
		l.loseOutput(e)
	} else {
		e.sentOffset = offset
		l.trimOutput(e)
	}
	l.scheduleSend(e)
}

// stop asks the shell to end a running operation, once.
func (l *ledger) requestCancel(e *ledgerEntry, reason string) {
	if !e.canceled {
		e.canceled, e.cancelReason = true, reason
		l.emit(CancelOperation{ID: e.id, Reason: reason})
	}
}

// conclude gives an entry its outcome, which stays until it is received.
func (l *ledger) complete(e *ledgerEntry, outcome *linkv1.Outcome) {
	l.active = removeEntry(l.active, e)
	e.operation, e.outcome, e.state = nil, outcome, entryFinished
	l.finished = append(l.finished, e)
	if e.started {
		l.results++
	}
	// Answers without a result are small, and must not push results out.
	for l.results > l.cfg.Results {
		l.evict(true)
	}
	for len(l.finished)-l.results > 4*l.cfg.Results {
		l.evict(false)
	}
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

// evict drops the oldest finished entry of a sort, if possible one that no bridge waits for at the moment.
func (l *ledger) evict(started bool) {
	var victim *ledgerEntry
	for _, e := range l.finished {
		if e.started == started && (victim == nil || victim.requested && !e.requested) {
			victim = e
		}
	}
	l.remove(victim)
}

// remove takes a finished entry out. A change leaves a mark, so that its id never begins again.
func (l *ledger) remove(e *ledgerEntry) {
	if e.removed {
		return
	}
	e.removed = true
	l.freeChunks(e)
	delete(l.entries, e.id)
	l.finished = removeEntry(l.finished, e)
	if e.started {
		l.results--
	}
	if !e.mutation {
		return
	}
	l.mutations--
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

// cancel stops an operation. One that is not known yet never begins.
func (l *ledger) cancel(now time.Time, id, reason string) {
	e := l.entries[id]
	switch {
	case e == nil:
		if _, hasTombstone := l.tombstones[id]; !hasTombstone && len(l.tombstones) < l.cfg.Marks {
			// Its Start may still come, by a stream that breaks its promise: it must not begin then.
			l.tombstones[id] = tombstone{
				state:     linkv1.Outcome_STATE_NOT_STARTED,
				reason:    "canceled before it started",
				expiresAt: now.Add(l.cfg.Retain),
			}
		}
	case e.state == entryWaiting:
		l.complete(e, notStartedOutcome("canceled before it started: "+reason))
	case e.state == entryRunning:
		l.requestCancel(e, reason)
	}
}

// received forgets a result that the caller has. One that still runs is nobody's any more.
func (l *ledger) releaseResult(id string) {
	const reason = "the caller is no longer waiting for the result"
	e := l.entries[id]
	if e == nil {
		return
	}
	switch e.state {
	case entryFinished:
		l.remove(e)
	case entryWaiting:
		l.complete(e, notStartedOutcome(reason))
		l.remove(e)
	case entryRunning:
		e.abandoned = true
		l.freeChunks(e)
		if !e.mutation {
			l.requestCancel(e, reason)
		}
	}
}

// finish takes the outcome of a running operation.
func (l *ledger) finish(now time.Time, id string, outcome *linkv1.Outcome) {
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
		outcome.Reason = e.cancelReason // the shell knows that it was stopped, not why
	}
	outcome.WaitedMs, outcome.RanMs = toMilliseconds(e.startedAt.Sub(e.arrivedAt)), toMilliseconds(now.Sub(e.startedAt))
	l.running--
	l.complete(e, outcome)
	if e.abandoned && !e.removed {
		l.remove(e)
	}
	l.startWaiting(now)
}

func toMilliseconds(d time.Duration) uint64 { return uint64(max(d.Milliseconds(), 0)) }

// lost is the end of a session: what runs goes on, and is told when it is asked for again.
func (l *ledger) disconnect() {
	for _, e := range l.entries {
		e.requested, e.outcomeSent = false, false
	}
}

// leave refuses everything that has not begun.
func (l *ledger) shutdown(reason string) {
	l.shutdownReason = reason
	for _, e := range append([]*ledgerEntry(nil), l.active...) {
		if e.state == entryWaiting {
			l.complete(e, leavingOutcome(reason))
		}
	}
}

// idle tells whether nothing runs and no bridge of this session waits for a result.
func (l *ledger) isIdle() bool {
	if len(l.active) > 0 {
		return false
	}
	for _, e := range l.finished {
		if e.requested {
			return false
		}
	}
	return true
}

// tick stops what is over its deadline and forgets what nobody can ask for any more.
func (l *ledger) tick(now time.Time) {
	for _, e := range append([]*ledgerEntry(nil), l.active...) {
		switch {
		case now.Before(e.deadline):
		case e.state == entryWaiting:
			l.complete(e, notStartedOutcome("the deadline was exceeded before the operation started"))
		default:
			l.requestCancel(e, "the deadline was exceeded")
		}
	}
	if now.Sub(l.lastSweepAt) < sweepInterval {
		return
	}
	l.lastSweepAt = now
	for _, e := range append([]*ledgerEntry(nil), l.finished...) {
		if now.After(e.deadline.Add(l.cfg.Retain)) {
			l.remove(e)
		}
	}
	for id, m := range l.tombstones {
		if now.After(m.expiresAt) {
			delete(l.tombstones, id)
		}
	}
}
