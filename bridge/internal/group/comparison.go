package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/group/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/operations"
	"github.com/fairlead/fairlead/internal/redact"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file has the parts that a preview (preview.go) shares with a drift check (drift_check.go).

const (
	// comparisonTimeout limits a whole preview or drift check, including its wait for other comparisons.
	comparisonTimeout = 10 * time.Minute
	// maxConcurrentComparisons limits the previews and drift checks that hold manifests and results in memory.
	maxConcurrentComparisons = 4
)

// comparerOptions configures a Comparer.
type comparerOptions struct {
	Directory    *Directory
	Pool         *Pool
	DesiredState *DesiredState
}

// Comparer runs the previews and drift checks of all groups.
type Comparer struct {
	comparerOptions

	comparisons comparisonCounter
	// comparisonSlots, listBytes and comparisonListSlot limit the memory of previews and drift checks. A list that does
	// not fit in listBytes takes comparisonListSlot.
	comparisonSlots, comparisonListSlot chan struct{}
	listBytes                           atomic.Int64
}

// newComparer returns a Comparer.
func newComparer(opts comparerOptions, metrics prometheus.Registerer) *Comparer {
	return &Comparer{comparerOptions: opts, comparisons: newComparisonCounter(metrics),
		comparisonSlots: make(chan struct{}, maxConcurrentComparisons), comparisonListSlot: make(chan struct{}, 1)}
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
	client   Client
	member   string
	// versions has an entry for the key of each versioned manifest of a preview.
	versions map[string]*memberVersions
	// autoscalers caches the autoscalers of the last namespace of a drift check.
	autoscalers *namespaceAutoscalers
	results     []resourceResult
	// problem is why the member cannot be compared. If it is set, the results are discarded.
	problem string
}

type resourceResult struct {
	ref    plan.Ref
	result diff.Result
}

// startComparison waits until a preview or a drift check may start. The caller must call done.
func (cr *Comparer) startComparison(ctx context.Context, group string,
	members []string) (_ *comparison, done func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, comparisonTimeout)
	select {
	case cr.comparisonSlots <- struct{}{}:
	case <-ctx.Done():
		cancel()
		return nil, nil, fmt.Errorf("the bridge is busy with other diffs and drift checks: %w", ctx.Err())
	}
	run := &comparison{comparer: cr, members: members}
	for _, member := range members {
		run.states = append(run.states,
			&memberComparison{ctx: ctx, comparer: cr, client: cr.Pool.PreviewClient(group), member: member,
				versions: map[string]*memberVersions{}})
	}
	return run, func() {
		cancel()
		<-cr.comparisonSlots
	}, nil
}

// prepare calls fn for each member, for work that must finish in all members before any member is compared.
func (run *comparison) prepare(fn func(*memberComparison)) {
	forEachMember(run.members, func(i int, _ string) { fn(run.states[i]) })
}

// compare calls fn for each member that has no problem yet, and folds the results. ctx is the caller's context, and
// command is the label for the metric.
func (run *comparison) compare(ctx context.Context, command string, fn func(*memberComparison)) (*diff.Report, error) {
	var mu sync.Mutex
	collector := diff.Collector{Audience: diff.Privileged}
	forEachMember(run.members, func(i int, member string) {
		c := run.states[i]
		if run.states[i] = nil; c.problem == "" {
			fn(c)
		}
		mu.Lock()
		defer mu.Unlock()
		if c.problem != "" {
			collector.AddNotCompared(member, c.problem)
			return
		}
		for _, r := range c.results {
			collector.Add(member, r.ref, r.result)
		}
	})
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	report := collector.Report()
	run.comparer.comparisons.record(command, report)
	return report, nil
}

// recordFailure returns the unknown result for a failed operation. If no later operation can succeed either, it sets
// c.problem. If secret is true, the result has only the invalid fields from the cluster's message.
func (c *memberComparison) recordFailure(a memberResult, secret bool) diff.Result {
	r := diff.Result{Action: diff.Unknown, Note: a.errorMessage(nil)}
	switch failures := a.outcome.GetFailures(); {
	case c.ctx.Err() != nil:
		c.problem = "timed out after " + comparisonTimeout.String()
	case a.isDisconnected():
		c.problem = r.Note
		if errors.As(a.err, new(*operations.DisconnectedError)) { // Its message differs for each member.
			c.problem = noteDisconnected
		}
	case len(failures) == 0:
	case failures[0].GetCause() == linkv1.Failure_CAUSE_UNREACHABLE:
		c.problem = "the agent cannot reach the API server"
	case secret:
		r.Note = redact.FailureWithFields(failures[0])
	case failures[0].GetCause() == linkv1.Failure_CAUSE_SERVER:
		r.Note = failures[0].GetMessage() // Omit kubectl's prefix, which quotes the whole patch.
	}
	return r
}

// dryRun returns the object that an operation would leave. The object is nil if the dry run failed.
func (c *memberComparison) dryRun(op *linkv1.Operation) (expected plan.Object, a memberResult) {
	if a = c.client.runWithReadTimeout(c.ctx, c.member, plan.AsDryRun(op), newObjectBuffer()); a.ok() {
		expected, a.err = a.decodeObject()
	}
	return expected, a
}

// isDryRunUnsupported reports whether a dry run failed because of a webhook with side effects or an old agent.
func (a *memberResult) isDryRunUnsupported() bool {
	return slices.ContainsFunc(a.outcome.GetFailures(), func(f *linkv1.Failure) bool {
		return strings.Contains(f.GetMessage(), "does not support dry run") ||
			strings.Contains(f.GetMessage(), "this agent does not support the operation")
	})
}
