// Package execute runs operations on an account's cluster. Where kubectl's behavior is the specification, its libraries
// do the work: three-way patches, server-side apply and its migration, manifest parsing, scale, rollouts and top. This
// package adds cancellation through the operation's context, streaming of lists and logs, structured errors, and
// server-side apply for resources that are too large for client-side apply (serverside.go).
//
// Invariants:
//   - An apply leaves the object that kubectl would leave. This package has no merge of its own.
//   - Run never panics and never returns nil.
//   - Nothing that an operation starts outlives Run, and operations share only cached cluster metadata and the
//     start times of pipeline stages (stages.go).
//   - Output is complete when Run returns, and memory use does not grow with the length of a list.
//   - No files are written and no global state is changed.
package execute

import (
	"cmp"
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
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Executor runs operations on one cluster. It is safe for concurrent use.
type Executor struct {
	cluster         *cluster.Cluster
	schemas         *accountSchemas
	log             *slog.Logger
	serverSideApply config.ServerSideApply
	impersonation   config.Impersonation
	cacheFields     cachefields.Mode
	keySecret       string
	keyNamespace    string
	// podWaitTimeout is how long a logs operation waits for a workload to have a pod. Tests extend it.
	podWaitTimeout time.Duration
	// diagnoseTimeout limits the reads that explain why a workload is not healthy. Tests change it.
	diagnoseTimeout time.Duration
	stages          stageTracker
}

// Options configures an Executor.
type Options struct {
	Log *slog.Logger
	// SchemaCache holds the OpenAPI documents that all accounts of the process share. If it is nil, New creates a
	// separate cache for this account.
	SchemaCache *SchemaCache
	// ServerSideApply selects client-side or server-side apply for operations that do not specify a mode.
	ServerSideApply config.ServerSideApply
	// Impersonation configures whether an operation runs as the Spinnaker user who requested it.
	Impersonation config.Impersonation
	// CacheFields selects the fields of the lists with which Clouddriver fills its cache in polling mode.
	CacheFields cachefields.Mode
	// KeySecret is the name of the Secret that stores the agent's private key, or empty.
	KeySecret string
	// KeyNamespace is the namespace of that Secret.
	KeyNamespace string
}

// New returns an executor for c.
func New(c *cluster.Cluster, opts Options) *Executor {
	opts.Log = cmp.Or(opts.Log, slog.New(slog.DiscardHandler))
	if opts.SchemaCache == nil {
		opts.SchemaCache = NewSchemaCache()
	}
	return &Executor{
		cluster:         c,
		schemas:         newAccountSchemas(opts.SchemaCache),
		log:             opts.Log.With("account", c.Name()),
		serverSideApply: opts.ServerSideApply,
		impersonation:   opts.Impersonation,
		cacheFields:     opts.CacheFields,
		keySecret:       opts.KeySecret,
		keyNamespace:    opts.KeyNamespace,

		podWaitTimeout:  defaultPodWaitTimeout,
		diagnoseTimeout: defaultDiagnoseTimeout,
	}
}

// execution holds the state of one running operation.
type execution struct {
	*cluster.Client

	ctx             context.Context
	output          io.Writer
	schemas         *accountSchemas
	serverSideApply config.ServerSideApply
	cacheFields     cachefields.Mode
	log             *slog.Logger
	effects         []*linkv1.Effect
	causes          []*linkv1.Cause
	restartCount    *uint64
	// stage is the pipeline stage of a Get with diagnose. It is the zero value outside a pipeline.
	stage trackedStage
	// allNamespaces is set if the operation spans all namespaces.
	allNamespaces bool
	// stderrLines holds the lines of standard error that are not warnings.
	stderrLines []string
	// dryRun is set if the operation is a dry run. A dry run changes nothing, so it does not wait for deletions or
	// CRDs.
	dryRun bool
	// keepManagedFields is set if the output includes metadata.managedFields.
	keepManagedFields bool
	// podWaitTimeout is how long a logs operation waits for a workload to have a pod.
	podWaitTimeout time.Duration
	// diagnoseTimeout limits the reads that explain why a workload is not healthy.
	diagnoseTimeout time.Duration
}

func (e *Executor) newExecution(ctx context.Context, output io.Writer) *execution {
	return &execution{Client: e.cluster.Client(ctx), ctx: ctx, output: output, schemas: e.schemas,
		serverSideApply: e.serverSideApply, cacheFields: e.cacheFields, log: e.log, podWaitTimeout: e.podWaitTimeout,
		diagnoseTimeout: e.diagnoseTimeout}
}

// Run runs op until it completes or ctx is canceled. It writes kubectl's standard output to output, except for the
// result lines that are returned in Outcome.Effects.
func (e *Executor) Run(ctx context.Context, op *linkv1.Operation, output io.Writer) (outcome *linkv1.Outcome) {
	defer func() {
		if p := recover(); p != nil {
			e.log.Error("operation panicked", "panic", p, "stack", string(debug.Stack()))
			outcome = failedOutcome(&linkv1.Failure{Cause: linkv1.Failure_CAUSE_CLIENT,
				Message: "the operation failed because of a bug in the agent; see the agent log for details"})
		}
		sanitizeOutcome(outcome)
	}()
	r := e.newExecution(ctx, output)
	err := r.SetCaller(op.GetCaller(), e.impersonation)
	if e.impersonation.Enabled && !transport.IsAuthenticated(op.GetCaller()) && !isReadOnly(op) {
		err = errors.New("kubernetes.impersonate is enabled, but this change has no user to impersonate; " +
			"log in to Spinnaker, or set Run As User on the pipeline's trigger")
	}
	if err != nil {
		return failedOutcome(&linkv1.Failure{Cause: linkv1.Failure_CAUSE_CLIENT, Message: err.Error()})
	}
	isImpersonated := e.impersonation.Enabled && transport.IsAuthenticated(op.GetCaller())
	if e.keySecret != "" && !isImpersonated {
		r.WrapTransport(e.guardKeySecret)
	}
	if op.GetGet().GetDiagnose() {
		r.stage = e.stages.observe(op.GetCaller(), nil)
	} else if !isReadOnly(op) && op.GetRehearsal() == nil {
		defer e.stages.observe(op.GetCaller(), op)
	}
	if inner := op.GetRehearsal().GetOperation(); inner != nil {
		op, r.dryRun = inner, true
		r.EnableDryRun()
	}
	if !isShortRead(op) {
		r.DisableRequestTimeout()
	}
	if isReadOnly(op) {
		r.MarkAsRead()
	} else {
		r.EnableReadRetries()
	}
	err = r.dispatch(op)
	limitCauseAges(r.causes, r.stage.waitingSince)
	outcome = &linkv1.Outcome{
		State: linkv1.Outcome_STATE_DONE, Warnings: r.Warnings(), Notes: r.stderrLines, Effects: r.effects,
		DurationMs: uint64(r.APIWaitTime().Milliseconds()), Causes: r.causes, RestartCount: r.restartCount,
	}
	if op.GetApply() != nil || op.GetCreate() != nil {
		outcome.CreatedCount = new(r.CreatedCount())
	}
	if err == nil {
		return outcome
	}
	if ctx.Err() != nil {
		outcome.State, outcome.Reason = linkv1.Outcome_STATE_CANCELLED, cancelReason(ctx)
		return outcome
	}
	outcome.Failures = toFailures(err, r.Server())
	if isPathNotFound(err) {
		// An administrator can disable even a built-in API. The operation is not retried, because it may already have
		// changed other resources.
		if err := r.RevalidateKinds(); err != nil {
			e.log.Debug("cannot refresh API discovery", "error", err)
		}
	}
	return outcome
}

// sanitizeOutcome makes the outcome's text valid UTF-8. The text may be a truncated message from a gateway, and a frame
// with invalid UTF-8 cannot be sent.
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

// isShortRead reports whether op is a read that is expected to finish quickly.
func isShortRead(op *linkv1.Operation) bool {
	switch op.GetOperation().(type) {
	case *linkv1.Operation_Get, *linkv1.Operation_List, *linkv1.Operation_Top, *linkv1.Operation_RolloutHistory:
		return true
	}
	return false
}

// isReadOnly reports whether op changes nothing.
func isReadOnly(op *linkv1.Operation) bool { return isShortRead(op) || op.GetLogs() != nil }

func (r *execution) dispatch(op *linkv1.Operation) error {
	switch o := op.GetOperation().(type) {
	case *linkv1.Operation_Get:
		if o.Get.GetTable() {
			return r.listTables(&linkv1.List{Namespace: o.Get.GetNamespace(),
				Objects: []string{o.Get.GetKind() + "/" + o.Get.GetName()}})
		}
		return r.get(o.Get)
	case *linkv1.Operation_List:
		if o.List.GetTable() {
			return r.listTables(r.resolveListScope(o.List))
		}
		if len(o.List.GetObjects()) > 0 {
			return r.getByNames(o.List)
		}
		return r.list(r.resolveListScope(o.List))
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
		return r.rolloutRestart(o.RolloutRestart)
	case *linkv1.Operation_Top:
		return r.top(o.Top)
	default:
		return reasoncode.UnsupportedOperation.Wrap(fmt.Errorf(
			"this agent does not support the operation %T; upgrade the agent to the bridge's version", op.GetOperation()))
	}
}

// resolveListScope sets r.allNamespaces if op requests all namespaces, and then returns a copy of op without a
// namespace. Otherwise, it returns op unchanged.
func (r *execution) resolveListScope(op *linkv1.List) *linkv1.List {
	if !op.GetAllNamespaces() {
		return op
	}
	r.allNamespaces = true
	return &linkv1.List{
		Kinds:         op.GetKinds(),
		LabelSelector: op.GetLabelSelector(),
		FieldSelector: op.GetFieldSelector(),
		Poll:          op.GetPoll(),
	}
}

// namespaceOrDefault returns namespace, or the account's default namespace if it is empty. An empty result means all
// namespaces.
func (r *execution) namespaceOrDefault(namespace string) string {
	if namespace != "" || r.allNamespaces {
		return namespace
	}
	return r.Namespace()
}
