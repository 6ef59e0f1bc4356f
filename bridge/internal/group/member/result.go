package member

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/redact"
	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

var (
	ErrOutputTooLong = reasoncode.TooLarge.Wrap(errors.New("the cluster's response is too large"))
	ErrNotAnObject   = errors.New("the cluster's response is not a JSON object")
)

// Result is the result of one operation on one member.
type Result struct {
	Member  string
	Outcome *linkv1.Outcome
	Err     error
	Output  []byte
	// Truncated reports that the output did not fit into its buffer.
	Truncated bool
	// Inconclusive reports that the success stands for a dry run that had no result.
	Inconclusive bool
	// IsUnresponsive reports that the operation was canceled after a failed liveness probe.
	IsUnresponsive bool
	// Decoder decodes the output. It may be nil.
	Decoder *kube.SharedDecoder
	// mayHaveWritten is true for a write that must not be sent again after a transient error.
	mayHaveWritten bool
}

// ChangedNothing reports whether a failed step certainly had no effect.
func (a *Result) ChangedNothing(step plan.Step) bool {
	failures := a.Outcome.GetFailures()
	rejected := len(failures) == 1 && failures[0].GetCode() >= 400 && failures[0].GetCode() < 500
	return a.IsDisconnected() || errors.As(a.Err, new(*operations.FrozenError)) || rejected && step.Ref.Name != "" ||
		a.failedBeforeWrite(step.Op)
}

// IsDryRunUnsupported reports whether a dry run failed because of a webhook with side effects.
func (a *Result) IsDryRunUnsupported() bool {
	return slices.ContainsFunc(a.Outcome.GetFailures(), func(f *linkv1.Failure) bool {
		return strings.Contains(f.GetMessage(), "does not support dry run")
	})
}

// Inconclusive returns a success for a step whose dry run failed without predicting a failure of the real change.
func Inconclusive(member string) Result {
	a := Success(member)
	a.Inconclusive = true
	return a
}

// Success returns a successful result without output.
func Success(member string) Result {
	return Result{Member: member, Outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}}
}

// OK reports whether the operation succeeded.
func (a *Result) OK() bool { return a.ErrorMessage(nil) == "" }

// ErrorMessage returns the failure as kubectl would print it, or "" on success. Pass op if the operation may have
// changed the cluster, so that the message warns about that. Otherwise, pass nil.
func (a *Result) ErrorMessage(op *linkv1.Operation) string {
	return kubectl.ErrorMessage(op, a.Outcome, a.Err)
}

// quotedPatchPattern matches the patch that the API server or kubectl prints before the cause of a failed apply. It has
// the whole manifest, so the cause would not fit into a stored reason.
var quotedPatchPattern = regexp.MustCompile(`patch: Invalid value: "(map\[|\{)(\\.|[^"\\])*": |` +
	`error when applying patch:\n.*\nto:\n`)

// ToProblem converts the failure to a rollout.Problem. If secret is true, the stored reason omits the cluster's
// message, which may quote a Secret.
func (a *Result) ToProblem(op *linkv1.Operation, secret bool) rollout.Problem {
	detail := quotedPatchPattern.ReplaceAllString(a.ErrorMessage(op), "")
	p := rollout.Problem{ReasonCode: a.ReasonCode(), Detail: detail}
	if fix := kubectl.RBACFix(a.Outcome); fix != "" {
		p.Detail += " (" + fix + ")"
	}
	p.Reason = truncate.Message(p.Detail, MaxReasonLength)
	if failures := a.Outcome.GetFailures(); secret && a.Err == nil && len(failures) > 0 {
		p.Reason = redact.FailureMessage(failures[0])
	}
	return p
}

// ToPollProblem is like ToProblem, for a read that a check repeats. The status of a changed member shows the reason, so
// the reason for a missing agent must not say that a command was not started, or have an age that becomes outdated.
func (a *Result) ToPollProblem(secret bool) rollout.Problem {
	disconnected, isDisconnected := errors.AsType[*operations.DisconnectedError](a.Err)
	if isDisconnected && len(disconnected.OtherBridgesWithAgent) == 0 {
		return rollout.Problemf(reasoncode.Disconnected, "the agent is not connected")
	}
	return a.ToProblem(nil, secret)
}

// ReasonCode returns the code of the failure.
func (a *Result) ReasonCode() reasoncode.Code {
	switch failures := a.Outcome.GetFailures(); {
	case errors.As(a.Err, new(*operations.FrozenError)):
		return reasoncode.Frozen
	case a.IsDisconnected():
		return reasoncode.Disconnected
	case a.Err != nil:
		return cmp.Or(reasoncode.FromError(a.Err), reasoncode.RequestFailed)
	case a.Outcome.GetState() != linkv1.Outcome_STATE_DONE || len(failures) == 0:
		return reasoncode.OutcomeUnknown
	case failures[0].GetCause() == linkv1.Failure_CAUSE_UNREACHABLE:
		return reasoncode.Unreachable
	case a.IsNotFound():
		return reasoncode.ResourceNotFound
	default: // The reasons of the API server, such as "Forbidden" and "Invalid", are codes already.
		return reasoncode.Parse(cmp.Or(failures[0].GetReasonCode(), failures[0].GetReason(),
			string(reasoncode.RequestFailed)))
	}
}

