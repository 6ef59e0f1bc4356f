// Package execute runs operations on an account's cluster. Where kubectl's behaviour is the specification, its own
// libraries do the work: the three-way patch of apply, server-side apply with its migration, the reading of manifests,
// scale, rollouts, top. What this package adds is that everything ends with the operation's context, that lists and
// logs stream, that errors keep their structure, and that what another manager deployed server-side is taken over
// (adopt.go).
//
// Invariants:
//   - Run never panics and never returns nil;
//   - nothing of an operation outlives Run, and no state is shared between operations but what is known of the cluster;
//   - output is complete when Run returns, and never grows in memory with the length of a list;
//   - no file is written, nothing global is changed.
package execute

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime/debug"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/cluster/transport"
	"github.com/fairlead/fairlead/agent/internal/config"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Executor runs operations on one cluster. It may be used by any number of goroutines.
type Executor struct {
	cluster         *cluster.Cluster
	schemas         *accountSchemas
	log             *slog.Logger
	serverSideApply config.ServerSideApply
	impersonation   config.Impersonation
	// podTimeout is how long logs waits for a pod of a workload. Tests extend it.
	podTimeout time.Duration
}

// Options of an executor.
type Options struct {
	Log *slog.Logger
	// Schemas shared among all accounts of the process; nil: this account shares with nobody.
	Schemas *Schemas
	// ServerSide decides between client-side and server-side apply where an operation does not.
	ServerSide config.ServerSideApply
	// As has operations done in the names of their callers.
	Impersonation config.Impersonation
}

// New makes the executor of a cluster.
func New(c *cluster.Cluster, opts Options) *Executor {
	if opts.Log == nil {
		opts.Log = slog.New(slog.DiscardHandler)
	}
	if opts.Schemas == nil {
		opts.Schemas = NewSchemas()
	}
	return &Executor{
		cluster:         c,
		schemas:         newAccountSchemas(opts.Schemas),
		log:             opts.Log.With("account", c.Name()),
		serverSideApply: opts.ServerSide,
		impersonation:   opts.Impersonation,

		podTimeout: defaultPodTimeout,
	}
}

// run is one operation under way.
type execution struct {
	*cluster.Client

	ctx             context.Context
	output          io.Writer
	schemas         *accountSchemas
	serverSideApply config.ServerSideApply
	effects         []*linkv1.Effect
	// everywhere: the operation is about all namespaces.
	allNamespaces bool
	// notes are lines for standard error that are no warnings.
	notes []string
	// rehearsal: nothing is changed, so that nothing is to be waited for either.
	dryRun bool
	// podTimeout is Executor.podTimeout.
	podTimeout time.Duration
}

// Run runs an operation to its end, or until ctx ends, and writes what kubectl prints on standard output to output, but
// for the lines of verbs that print lines (Outcome.Effects).
func (e *Executor) Run(ctx context.Context, op *linkv1.Operation, output io.Writer) (outcome *linkv1.Outcome) {
	defer func() {
		if p := recover(); p != nil {
			e.log.Error("operation panicked", "panic", p, "stack", string(debug.Stack()))
			outcome = failedOutcome(&linkv1.Failure{Cause: linkv1.Failure_CAUSE_CLIENT,
				Message: "the operation failed because of a bug in the agent; see the agent log for details"})
		}
		sanitizeOutcome(outcome)
	}()
	r := &execution{Client: e.cluster.Client(ctx), ctx: ctx, output: output, schemas: e.schemas,
		serverSideApply: e.serverSideApply, podTimeout: e.podTimeout}
	err := r.SetCaller(op.GetCaller(), e.impersonation)
	if e.impersonation.Enabled && !transport.IsAuthenticated(op.GetCaller()) && !isReadOnly(op) {
		err = errors.New("kubernetes.impersonate is enabled, but this change has no user to impersonate; run the pipeline as a user")
	}
	if err != nil {
		return failedOutcome(&linkv1.Failure{Cause: linkv1.Failure_CAUSE_CLIENT, Message: err.Error()})
	}
	if inner := op.GetRehearsal().GetOperation(); inner != nil {
		op, r.dryRun = inner, true
		r.EnableDryRun()
	}
	if !isShortRead(op) {
		r.DisableRequestTimeout()
	}
	err = r.dispatch(op)
	outcome = &linkv1.Outcome{
		State: linkv1.Outcome_STATE_DONE, Warnings: r.Warnings(), Notes: r.notes, Effects: r.effects,
		DurationMs: uint64(r.APITime().Milliseconds()),
	}
	if err == nil {
		return outcome
	}
	if ctx.Err() != nil {
		outcome.State, outcome.Reason = linkv1.Outcome_STATE_CANCELLED, cancelReason(ctx)
		return outcome
	}
	outcome.Failures = toFailures(err, r.Server())
	return outcome
}

