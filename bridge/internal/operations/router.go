package operations

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/accounts"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/wake"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

const (
	// defaultTimeout is Clouddriver's default of jobs.local.timeout-minutes, for callers without a deadline.
	defaultTimeout = 10 * time.Minute
	// longAway is how long an account's agent must have been away before reads no longer wait for it: pages that poll
	// shall not each wait for a cluster that is known to be gone.
	readWaitPeriod = time.Minute
	// grace is how long after its end an agent may still tell how an operation went (link.OperationsConfig); farewell
	// is how long a caller whose context has ended waits: longer, because the tracker knows which agent had the
	// operation, and when.
	resultGracePeriod = 5 * time.Second
	cancelTimeout     = resultGracePeriod + 3*time.Second
	// seekInterval is how often an account's sessions at other bridges are looked for, while all of them share its
	// operations.
	peerLookupInterval = 5 * time.Second
	// tick is how often deadlines are looked at.
	tickInterval = 250 * time.Millisecond
	// forgetInterval is how often it is looked for relayed operations that nobody can ask for any more.
	relayPruneInterval = 10 * time.Second
)

// ended is what remains of an operation.
type operationRecord struct {
	id, account  string
	verb, target string // Describe's
	mutation     bool
	digest       []byte // a change's
	instance     string
	agentName    string
	outcome      *linkv1.Outcome
	err          error
	// When it was received, given to an agent, told by it and answered; zero: never.
	receivedAt, sentAt, resultAt, respondedAt time.Time
	ctx                                       context.Context
	// mayTouchSecret reports whether the cluster's messages must be redacted. If it is nil, they must.
	mayTouchSecret func() bool
}

// Config is what a Router is made of.
type Config struct {
	// AbsentWait is how long an operation waits for an agent that is not connected.
	AgentWaitTimeout time.Duration
	Accounts         *accounts.Registry
	History          *History
	// Spread tells whether all agents of an account share its operations; otherwise the one that caches it has them.
	// Nil: never.
	IsDistributed func(account string) bool
	// Refusal says why an account may not be changed now, as *FrozenError; reads go on. Nil: every account may be.
	CheckFreeze func(account string) error
	// Metrics gets what the router measures; nil: nobody does.
	Metrics prometheus.Registerer
	Log     *slog.Logger
}

// Router gives operations to sessions and outcomes to callers.
type Router struct {
	cfg          Config
	metrics      *metrics
	lookupNeeded chan struct{}

	mu      sync.Mutex
	tracker *link.Operations
	calls   map[string]*pendingCall
	streams map[string]*Stream
	// sought is when an account's sessions elsewhere were last looked for; wanted are those that are to be looked for.
	lastLookup     map[string]time.Time
	pendingLookups map[string]bool
}

// New makes a router. Loop must run for deadlines to count.
func New(cfg Config) (*Router, error) {
	tracker, err := link.NewOperations(link.OperationsConfig{Grace: resultGracePeriod})
	if err != nil {
		return nil, err
	}
	r := &Router{cfg: cfg, tracker: tracker, calls: map[string]*pendingCall{}, streams: map[string]*Stream{},
		lookupNeeded: wake.New(), lastLookup: map[string]time.Time{}, pendingLookups: map[string]bool{}}
	r.metrics = newMetrics(cfg.Metrics, r)
	return r, nil
}

// Loop watches over deadlines until ctx ends.
func (r *Router) RunTimers(ctx context.Context) error {
	t, pruneTicker := time.NewTicker(tickInterval), time.NewTicker(relayPruneInterval)
	defer t.Stop()
	defer pruneTicker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
			r.updateTracker(func(now time.Time) { r.tracker.Tick(now) })
		case <-pruneTicker.C:
			r.updateTracker(func(now time.Time) {
				for _, s := range r.streams {
					s.pruneRelayed(now)
				}
			})
		}
	}
}

// Unserved lists the accounts that have an operation which waits for a session, or that shall have more sessions.
func (r *Router) UnservedAccounts() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := r.tracker.Unserved()
	for account := range r.pendingLookups {
		if !slices.Contains(list, account) {
			list = append(list, account)
		}
	}
	clear(r.pendingLookups)
	return list
}