// IsTemporary reports whether the operation failed only because the member is unavailable or frozen.
func (a *Result) IsTemporary() bool { return !a.OK() && rollback.IsTemporary(a.ReasonCode()) }

// IsDisconnected reports whether no agent picked up the operation.
func (a *Result) IsDisconnected() bool {
	var started interface{ NotStarted() bool }
	return errors.As(a.Err, &started) && started.NotStarted() ||
		a.Outcome.GetState() == linkv1.Outcome_STATE_NOT_STARTED
}

// IsAgentExpected reports whether no agent picked up the operation, but one may return soon.
func (a *Result) IsAgentExpected() bool { return operations.IsAgentExpected(a.Err) }

// FailedWith reports whether the API server rejected the operation with a metav1.StatusReason.
func (a *Result) FailedWith(reason string) bool {
	failures := a.Outcome.GetFailures()
	return len(failures) == 1 && failures[0].GetReason() == reason
}

// IsStale reports whether a write failed because the object had changed. It also checks the API server's message,
// because kubectl's server-side apply reports a conflict only as text.
func (a *Result) IsStale() bool {
	failures := a.Outcome.GetFailures()
	return a.FailedWith("Conflict") ||
		len(failures) == 1 && strings.Contains(failures[0].GetMessage(), "the object has been modified")
}

// IsNotFound reports whether the object or its kind does not exist. It also checks the message, because the logs
// command reports NotFound only as text.
func (a *Result) IsNotFound() bool {
	failures := a.Outcome.GetFailures()
	return a.FailedWith("NotFound") || len(failures) == 1 &&
		(failures[0].GetCause() == linkv1.Failure_CAUSE_UNKNOWN_KIND && !failures[0].GetDiscoveryFailed() ||
			strings.HasPrefix(failures[0].GetMessage(), "error from server (NotFound)"))
}

// DecodeObject decodes the operation's output as one Kubernetes object.
func (a *Result) DecodeObject() (kube.Object, error) {
	if a.Truncated {
		return nil, ErrOutputTooLong
	}
	o, err := a.Decoder.Decode(a.Output)
	if err != nil {
		return nil, ErrNotAnObject
	}
	return o, nil
}

// FailedOutcome returns the outcome of a command that failed with a message from the bridge.
func FailedOutcome(message string) *linkv1.Outcome {
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, Failures: []*linkv1.Failure{{
		Cause: linkv1.Failure_CAUSE_CLIENT, Message: message}}}
}

// GroupFailure returns the outcome of a read that failed for a whole group.
func GroupFailure(r *groupspec.Spec, err error) *linkv1.Outcome {
	return FailedOutcome(fmt.Sprintf("group %s: %s", r.Name, err))
}

// VisitItems calls visit for each object in the output of a list. It returns a result without the output.
func (a *Result) VisitItems(visit func(kube.Object)) Result {
	var output struct{ Items []json.RawMessage }
	switch {
	case !a.OK():
		return Result{Member: a.Member, Outcome: a.Outcome, Err: a.Err, Truncated: a.Truncated,
			IsUnresponsive: a.IsUnresponsive}
	case a.Truncated:
		return Result{Err: ErrOutputTooLong, Truncated: true}
	case json.Unmarshal(a.Output, &output) != nil:
		return Result{Err: ErrNotAnObject}
	}
	for _, item := range output.Items { // Decode one item at a time, because a decoded list is many times larger.
		o, err := kube.Decode(item)
		if err != nil {
			return Result{Err: ErrNotAnObject}
		}
		visit(o)
	}
	return Success(a.Member)
}

// HealthProblem returns the problem of an object that is not healthy. If mayQuoteSecret is true, the reason appears
// only in Problem.Detail, which is not stored.
func HealthProblem(status readiness.Assessment, mayQuoteSecret bool) rollout.Problem {
	reason := truncate.Message(status.Reason, MaxReasonLength)
	if mayQuoteSecret {
		return rollout.Problem{ReasonCode: status.ReasonCode(), Reason: redact.HealthMessage,
			Summary: redact.HealthMessage, Detail: reason}
	}
	return rollout.Problem{ReasonCode: status.ReasonCode(), Reason: reason,
		Summary: truncate.Message(status.Summary, MaxReasonLength)}
}
