package compare

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/scaling"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/redact"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file has the parts that a preview (preview.go) shares with a drift check (drift.go).

const (
	// comparisonTimeout limits a whole preview or drift check, including its wait for other comparisons.
	comparisonTimeout = 10 * time.Minute
	// maxConcurrentComparisons limits the previews and drift checks that hold manifests and results in memory.
	maxConcurrentComparisons = 4
)

// Options configures a Comparer.
type Options struct {
	Directory    *registry.Directory
	Pool         *member.Pool
	DesiredState *desired.State
}

// Comparer runs the previews and drift checks of all groups.
type Comparer struct {
	Options

	comparisons *prometheus.CounterVec
	// comparisonSlots, listBytes and comparisonListSlot limit the memory of previews and drift checks. A list that does
	// not fit in listBytes takes comparisonListSlot.
	comparisonSlots, comparisonListSlot *semaphore.Weighted
	listBytes                           atomic.Int64
}

// New returns a Comparer.
func New(opts Options, metrics prometheus.Registerer) *Comparer {
	return &Comparer{Options: opts, comparisons: newComparisonCounter(metrics),
		comparisonSlots: semaphore.NewWeighted(maxConcurrentComparisons), comparisonListSlot: semaphore.NewWeighted(1)}
}

// comparison is one preview or drift check.
type comparison struct {
	comparer *Comparer
	members  []string
	// states has the state of each member, until that member has been compared.
	states []*memberComparison
}

// memberComparison is a preview or a drift check of one member. It only reads and runs dry runs.
type memberComparison struct {
	ctx      context.Context
	comparer *Comparer
	client   member.Client
	member   string
	// versions has an entry for the key of each versioned manifest of a preview.
	versions map[string]*memberVersions
	scaling  scaling.Inspector
	results  []resourceResult
	// problem is why the member cannot be compared. If it is set, the results are discarded.
	problem rollout.Problem
}

type resourceResult struct {
	ref    kube.Ref
	result diff.Result
}

// startComparison waits until a preview or a drift check may start. The caller must call done.
func (cr *Comparer) startComparison(ctx context.Context, group string,
	members []string) (_ *comparison, done func(), err error) {
	// The dry runs of a comparison send manifests to the members.
	if problem := cr.Directory.OwnerProblem(cr.Directory.FindSpec(group)); problem.ReasonCode != "" {
		return nil, nil, fmt.Errorf("%w: %s", registry.ErrUnnamedOwners, problem.Reason)
	}

	ctx, cancel := context.WithTimeout(ctx, comparisonTimeout)
	if err := cr.comparisonSlots.Acquire(ctx, 1); err != nil {
		cancel()
		return nil, nil, fmt.Errorf("the bridge is busy with other diffs and drift checks: %w", err)
	}
	run := &comparison{comparer: cr, members: members}
	for _, account := range members {
		c := &memberComparison{ctx: ctx, comparer: cr, client: cr.Pool.PreviewClient(group), member: account,
			versions: map[string]*memberVersions{}}
		c.scaling = scaling.Inspector{Member: account, List: c.forEachObject}
		run.states = append(run.states, c)
	}
	return run, func() {
		cancel()
		cr.comparisonSlots.Release(1)
	}, nil
}

// compare calls fn for each member that has no problem yet, and folds the results. ctx is the caller's context, and
// command is the label for the metric.
func (run *comparison) compare(ctx context.Context, command string, fn func(*memberComparison)) (*diff.Report, error) {
	var mu sync.Mutex
	collector := diff.Collector{Audience: diff.Privileged}
	member.ForEach(run.members, func(i int, account string) {
		c := run.states[i]
		if run.states[i] = nil; c.problem.ReasonCode == "" {
			fn(c)
		}
		mu.Lock()
		defer mu.Unlock()
		if c.problem.ReasonCode != "" {
			collector.AddNotCompared(account, c.problem.ReasonCode, c.problem.Reason)
			return
		}
		for _, r := range c.results {
			collector.Add(account, r.ref, r.result)
		}
	})
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	report := collector.Report()
	run.comparer.comparisons.WithLabelValues(command, resultLabel(report)).Inc()
	return report, nil
}

