package member

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// MaxConcurrent limits the members on which one command or rollout runs operations at the same time.
	MaxConcurrent = 64
	// ReconnectTimeout is how long agents may take to connect to a bridge that has just started.
	ReconnectTimeout = 20 * time.Second
	// failoverTimeout applies instead after the loss of a pod. An agent notices a lost node after 30 seconds, and by
	// default retries about every two minutes after a long outage.
	failoverTimeout = 150 * time.Second
	// RetryInterval is the delay before an operation on a member is retried.
	RetryInterval = time.Second
	// ReadTimeout limits the read of one object.
	ReadTimeout = time.Minute
	// MaxReasonLength limits the length of a member's failure reason in the journal, in characters.
	MaxReasonLength = 1024
)

// StepTimeout is how long one step may take in one member. It equals Clouddriver's default timeout for one kubectl
// command.
const StepTimeout = 10 * time.Minute

// Client sends the operations of one group to its members. It is a value: each With method returns a modified copy.
type Client struct {
	pool    *Pool
	queue   shareQueue
	options call.Options
	// admittedMember is the member on which the client's operations are already admitted, or "".
	admittedMember string
	decoder        *kube.SharedDecoder
	// versionSource has the API version in which GetObject reads. It is nil for the preferred version.
	versionSource kube.Object
	// probeStart is set by WithLivenessProbe.
	probeStart <-chan struct{}
	retry      retryPolicy
	// timeout limits each attempt, without its wait for capacity. Zero means no limit.
	timeout time.Duration
}

// Client returns a client for a group's ordinary operations.
func (p *Pool) Client(group string) Client {
	return Client{pool: p, queue: p.operations, options: call.Options{Group: group},
		retry: retryPolicy{agentDeadline: p.ReconnectDeadline, timeout: retryTimeout, brokenAt: &sync.Map{}}}
}

// RollbackClient returns a client that uses the capacity that is reserved for rollbacks, and has a liveness probe.
func (p *Pool) RollbackClient(group string) Client {
	c, now := p.Client(group), make(chan struct{})
	close(now)
	c.queue, c.probeStart = p.rollbacks, now
	return c
}

// PreviewClient returns a client whose dry runs are allowed during a freeze, because no change follows them.
func (p *Pool) PreviewClient(group string) Client {
	c := p.Client(group).ForPolling().WithTimeout(ReadTimeout)
	c.options.IsPreview, c.retry.timeout = true, previewRetryTimeout
	return c
}

// WithTimeout returns a client that limits each attempt of an operation.
func (c Client) WithTimeout(timeout time.Duration) Client {
	c.timeout = timeout
	return c
}

// WithRepeatedReads returns a client whose reads are omitted from the operation history.
func (c Client) WithRepeatedReads() Client {
	c.options.IsRepeatedRead = true
	return c
}

// WithSharedDecoder returns a client whose decoded objects share memory. They must not be modified.
func (c Client) WithSharedDecoder() Client {
	c.decoder = &kube.SharedDecoder{}
	return c
}

// InVersionOf returns a client that reads an object for a comparison with o, which may be nil. The object has the API
// version of o, unless the cluster does not serve that version.
func (c Client) InVersionOf(o kube.Object) Client {
	c.versionSource = o
	return c
}

// Read runs a read or a dry run on a member. Each call has its own size limit for the output, so concurrent commands
// cannot cause the output to be truncated.
func (c Client) Read(ctx context.Context, member string, op *linkv1.Operation) Result {
	return c.RunWithBuffer(ctx, member, op, NewObjectBuffer())
}

// Write runs a change on a member. An agent runs the changes with the same operationID once, unless the ID is empty.
func (c Client) Write(ctx context.Context, member string, op *linkv1.Operation, operationID string) Result {
	c.options.IsMutation, c.options.OperationID = true, operationID
	a := c.runOnce(ctx, member, op, NewObjectBuffer())
	a.mayHaveWritten = !a.failedBeforeWrite(op)
	return a
}

// RunWithBuffer is like Read, with a buffer from the caller.
func (c Client) RunWithBuffer(ctx context.Context, member string, op *linkv1.Operation, output *Buffer) Result {
	return c.Retry(ctx, func(int) Result {
		output.reset() // A failed list can have printed some of its items.
		return c.runOnce(ctx, member, op, output)
	})
}

func (c Client) runOnce(ctx context.Context, member string, op *linkv1.Operation, output *Buffer) Result {
	c, release, err := c.Admit(ctx, member)
	if err != nil {
		return Result{Member: member, Err: err}
	}
	defer release()
	if c.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.timeout)
		defer cancel()
	}
	a := c.run(ctx, member, op, output)
	a.Output, a.Truncated, a.Decoder = output.buf.Bytes(), output.truncated, c.decoder
	return a
}

