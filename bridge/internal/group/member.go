package group

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/bridge/internal/group/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/operations/kubectl"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/redact"
	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file sends operations to single members and classifies their results.

const (
	// maxConcurrentMembers limits the members on which one command or rollout runs operations at the same time.
	maxConcurrentMembers = 64
	// reconnectTimeout is how long agents may take to connect to a bridge that has just started.
	reconnectTimeout = 20 * time.Second
	// retryInterval is the delay before an operation on a member is retried.
	retryInterval = time.Second
	// readTimeout limits the read of one object.
	readTimeout = time.Minute
	// maxReasonLength limits the length of a member's failure reason in the journal, in characters.
	maxReasonLength = 1024
)

// stepTimeout is how long one step may take in one member. It equals Clouddriver's default timeout for one kubectl
// command.
const stepTimeout = 10 * time.Minute

var (
	errOutputTooLong = errors.New("the cluster's response is too large")
	errNotAnObject   = errors.New("the cluster's response is not a JSON object")
)

// memberResult is the result of one operation on one member.
type memberResult struct {
	member  string
	outcome *linkv1.Outcome
	err     error
	output  []byte
	// truncated reports that the output did not fit into its buffer.
	truncated bool
	// inconclusive reports that the success stands for a dry run that had no result.
	inconclusive bool
	// decoder decodes the output. It may be nil.
	decoder *plan.SharedDecoder
}

func successResult(member string) memberResult {
	return memberResult{member: member, outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}}
}

func (a *memberResult) ok() bool { return a.errorMessage(nil) == "" }

// errorMessage returns the failure as kubectl would print it, or "" on success. Pass op if the operation may have
// changed the cluster, so that the message warns about that. Otherwise, pass nil.
func (a *memberResult) errorMessage(op *linkv1.Operation) string {
	return kubectl.ErrorMessage(op, a.outcome, a.err)
}

// toProblem converts the failure to a rollout.Problem. If secret is true, the stored reason omits the cluster's
// message, which may quote a Secret.
func (a *memberResult) toProblem(op *linkv1.Operation, secret bool) rollout.Problem {
	p := rollout.Problem{Detail: a.errorMessage(op)}
	p.Reason = truncate.Text(p.Detail, maxReasonLength)
	if failures := a.outcome.GetFailures(); secret && a.err == nil && len(failures) > 0 {
		p.Reason = redact.FailureMessage(failures[0])
	}
	return p
}

// isDisconnected reports whether no agent picked up the operation.
func (a *memberResult) isDisconnected() bool {
	var started interface{ NotStarted() bool }
	return errors.As(a.err, &started) && started.NotStarted() ||
		a.outcome.GetState() == linkv1.Outcome_STATE_NOT_STARTED
}

// failedWith reports whether the API server rejected the operation with a metav1.StatusReason.
func (a *memberResult) failedWith(reason string) bool {
	failures := a.outcome.GetFailures()
	return len(failures) == 1 && failures[0].GetReason() == reason
}

// isNotFound reports whether the object or its kind does not exist. It also checks the message, because the logs
// command reports NotFound only as text.
func (a *memberResult) isNotFound() bool {
	failures := a.outcome.GetFailures()
	return a.failedWith("NotFound") || len(failures) == 1 &&
		(failures[0].GetCause() == linkv1.Failure_CAUSE_UNKNOWN_KIND && !failures[0].GetDiscoveryFailed() ||
			strings.HasPrefix(failures[0].GetMessage(), "error from server (NotFound)"))
}

// Client sends the operations of one group to its members. It is a value: each With method returns a modified copy.
type Client struct {
	pool    *Pool
	queue   shareQueue
	options call.Options
	// admittedMember is the member on which the client's operations are already admitted, or "".
	admittedMember string
	decoder        *plan.SharedDecoder
}

// Client returns a client for a group's ordinary operations.
func (p *Pool) Client(group string) Client {
	return Client{pool: p, queue: p.operations, options: call.Options{Group: group}}
}

