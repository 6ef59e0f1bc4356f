package operations

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/redact"
	"github.com/fairlead/fairlead/internal/wake"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

const (
	// defaultTimeout applies to callers without a deadline. It is Clouddriver's default for jobs.local.timeout-minutes.
	defaultTimeout = 10 * time.Minute
	// resultGracePeriod is how long an agent can still report the result of a canceled or expired operation
	// (link.OperationsConfig).
	//
	// cancelResultTimeout is how long Run waits for a result after its context is done. It exceeds resultGracePeriod,
	// so that the tracker finishes the operation first and reports which agent had it and when.
	resultGracePeriod   = 5 * time.Second
	cancelResultTimeout = resultGracePeriod + 3*time.Second
	// peerLookupInterval is how often the sessions of an account in ModeDistributed are looked up on other bridges.
	peerLookupInterval = 5 * time.Second
	// tickInterval is how often the deadlines of operations are checked.
	tickInterval = 250 * time.Millisecond
	// minBusyCalls is the number of open operations from which acknowledgments of results wait for the next frame or
	// tick. That saves one network write for most operations.
	minBusyCalls = 16
	// relayPruneInterval is how often expired relayed operations are deleted.
	relayPruneInterval = 10 * time.Second
)

// operationRecord describes an operation for the history and the metrics.
type operationRecord struct {
	id, account   string
	verb, target  string // from VerbAndTarget
	mutation      bool
	digest        []byte // set for mutations only
	agentInstance string
	agentName     string
	outcome       *linkv1.Outcome
	err           error
	// receivedAt is when the bridge received the operation, and sentAt is when it was sent to an agent. resultAt is
	// when the result arrived, and respondedAt is when the caller got the response. A zero time means that the step did
	// not happen.
	receivedAt, sentAt, resultAt, respondedAt time.Time
	ctx                                       context.Context
	// mayTouchSecret reports whether the operation may involve a Secret, in which case the cluster's messages are
	// redacted. A nil function counts as true.
	mayTouchSecret func() bool
	// removeValues removes the values of the manifests or the patch from a message. It is nil for a read.
	removeValues func(message string) string
	// group is the group through which the operation was sent, or "".
	group string
	// objectKeys is the result of ObjectKeys before the outcome is known. deletion is the operation if it is a delete.
	objectKeys string
	deletion   *linkv1.Operation
}

// Config configures a Router.
type Config struct {
	// AgentWaitTimeout is how long after it has disconnected an agent is expected back.
	AgentWaitTimeout time.Duration
	Accounts         *accounts.Registry
	History          *History
	// IsDistributed reports whether an account's operations are distributed over all of its agents. If it returns false
	// or is nil, they go to the agent that caches the account.
	IsDistributed func(account string) bool
	// CheckFreeze returns a *FrozenError if an account must not be changed. Reads are not affected. It may be nil.
	CheckFreeze func(account string) error
	// Metrics registers the router's metrics. It may be nil.
	Metrics prometheus.Registerer
	Log     *slog.Logger
}

// Router sends operations to sessions and returns their outcomes to callers.
type Router struct {
	cfg              Config
	metrics          *metrics
	peerLookupNeeded chan struct{}
	writes           writeCounters
	startedAt        time.Time
	// waitsEndAt is nil until the bridge starts to shut down.
	waitsEndAt atomic.Pointer[time.Time]

	mu               sync.Mutex
	operationTracker *link.Operations
	pendingCalls     map[string]*pendingCall
	streams          map[string]*Stream
	// delayedStreams holds the streams that have an acknowledgment to send by the next tick.
	delayedStreams map[*Stream]bool
	// lastPeerLookup records when each account's sessions on other bridges were last looked up. pendingPeerLookups
	// holds the accounts that are due for a lookup.
	lastPeerLookup     map[string]time.Time
	pendingPeerLookups map[string]bool
}

// New returns a Router. Deadlines are enforced only while RunTimers is running.
func New(cfg Config) (*Router, error) {
	tracker, err := link.NewOperations(link.OperationsConfig{Grace: resultGracePeriod})
	if err != nil {
		return nil, err
	}
	r := &Router{cfg: cfg, startedAt: time.Now(), operationTracker: tracker, pendingCalls: map[string]*pendingCall{},
		streams: map[string]*Stream{}, delayedStreams: map[*Stream]bool{},
		peerLookupNeeded: wake.New(), lastPeerLookup: map[string]time.Time{}, pendingPeerLookups: map[string]bool{}}
	r.metrics = newMetrics(cfg.Metrics, r)
	return r, nil
}