// recordFailure returns the unknown result for a failed operation. If no later operation can succeed either, it sets
// c.problem. If secret is true, the result has only the invalid fields from the cluster's message.
func (c *memberComparison) recordFailure(a member.Result, secret bool) diff.Result {
	r := diff.Result{Action: diff.Unknown, ReasonCode: a.ReasonCode(), Note: a.ErrorMessage(nil)}
	switch failures := a.Outcome.GetFailures(); {
	case c.ctx.Err() != nil:
		c.problem = rollout.Problemf(reasoncode.Timeout, "timed out after %s", comparisonTimeout)
	case a.IsDisconnected():
		c.problem = rollout.Problem{ReasonCode: r.ReasonCode, Reason: r.Note}
		if errors.As(a.Err, new(*operations.DisconnectedError)) { // Its message differs for each member.
			c.problem.Reason = diff.NoteDisconnected
		}
	case len(failures) == 0:
	case failures[0].GetCause() == linkv1.Failure_CAUSE_UNREACHABLE:
		c.problem = rollout.Problemf(reasoncode.Unreachable, "the agent cannot reach the API server")
	case secret:
		r.Note = redact.FailureWithFields(failures[0])
	case failures[0].GetCause() == linkv1.Failure_CAUSE_SERVER:
		r.Note = failures[0].GetMessage() // Omit kubectl's prefix, which quotes the whole patch.
	}
	return r
}

// dryRun returns the object that an operation would leave. The object is nil if the dry run failed.
func (c *memberComparison) dryRun(op *linkv1.Operation) (expected kube.Object, a member.Result) {
	if a = c.client.Read(c.ctx, c.member, plan.AsDryRun(op)); a.OK() {
		expected, a.Err = a.DecodeObject()
	}
	return expected, a
}

// forEachObject calls visit for each object of a kind in a namespace. visit must keep only what it needs of an object.
//
// The lists of all comparisons share limits.ObjectBytes. A list that does not fit is repeated with a buffer of its own,
// one list at a time. These lists do not count toward the limit of package query, so that a diff cannot make the read
// of a pipeline fail.
func (c *memberComparison) forEachObject(kind, namespace string, visit func(kube.Object)) member.Result {
	op := &linkv1.Operation{Caller: member.CallerOf(c.ctx),
		Operation: &linkv1.Operation_List{List: &linkv1.List{Kinds: []string{kind}, Namespace: namespace}}}
	shared := c.comparer
	result := c.visitList(op, member.NewBuffer(&shared.listBytes, limits.ObjectBytes), visit)
	if !result.Truncated {
		return result
	}
	if err := shared.comparisonListSlot.Acquire(c.ctx, 1); err != nil {
		return member.Result{Member: c.member, Err: err}
	}
	defer shared.comparisonListSlot.Release(1)
	return c.visitList(op, member.NewObjectBuffer(), visit)
}

// visitList runs a list and decodes one object at a time. The result has no output, because its memory is released.
func (c *memberComparison) visitList(op *linkv1.Operation, buffer *member.Buffer,
	visit func(kube.Object)) member.Result {
	result := c.client.RunWithBuffer(c.ctx, c.member, op, buffer)
	defer buffer.SharedByteCount.Add(-int64(len(result.Output)))
	if result.IsNotFound() {
		return member.Success(c.member)
	}
	return result.VisitItems(visit)
}

// The values of the counter's labels.
const (
	diffCommand, driftCommand                      = "diff", "drift"
	resultEqual, resultDifferent, resultIncomplete = "equal", "different", "incomplete"
)

// newComparisonCounter returns the counter of previews and drift checks.
func newComparisonCounter(metrics prometheus.Registerer) *prometheus.CounterVec {
	counter := prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "diffs_total",
		Help:      "Finished diffs and drift checks, by command (diff, drift) and result (equal, different, incomplete).",
	}, []string{"command", "result"})
	for _, command := range []string{diffCommand, driftCommand} {
		for _, result := range []string{resultEqual, resultDifferent, resultIncomplete} {
			counter.WithLabelValues(command, result) // Initialize to 0, so that the first increase is visible.
		}
	}
	metrics.MustRegister(counter)
	return counter
}

func resultLabel(report *diff.Report) string {
	switch {
	case report.Incomplete:
		return resultIncomplete
	case report.HasChanges:
		return resultDifferent
	}
	return resultEqual
}