// RollbackClient returns a client that uses the capacity that is reserved for rollbacks.
func (p *Pool) RollbackClient(group string) Client {
	return Client{pool: p, queue: p.rollbacks, options: call.Options{Group: group}}
}

// PreviewClient returns a client whose dry runs are allowed during a freeze, because no change follows them.
func (p *Pool) PreviewClient(group string) Client {
	return Client{pool: p, queue: p.operations, options: call.Options{Group: group, IsPreview: true}}
}

// WithRepeatedReads returns a client whose reads are omitted from the operation history.
func (c Client) WithRepeatedReads() Client {
	c.options.IsRepeatedRead = true
	return c
}

// WithSharedDecoder returns a client whose decoded objects share memory. They must not be modified.
func (c Client) WithSharedDecoder() Client {
	c.decoder = &plan.SharedDecoder{}
	return c
}

// Read runs a read or a dry run on a member. Each call has its own size limit for the output, so concurrent commands
// cannot cause the output to be truncated.
func (c Client) Read(ctx context.Context, member string, op *linkv1.Operation) memberResult {
	return c.runWithBuffer(ctx, member, op, newObjectBuffer())
}

// Write runs a change on a member. An agent runs the changes with the same operationID once, unless the ID is empty.
func (c Client) Write(ctx context.Context, member string, op *linkv1.Operation, operationID string) memberResult {
	c.options.IsMutation, c.options.OperationID = true, operationID
	return c.runWithBuffer(ctx, member, op, newObjectBuffer())
}

// newObjectBuffer returns a buffer that shares its size limit with no other buffer.
func newObjectBuffer() *limitedBuffer {
	return newBuffer(new(atomic.Int64), limits.ObjectBytes)
}

// runWithReadTimeout runs a read or a dry run on a member. The timeout does not include the wait for capacity.
func (c Client) runWithReadTimeout(ctx context.Context, member string, op *linkv1.Operation,
	output *limitedBuffer) memberResult {
	c, release, err := c.admit(ctx, member)
	if err != nil {
		return memberResult{member: member, err: err}
	}
	defer release()
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	return c.runWithBuffer(ctx, member, op, output)
}

// runWithBuffer is like Read, with a buffer from the caller.
func (c Client) runWithBuffer(ctx context.Context, member string, op *linkv1.Operation,
	output *limitedBuffer) memberResult {
	c, release, err := c.admit(ctx, member)
	if err != nil {
		return memberResult{member: member, err: err}
	}
	defer release()
	outcome, err := c.pool.Runner.Run(ctx, member, op, c.options, output)
	return memberResult{member: member, outcome: outcome, err: err, output: output.buf.Bytes(),
		truncated: output.truncated, decoder: c.decoder}
}

// retryWhileDisconnected retries a read-only operation while the member's agent is disconnected, until the deadline.
func retryWhileDisconnected(ctx context.Context, deadline time.Time, call func() memberResult) memberResult {
	for {
		a := call()
		if !a.isDisconnected() || !time.Now().Before(deadline) || backoff.Sleep(ctx, retryInterval) != nil {
			return a
		}
	}
}

// agentDeadline returns the time until which an operation that starts now waits for disconnected agents.
func (p *Pool) agentDeadline(r *groupspec.Spec) time.Time {
	return time.Now().Add(max(r.AwaitAbsent, reconnectTimeout-time.Since(p.startedAt)))
}

// newGet returns the request that reads an object.
func newGet(ref plan.Ref) *linkv1.Get {
	return &linkv1.Get{Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name}
}

// getObject reads an object from a member. If the object does not exist, it returns nil and a successful result.
func (c Client) getObject(ctx context.Context, member string, get *linkv1.Get) (plan.Object, memberResult) {
	c, get, release, err := c.admitGet(ctx, member, get)
	if err != nil {
		return nil, memberResult{member: member, err: err}
	}
	defer release()
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	op := &linkv1.Operation{Operation: &linkv1.Operation_Get{Get: get}, Caller: callerOf(ctx)}
	a := c.Read(ctx, member, op)
	switch {
	case a.isNotFound():
		return nil, successResult(member)
	case !a.ok():
		return nil, a
	}
	live, err := a.decodeObject()
	a.err = err
	return live, a
}