// RunTimers enforces deadlines and prunes relayed operations until ctx is done.
func (r *Router) RunTimers(ctx context.Context) error {
	t, pruneTicker := time.NewTicker(tickInterval), time.NewTicker(relayPruneInterval)
	defer t.Stop()
	defer pruneTicker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
			r.updateTracker(func(now time.Time) {
				r.operationTracker.Tick(now)
				for s := range r.delayedStreams {
					s.notify()
				}
				clear(r.delayedStreams)
			})
		case <-pruneTicker.C:
			r.updateTracker(func(now time.Time) {
				for _, s := range r.streams {
					s.pruneRelayed(now)
				}
			})
		}
	}
}

// AccountsNeedingPeerLookup returns the accounts whose sessions must be looked up on other bridges. These are the
// accounts with an operation that is waiting for a session, and the accounts that requestPeerLookup has scheduled since
// the last call.
func (r *Router) AccountsNeedingPeerLookup() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := r.operationTracker.Unserved()
	for account := range r.pendingPeerLookups {
		if !slices.Contains(list, account) {
			list = append(list, account)
		}
	}
	clear(r.pendingPeerLookups)
	return list
}

// requestPeerLookup schedules a lookup of an account's sessions on other bridges, at most once per peerLookupInterval.
// It is used for accounts in ModeDistributed.
func (r *Router) requestPeerLookup(account string, now time.Time) {
	r.mu.Lock()
	due := now.Sub(r.lastPeerLookup[account]) >= peerLookupInterval
	if due {
		r.lastPeerLookup[account], r.pendingPeerLookups[account] = now, true
	}
	r.mu.Unlock()
	if due {
		wake.Notify(r.peerLookupNeeded)
	}
}

// PeerLookupNeeded returns a channel that is signaled when an operation needs a session that may be on another bridge.
// Each signal reaches only one receiver.
func (r *Router) PeerLookupNeeded() <-chan struct{} { return r.peerLookupNeeded }

// updateTracker calls update with the lock held, and then dispatches the tracker's resulting events.
func (r *Router) updateTracker(update func(now time.Time)) { r.updateTrackerWithAck(nil, update) }

// updateTrackerWithAck is like updateTracker for an update that queues only an acknowledgment on a stream. While the
// router is busy, it does not wake that stream.
func (r *Router) updateTrackerWithAck(acknowledging *Stream, update func(now time.Time)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	update(time.Now())
	for e := r.operationTracker.NextEvent(); e != nil; e = r.operationTracker.NextEvent() {
		switch e := e.(type) {
		case link.Output:
			if c := r.pendingCalls[e.ID]; c != nil {
				c.output = append(c.output, e.Data)
				wake.Notify(c.wake)
			}
		case link.Finished:
			if c := r.pendingCalls[e.ID]; c != nil {
				c.result = &e
				delete(r.pendingCalls, e.ID)
				wake.Notify(c.wake)
			}
		}
	}
	for id, ok := r.operationTracker.NextReady(); ok; id, ok = r.operationTracker.NextReady() {
		switch s := r.streams[id]; {
		case s == nil:
		case s == acknowledging && len(r.pendingCalls) >= minBusyCalls:
			r.delayedStreams[s] = true
		default:
			delete(r.delayedStreams, s)
			s.notify()
		}
	}
}

// pendingCall is the state of a caller that is blocked in Run. Its fields are guarded by Router.mu.
type pendingCall struct {
	wake   chan struct{}
	output [][]byte
	result *link.Finished
	// agentName is the name of the agent that was last sent the operation.
	agentName string
}

// maxOperationBytes is the size limit for an operation. It leaves room for the other fields of the frame that carries
// the operation.
const maxOperationBytes = limits.OperationBytes

