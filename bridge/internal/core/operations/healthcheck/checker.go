package healthcheck

import (
	"bytes"
	"context"
	"errors"
	"io"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/prefetch"
	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/internal/limits"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Options configures a Checker.
type Options struct {
	// Runner runs operations on single accounts.
	Runner call.Runner
	Policy readiness.PolicyFunc
	// MaxOperations returns an account's limit of concurrent operations, or 0 for the agent's default. It may be nil.
	MaxOperations func(account string) uint32
	// Prefetcher may be nil.
	Prefetcher *prefetch.Prefetcher
	Metrics    prometheus.Registerer
}

// Checker reads the health of resources. It is safe for concurrent use.
type Checker struct {
	opts          Options
	heldReadSlots chan struct{} // semaphore with one slot for each hold
	watchLimiter  watchLimiter
	metrics       *metrics
}

// New returns a Checker.
func New(opts Options) *Checker {
	c := &Checker{opts: opts, heldReadSlots: make(chan struct{}, maxHeldReads),
		watchLimiter: watchLimiter{maxOperations: opts.MaxOperations, byAccount: map[string]int{}}}
	c.metrics = newMetrics(opts.Metrics, func() int { return len(c.heldReadSlots) })
	return c
}

// CheckHealth runs op, which must be a Get, on a single account and holds the read for up to holdTimeout. It writes the
// last object that it read to output, and returns that object's health.
func (c *Checker) CheckHealth(ctx context.Context, account string, op *linkv1.Operation, holdTimeout time.Duration,
	output io.Writer) (*linkv1.Outcome, *clouddriverv1.Health, error) {
	task := c.opts.Prefetcher.StatusTask(ctx, account)
	first, err := c.readFirst(ctx, task, account, op)
	if err != nil {
		return nil, nil, err
	}
	readings := []Reading{first}
	c.HoldRead(ctx, op, holdTimeout, readings)
	last := &readings[0]

	if holdTimeout > 0 {
		task.DiscardResults() // The stage's other objects may have changed during the hold.
	}
	if last.IsPending() {
		task.ExpectAgain(op)
	}

	_, _ = output.Write(last.Output) // A write error means that the caller has disconnected.
	return last.Outcome, c.Report(ctx, last), nil
}

// readFirst returns the reading with which a check begins. Only that reading can be prefetched.
func (c *Checker) readFirst(ctx context.Context, task *prefetch.Task, account string,
	op *linkv1.Operation) (Reading, error) {
	withDiagnosis := func(get *linkv1.Operation) *linkv1.Operation { return c.WithDiagnosis(account, get) }
	if result := task.Read(ctx, op, withDiagnosis); result != nil {
		return c.assessIn(c.relatedReader(ctx, account), account, result.Outcome, result.Output), nil
	}
	return c.read(ctx, account, withDiagnosis(op), call.Options{})
}

// WithDiagnosis returns a copy of a Get operation that also requests causes, and the log lines that the account's
// policy allows. For a custom resource, it requests the managed fields, which have the time of the last change.
func (c *Checker) WithDiagnosis(account string, op *linkv1.Operation) *linkv1.Operation {
	op = proto.CloneOf(op)
	op.GetGet().Diagnose, op.GetGet().LogLines = true, c.opts.Policy.For(account).MaxLogLines
	op.GetGet().ManagedFields = !kube.Ref{Kind: op.GetGet().GetKind()}.IsNativeKind()
	return op
}

// Report returns the health of a reading for the plugin, or nil if there is nothing to add to Clouddriver's status. It
// counts an early failure if the caller is a pipeline.
func (c *Checker) Report(ctx context.Context, r *Reading) *clouddriverv1.Health {
	if !r.IsAssessed() || r.State == health.Healthy {
		return nil
	}
	result := &clouddriverv1.Health{Reason: r.Reason, LogLines: r.LogLines, FailsInMs: MillisUntilFailure(*r)}
	switch {
	case !r.OverridesClouddriver:
	case r.State == health.Failed:
		result.State = clouddriverv1.Health_STATE_FAILED
		if call.CallerOf(ctx).Execution != "" {
			c.metrics.earlyFailures.WithLabelValues(sourceStage).Inc()
		}
	default:
		result.State = clouddriverv1.Health_STATE_PROGRESSING
	}
	return result
}

// CountRolloutFailure counts an early failure of a member during a rollout.
func (c *Checker) CountRolloutFailure() { c.metrics.earlyFailures.WithLabelValues(sourceRollout).Inc() }

func (c *Checker) read(ctx context.Context, account string, op *linkv1.Operation, opts call.Options) (Reading, error) {
	var output objectBuffer
	outcome, err := c.opts.Runner.Run(ctx, account, op, opts, &output)
	if err != nil {
		return Reading{}, err
	}
	return c.assessIn(c.relatedReader(ctx, account), account, outcome, output.buf.Bytes()), nil
}

var errObjectTooLarge = errors.New("the cluster's response is too large")

// objectBuffer buffers at most limits.ObjectBytes of output.
type objectBuffer struct{ buf bytes.Buffer }

func (b *objectBuffer) Write(p []byte) (int, error) {
	if b.buf.Len()+len(p) > limits.ObjectBytes {
		return 0, errObjectTooLarge
	}
	return b.buf.Write(p)
}