// seek asks for the sessions that an account has at other bridges, once in a while: all of its agents share its
// operations.
func (r *Router) requestPeerLookup(account string, now time.Time) {
	r.mu.Lock()
	due := now.Sub(r.lastLookup[account]) >= peerLookupInterval
	if due {
		r.lastLookup[account], r.pendingLookups[account] = now, true
	}
	r.mu.Unlock()
	if due {
		wake.Up(r.lookupNeeded)
	}
}

// Missing tells that an operation waits for a session that this bridge does not have: other bridges may have it. One
// reader hears it.
func (r *Router) LookupNeeded() <-chan struct{} { return r.lookupNeeded }

// step feeds the tracker and hands on what that brought about.
func (r *Router) updateTracker(update func(now time.Time)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	update(time.Now())
	for e := r.tracker.NextEvent(); e != nil; e = r.tracker.NextEvent() {
		switch e := e.(type) {
		case link.Output:
			if c := r.calls[e.ID]; c != nil {
				c.output = append(c.output, e.Data)
				wake.Up(c.wake)
			}
		case link.Finished:
			if c := r.calls[e.ID]; c != nil {
				c.finished = &e
				delete(r.calls, e.ID)
				wake.Up(c.wake)
			}
		}
	}
	for id, ok := r.tracker.NextReady(); ok; id, ok = r.tracker.NextReady() {
		if s := r.streams[id]; s != nil {
			wake.Up(s.Wake)
		}
	}
}

// call is a caller that waits. Its fields are guarded by Router.mu.
type pendingCall struct {
	wake     chan struct{}
	output   [][]byte
	finished *link.Finished
	// agentName is the name of the agent that was last sent the operation.
	agentName string
}

// maximumOperation is what fits into a frame to an agent, with room for what is around it.
const maxOperationBytes = limits.OperationBytes

// Run does one operation on an account. It returns the outcome, or an error if there is none: ErrUnknownAccount,
// *AbsentError (nothing began), Config.Refusal's, or the writer's error (the operation was cancelled).
func (r *Router) Run(ctx context.Context, account string, op *linkv1.Operation, mutation bool,
	output io.Writer) (*linkv1.Outcome, error) {
	// A group of accounts rehearses a change with all of them before one has it, and is to hear of a freeze then.
	if r.cfg.CheckFreeze != nil && (mutation || op.GetRehearsal() != nil) {
		if err := r.cfg.CheckFreeze(account); err != nil {
			r.recordRejection(operationRecord{account: account, mutation: mutation, err: err, ctx: ctx}, op)
			return nil, err
		}
	}
	status, ok := r.cfg.Accounts.Get(account)
	if !ok {
		return nil, fmt.Errorf("account %q: %w", account, ErrUnknownAccount)
	}
	if size := proto.Size(op); size > maxOperationBytes {
		return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE,
			Failures: []*linkv1.Failure{{Cause: linkv1.Failure_CAUSE_CLIENT,
				Message: fmt.Sprintf(
					"the command and its manifests are %d bytes, which exceeds the agent's limit of %d; "+
						"nothing was changed. Split the manifests into smaller deployments", size, maxOperationBytes)}}}, nil
	}
	start := time.Now()
	wait := r.cfg.AgentWaitTimeout
	if !mutation && !status.Connected() && start.Sub(status.LastSeen) > readWaitPeriod {
		wait = 0
	}
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = start.Add(defaultTimeout)
	}
	request := link.Request{
		ID:         IDOf(ctx),
		Account:    account,
		Operation:  op,
		Mutation:   mutation,
		Deadline:   deadline,
		AbsentWait: wait,
		Spread:     r.cfg.IsDistributed != nil && r.cfg.IsDistributed(account),
	}
	record := operationRecord{id: request.ID, account: account, mutation: mutation, receivedAt: start, ctx: ctx}
	c := &pendingCall{wake: make(chan struct{}, 1)}
	var err error
	r.updateTracker(func(now time.Time) {
		if err = r.tracker.Submit(now, request); err == nil {
			r.calls[request.ID] = c
		}
	})
	if err != nil {
		return nil, &overloadedError{err}
	}
	record.setDescription(op) // its agent has it meanwhile
	if mutation {
		r.cfg.History.recordStart(record)
	}
	switch {
	case len(status.Sessions) == 0:
		wake.Up(r.lookupNeeded)
	case request.Spread && len(status.Elsewhere) > 0:
		r.requestPeerLookup(account, start)
	}
	finished, err := r.waitForResult(ctx, request.ID, c, output)
	outcome := finished.Outcome
	if err == nil && finished.Absent {
		outcome, err = nil, r.disconnectedError(account, start)
	}
	record.instance, record.outcome, record.err = finished.Instance, outcome, err
	if finished.Instance != "" {
		record.agentName = r.agentName(c)
	}
	record.sentAt, record.resultAt, record.respondedAt = finished.Sent, finished.Told, time.Now()
	r.cfg.History.recordEnd(record)
	r.metrics.observe(record)
	if err != nil {
		return nil, err
	}
	return outcome, nil
}