// Run runs one operation on an account and returns its outcome. If there is no outcome, Run returns one of these
// errors:
//   - ErrUnknownAccount or errLoading;
//   - a *DisconnectedError, if the operation did not start because no agent was connected;
//   - the error from Config.CheckFreeze;
//   - the error from writing to output, in which case the operation was canceled.
//
// If op may touch a Secret, the outcome's messages omit the objects and values that the cluster quoted.
func (r *Router) Run(ctx context.Context, account string, op *linkv1.Operation, opts call.Options,
	output io.Writer) (*linkv1.Outcome, error) {
	mutation := opts.IsMutation
	record := operationRecord{account: account, group: opts.Group, mutation: mutation, ctx: ctx}
	// Reject dry runs too, so that a group detects a frozen member before it changes any member.
	if r.cfg.CheckFreeze != nil && !opts.IgnoresFreeze && (mutation || op.GetRehearsal() != nil && !opts.IsPreview) {
		if err := r.cfg.CheckFreeze(account); err != nil {
			record.err = err
			r.recordRejection(record, op)
			return nil, err
		}
	}
	status, ok := r.cfg.Accounts.Get(account)
	if !ok {
		if !r.cfg.Accounts.IsComplete() {
			return nil, fmt.Errorf("account %q: %w", account, errLoading)
		}
		return nil, fmt.Errorf("account %q: %w", account, ErrUnknownAccount)
	}
	if size := proto.Size(op); size > maxOperationBytes {
		return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE,
			Failures: []*linkv1.Failure{{Cause: linkv1.Failure_CAUSE_CLIENT,
				Message: fmt.Sprintf(
					"the command and its manifests are %d bytes, which exceeds the agent's limit of %d; "+
						"this command was not started. Split the manifests into smaller deployments",
					size, maxOperationBytes)}}}, nil
	}
	start := time.Now()
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = start.Add(defaultTimeout)
	}
	request := link.Request{
		ID:               cmp.Or(opts.OperationID, newID()),
		Account:          account,
		Operation:        op,
		Mutation:         mutation,
		Deadline:         deadline,
		AgentWaitTimeout: r.reconnectTimeout(call.CallerOf(ctx), status, mutation),
		Session:          opts.Session,
		Spread:           r.cfg.IsDistributed != nil && r.cfg.IsDistributed(account),

		MinimumCapability: requiredCapability(op.ProtoReflect()),
	}
	record.id, record.receivedAt = request.ID, start
	if mutation {
		writes := r.writes.forAccount(account)
		writes.Add(1)
		defer writes.Add(1)
	}
	c := &pendingCall{wake: make(chan struct{}, 1)}
	var err error
	r.updateTracker(func(now time.Time) {
		if err = r.operationTracker.Submit(now, request); err == nil {
			r.pendingCalls[request.ID] = c
		}
	})
	if err != nil {
		if !errors.Is(err, link.ErrDuplicate) {
			r.metrics.overloadedOperations.Inc()
		}
		return nil, &overloadedError{err}
	}
	record.setDescription(op) // Parse op after submitting it, so that parsing does not delay the agent.
	if mutation {
		r.cfg.History.recordStart(record)
	}
	switch {
	case len(status.LocalSessionIDs) == 0:
		wake.Notify(r.peerLookupNeeded)
	case request.Spread && len(status.OtherBridges) > 0:
		r.requestPeerLookup(account, start)
	}
	finished, err := r.waitForResult(ctx, request.ID, c, output)
	outcome := finished.Outcome
	if err == nil && finished.Absent {
		outcome, err = nil, r.disconnectedError(account)
	}
	record.agentInstance, record.outcome, record.err = finished.Instance, outcome, err
	if finished.Instance != "" {
		record.agentName = r.agentName(c)
	}
	record.sentAt, record.resultAt, record.respondedAt = finished.Sent, finished.Told, time.Now()
	if mutation || !opts.IsRepeatedRead {
		r.cfg.History.recordEnd(record)
		r.metrics.observe(record)
	}
	if err != nil {
		return nil, err
	}
	if len(outcome.GetFailures())+len(outcome.GetWarnings())+len(outcome.GetNotes()) > 0 && record.mayTouchSecret() {
		outcome = redact.Outcome(op, outcome)
	}
	return outcome, nil
}

// recordRejection records an operation that was rejected before it started.
func (r *Router) recordRejection(record operationRecord, op *linkv1.Operation) {
	record.id, record.receivedAt, record.respondedAt = newID(), time.Now(), time.Now()
	record.setDescription(op)
	r.cfg.History.recordEnd(record)
	r.metrics.observe(record)
}

// disconnectedError returns the error for an operation that no agent picked up, using the account's current status.
func (r *Router) disconnectedError(account string) error {
	status, _ := r.cfg.Accounts.Get(account)
	return &DisconnectedError{
		Account:               account,
		Agent:                 status.DeclaringAgent,
		LastSeen:              status.LastSeen,
		OtherBridgesWithAgent: status.OtherBridges,
		SinceLastSeen:         time.Since(status.LastSeen),
		IsAgentExpected:       r.isAgentExpected(status),
	}
}

// waitForResult copies the operation's output to output until the operation finishes.
func (r *Router) waitForResult(ctx context.Context, id string, c *pendingCall, output io.Writer) (link.Finished,
	error) {
	var writeErr error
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
			r.updateTracker(func(time.Time) { r.operationTracker.Consumed(id, len(chunk)) })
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
				// Let the tracker check deadlines before the cancellation. An operation that no agent picked up is then
				// reported as disconnected instead of canceled.
				r.updateTracker(func(now time.Time) { r.operationTracker.Tick(now) })
			}
			r.cancel(id, cancelReason(ctx))
			cancelTimer = time.After(cancelResultTimeout)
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
	return chunks, c.result
}

func (r *Router) agentName(c *pendingCall) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return c.agentName
}

func (r *Router) cancel(id, reason string) {
	r.updateTracker(func(now time.Time) { r.operationTracker.Cancel(now, id, reason) })
}

func (r *Router) removeCall(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.pendingCalls, id)
}

func newID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // crypto/rand.Read never fails.
	return hex.EncodeToString(b[:])
}