// NewGet returns the request that reads an object.
func NewGet(ref kube.Ref) *linkv1.Get {
	return &linkv1.Get{Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name}
}

// GetObject reads an object from a member. If the object does not exist, it returns nil and a successful result.
func (c Client) GetObject(ctx context.Context, member string, get *linkv1.Get) (kube.Object, Result) {
	// Start with the preferred version, because "not found" in another version can mean that it is not served.
	live, result := c.getObject(ctx, member, get)
	if live == nil || c.versionSource == nil ||
		live.StringField("apiVersion") == c.versionSource.StringField("apiVersion") {
		return live, result
	}
	get = proto.CloneOf(get)
	get.Kind = c.versionSource.VersionedKind()
	if converted, second := c.getObject(ctx, member, get); converted != nil || !second.OK() {
		return converted, second
	}
	return live, result
}

func (c Client) getObject(ctx context.Context, member string, get *linkv1.Get) (kube.Object, Result) {
	c, get, release := c.admitWatch(ctx, member, get)
	defer release()
	return c.readObject(ctx, member, &linkv1.Operation{Operation: &linkv1.Operation_Get{Get: get}})
}

// readObject returns the decoded output of a read, or nil and a success if the object or its kind does not exist.
func (c Client) readObject(ctx context.Context, member string, op *linkv1.Operation) (kube.Object, Result) {
	op.Caller = CallerOf(ctx)
	a := c.WithTimeout(ReadTimeout).Read(ctx, member, op)
	switch {
	case a.IsNotFound():
		return nil, Success(member)
	case !a.OK():
		return nil, a
	}
	live, err := a.DecodeObject()
	a.Err = err
	return live, a
}

// Get is like GetObject for a read without options.
func (c Client) Get(ctx context.Context, member string, ref kube.Ref) (kube.Object, Result) {
	return c.GetObject(ctx, member, NewGet(ref))
}

const (
	// maxSmallListBytes is the size up to which all members may hold a list at the same time.
	maxSmallListBytes = 256 << 10
	// maxLargeLists limits the larger lists that all rollbacks of a bridge hold at the same time.
	maxLargeLists = 4
)

// ListObjects lists the objects of ref's kind in ref's namespace. An unknown kind has no objects.
func (c Client) ListObjects(ctx context.Context, member string, ref kube.Ref, selector string) ([]kube.Object,
	Result) {
	list, a := c.readObject(ctx, member, &linkv1.Operation{Operation: &linkv1.Operation_List{List: &linkv1.List{
		Kinds: []string{ref.Kind}, Namespace: ref.Namespace, LabelSelector: selector}}})
	return list.ListField("items"), a
}

// VisitObjects calls visit for each object in a namespace that matches a query. It succeeds only if the list is
// complete. Queries name built-in kinds, so an unknown kind is a failure too.
func (c Client) VisitObjects(ctx context.Context, member, namespace string, q rollback.Query,
	visit func(kube.Object)) Result {
	result := c.List(ctx, member, namespace, q, maxSmallListBytes)
	if result.Truncated {
		// Wait for capacity before the slot, because some callers already have capacity when they wait for a slot.
		c, release, err := c.Admit(ctx, member)
		if err != nil {
			return Result{Err: err}
		}
		defer release()
		select {
		case c.pool.largeListSlots <- struct{}{}:
			defer func() { <-c.pool.largeListSlots }()
		case <-ctx.Done():
			return Result{Err: ctx.Err()}
		}
		result = c.List(ctx, member, namespace, q, limits.ObjectBytes)
	}
	return result.VisitItems(visit)
}

// List returns up to maxBytes of the JSON list of the objects in a namespace that match a query.
func (c Client) List(ctx context.Context, member, namespace string, q rollback.Query, maxBytes int64) Result {
	op := &linkv1.Operation{Caller: CallerOf(ctx), Operation: &linkv1.Operation_List{List: &linkv1.List{
		Kinds: []string{q.Kind}, Namespace: namespace, LabelSelector: q.LabelSelector, FieldSelector: q.FieldSelector}}}
	return c.WithTimeout(ReadTimeout).RunWithBuffer(ctx, member, op, NewBuffer(new(atomic.Int64), maxBytes))
}

// CallerOf returns the caller to attach to an operation, which the agent needs for impersonation.
func CallerOf(ctx context.Context) *linkv1.Caller {
	caller := call.CallerOf(ctx)
	return &linkv1.Caller{User: caller.User, Execution: caller.Execution}
}