// refuse notes a change that was not begun.
func (r *Router) recordRejection(record operationRecord, op *linkv1.Operation) {
	record.id, record.receivedAt, record.respondedAt = newID(), time.Now(), time.Now()
	record.setDescription(op)
	r.cfg.History.recordEnd(record)
	r.metrics.observe(record)
}

// absent says that nobody took an operation, by what is known of the account now.
func (r *Router) disconnectedError(account string, start time.Time) error {
	status, _ := r.cfg.Accounts.Get(account)
	return &DisconnectedError{
		Account:      account,
		LastSeen:     status.LastSeen,
		OtherBridges: status.Elsewhere,
		Since:        time.Since(status.LastSeen),
		Waited:       time.Since(start),
	}
}

// wait passes output on until the operation has ended.
func (r *Router) waitForResult(ctx context.Context, id string, c *pendingCall, output io.Writer) (link.Finished,
	error) {
	var writeErr error // the writer's
	var cancelTimer <-chan time.Time
	done := ctx.Done()
	for {
		chunks, finished := r.takeOutput(c)
		for _, chunk := range chunks {
			if writeErr == nil {
				if _, writeErr = output.Write(chunk); writeErr != nil {
					r.cancel(id, "the caller stopped reading the output")
				}
			}
			r.updateTracker(func(time.Time) { r.tracker.Consumed(id, len(chunk)) })
		}
		if finished != nil && len(chunks) == 0 {
			return *finished, writeErr
		}
		if len(chunks) > 0 {
			continue
		}
		select {
		case <-c.wake:
		case <-done:
			done = nil
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				// What nobody took ends as absent then, not as cancelled.
				r.updateTracker(func(now time.Time) { r.tracker.Tick(now) })
			}
			r.cancel(id, cancelReason(ctx))
			cancelTimer = time.After(cancelTimeout)
		case <-cancelTimer:
			r.removeCall(id)
			return link.Finished{ID: id, Outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_UNKNOWN,
				Reason: cancelReason(ctx) + " and the agent did not report a result"}}, writeErr
		}
	}
}

func cancelReason(ctx context.Context) string {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return "the deadline was exceeded"
	}
	return "the caller disconnected"
}

func (r *Router) takeOutput(c *pendingCall) ([][]byte, *link.Finished) {
	r.mu.Lock()
	defer r.mu.Unlock()
	chunks := c.output
	c.output = nil
	return chunks, c.finished
}

func (r *Router) agentName(c *pendingCall) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return c.agentName
}

func (r *Router) cancel(id, reason string) {
	r.updateTracker(func(now time.Time) { r.tracker.Cancel(now, id, reason) })
}

func (r *Router) removeCall(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.calls, id)
}

type idKey struct{}

// WithID chooses the id of the one operation that is run with ctx. It is unique for ever: an agent's process that had
// a change by this id answers with what became of it, and does not begin it again.
func WithID(ctx context.Context, id string) context.Context {
	return context.WithValue(ctx, idKey{}, id)
}

// IDOf is the id that WithID chose, or a new one.
func IDOf(ctx context.Context) string {
	if id, ok := ctx.Value(idKey{}).(string); ok {
		return id
	}
	return newID()
}

func newID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails (crypto/rand)
	return hex.EncodeToString(b[:])
}