// sendable makes texts valid UTF-8: they may be what a gateway before the API server says, cut anywhere, and a frame
// with anything else is sent to nobody.
func sanitizeOutcome(o *linkv1.Outcome) {
	valid := func(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }
	for _, lines := range [][]string{o.Warnings, o.Notes} {
		for i := range lines {
			lines[i] = valid(lines[i])
		}
	}
	for _, f := range o.Failures {
		f.Message, f.Reason = valid(f.Message), valid(f.Reason)
	}
}

func cancelReason(ctx context.Context) string {
	cause := context.Cause(ctx)
	if errors.Is(cause, context.DeadlineExceeded) {
		return "the operation timed out"
	}
	return cause.Error()
}

func failedOutcome(f *linkv1.Failure) *linkv1.Outcome {
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, Failures: []*linkv1.Failure{f}}
}

// short tells reads whose answers are short.
func isShortRead(op *linkv1.Operation) bool {
	switch op.GetOperation().(type) {
	case *linkv1.Operation_Get, *linkv1.Operation_List, *linkv1.Operation_Top, *linkv1.Operation_RolloutHistory:
		return true
	}
	return false
}

// reads tells operations that change nothing.
func isReadOnly(op *linkv1.Operation) bool { return isShortRead(op) || op.GetLogs() != nil }

func (r *execution) dispatch(op *linkv1.Operation) error {
	switch o := op.GetOperation().(type) {
	case *linkv1.Operation_Get:
		return r.get(o.Get)
	case *linkv1.Operation_List:
		if len(o.List.GetObjects()) > 0 {
			return r.getByNames(o.List)
		}
		return r.list(r.applyAllNamespaces(o.List))
	case *linkv1.Operation_Apply:
		return r.apply(o.Apply)
	case *linkv1.Operation_Create:
		return r.create(o.Create)
	case *linkv1.Operation_Replace:
		return r.replace(o.Replace)
	case *linkv1.Operation_Delete:
		return r.delete(o.Delete)
	case *linkv1.Operation_Logs:
		return r.logs(o.Logs)
	case *linkv1.Operation_Scale:
		return r.scale(o.Scale)
	case *linkv1.Operation_Patch:
		return r.patch(o.Patch)
	case *linkv1.Operation_RolloutHistory:
		return r.rolloutHistory(o.RolloutHistory)
	case *linkv1.Operation_RolloutUndo:
		return r.rolloutUndo(o.RolloutUndo)
	case *linkv1.Operation_RolloutPause:
		return r.rollout(o.RolloutPause, pauseAction())
	case *linkv1.Operation_RolloutResume:
		return r.rollout(o.RolloutResume, resumeAction())
	case *linkv1.Operation_RolloutRestart:
		return r.rollout(o.RolloutRestart, restartAction())
	case *linkv1.Operation_Top:
		return r.top(o.Top)
	default:
		return fmt.Errorf("this agent does not support the operation %T; upgrade the agent to the bridge's version",
			op.GetOperation())
	}
}

// whereverAsked makes a list of all namespaces of one that asks for it.
func (r *execution) applyAllNamespaces(op *linkv1.List) *linkv1.List {
	if !op.GetAllNamespaces() {
		return op
	}
	r.allNamespaces = true
	return &linkv1.List{
		Kinds:         op.GetKinds(),
		LabelSelector: op.GetLabelSelector(),
		FieldSelector: op.GetFieldSelector(),
	}
}

// namespaceOr is the namespace that an operation names, or the account's default; "" is all of them.
func (r *execution) namespaceOrDefault(namespace string) string {
	if namespace != "" || r.allNamespaces {
		return namespace
	}
	return r.Namespace()
}