// getObjectWithRetry is like getObject, but retries until the deadline while the agent is disconnected.
func (c Client) getObjectWithRetry(ctx context.Context, deadline time.Time, member string,
	ref plan.Ref) (live plan.Object, a memberResult) {
	a = retryWhileDisconnected(ctx, deadline, func() (a memberResult) {
		live, a = c.getObject(ctx, member, newGet(ref))
		return a
	})
	return live, a
}

// listObjects lists the objects of ref's kind in ref's namespace. An unknown kind has no objects.
func (c Client) listObjects(ctx context.Context, member string, ref plan.Ref, selector string) ([]plan.Object,
	memberResult) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	op := &linkv1.Operation{Caller: callerOf(ctx), Operation: &linkv1.Operation_List{List: &linkv1.List{
		Kinds: []string{ref.Kind}, Namespace: ref.Namespace, LabelSelector: selector}}}
	a := retryWhileDisconnected(ctx, time.Now().Add(reconnectTimeout), func() memberResult {
		return c.Read(ctx, member, op)
	})
	switch {
	case a.isNotFound():
		return nil, successResult(member)
	case !a.ok():
		return nil, a
	}
	list, err := a.decodeObject()
	a.err = err
	return list.ListField("items"), a
}

// decodeObject decodes the operation's output as one Kubernetes object.
func (a *memberResult) decodeObject() (plan.Object, error) {
	if a.truncated {
		return nil, errOutputTooLong
	}
	o, err := a.decoder.Decode(a.output)
	if err != nil {
		return nil, errNotAnObject
	}
	return o, nil
}

// failedOutcome returns the outcome of a command that failed with a message from the bridge.
func failedOutcome(message string) *linkv1.Outcome {
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, Failures: []*linkv1.Failure{{
		Cause: linkv1.Failure_CAUSE_CLIENT, Message: message}}}
}

// callerOf returns the caller to attach to an operation, which the agent needs for impersonation.
func callerOf(ctx context.Context) *linkv1.Caller {
	caller := call.CallerOf(ctx)
	return &linkv1.Caller{User: caller.User, Execution: caller.Execution}
}

// forEachMember calls fn for each member concurrently, and waits for all calls.
func forEachMember(members []string, fn func(i int, member string)) {
	var eg errgroup.Group
	eg.SetLimit(maxConcurrentMembers)
	for i, member := range members {
		eg.Go(func() error {
			fn(i, member)
			return nil
		})
	}
	_ = eg.Wait() // No call returns an error.
}

// limitedBuffer is a buffer that shares a size limit with all buffers that have the same sharedByteCount. Once a
// write would exceed maxBytes, the buffer discards the rest of its output. The bytes.Buffer is not embedded, because
// its other write methods would bypass the limit.
type limitedBuffer struct {
	buf             bytes.Buffer
	sharedByteCount *atomic.Int64
	maxBytes        int64
	truncated       bool
}

// newBuffer returns an empty buffer.
func newBuffer(sharedByteCount *atomic.Int64, maxBytes int64) *limitedBuffer {
	return &limitedBuffer{sharedByteCount: sharedByteCount, maxBytes: maxBytes}
}

// Len returns the number of bytes that the buffer holds.
func (b *limitedBuffer) Len() int { return b.buf.Len() }

func (b *limitedBuffer) Write(p []byte) (int, error) {
	if !b.truncated && b.sharedByteCount.Add(int64(len(p))) > b.maxBytes {
		b.sharedByteCount.Add(-int64(len(p)))
		b.truncated = true
	}
	if b.truncated {
		return len(p), nil
	}
	return b.buf.Write(p)
}
