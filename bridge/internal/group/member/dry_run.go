package member

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file decides, for the preflight and for "fairlead diff", whether a failed dry run predicts the real change.

var (
	// admissionPattern matches the API server's own words for a webhook, a policy, and a port or an address that it
	// cannot allocate. These can have any status reason.
	admissionPattern = regexp.MustCompile(`admission webhook "|failed calling webhook "|ValidatingAdmissionPolicy '|` +
		`is already allocated|failed to allocate`)
	// schemaPattern matches the API server's words for a custom resource that violates its schema.
	schemaPattern = regexp.MustCompile(` in body |: Required value|: Unsupported value|unknown field "`)
)

// ReviewDryRunFailure returns an inconclusive result if a step may succeed although its dry run has failed, and a
// failure otherwise. earlier has the changes that precede the step.
func (c Client) ReviewDryRunFailure(ctx context.Context, step plan.Step, earlier []plan.Change, failure Result) Result {
	if !failure.isRejection() {
		return failure
	}
	// The API server rejects every dry run that reaches an admission webhook with side effects.
	if strings.Contains(failure.ErrorMessage(nil), "does not support dry run") {
		return Inconclusive(failure.Member)
	}
	if !failure.mayBeResolved(step, earlier) {
		return failure
	}

	isNamespace := func(change plan.Change) bool { return change.IsNamespaceOf(step) }
	lacksNamespace := failure.FailedWith("NotFound") && slices.ContainsFunc(earlier, isNamespace)
	if lacksNamespace && step.Manifest.NestedObject("metadata") != nil {
		return c.validateInDefaultNamespace(ctx, failure.Member, step, earlier)
	}
	return Inconclusive(failure.Member)
}

// validateInDefaultNamespace validates a manifest whose namespace does not exist yet, with a dry run in the default
// namespace. Only an invalid manifest counts, because permissions, quotas and policies differ between namespaces.
func (c Client) validateInDefaultNamespace(ctx context.Context, member string, step plan.Step,
	earlier []plan.Change) Result {
	op, err := plan.WithManifest(plan.AsCreate(step.Op), step.Manifest.With("default", "metadata", "namespace"))
	if err != nil {
		return Result{Member: member, Err: err}
	}
	op.GetCreate().Namespace = ""

	a := c.WithTimeout(StepTimeout).Read(ctx, member, plan.AsDryRun(op))
	isInvalid := a.FailedWith("Invalid") || a.FailedWith("BadRequest")
	if isInvalid && a.classifyRejection(step) == plan.InvalidRequest && !a.mayBeResolved(step, earlier) {
		return a
	}
	return Inconclusive(member)
}

// isRejection reports whether an operation has reached the cluster, and failed there.
func (a *Result) isRejection() bool {
	return a.Err == nil && a.Outcome.GetState() == linkv1.Outcome_STATE_DONE && len(a.Outcome.GetFailures()) > 0 &&
		!a.IsTemporary()
}

func (a *Result) mayBeResolved(step plan.Step, earlier []plan.Change) bool {
	rejection := a.classifyRejection(step)
	return slices.ContainsFunc(earlier, func(change plan.Change) bool { return change.MayResolve(rejection, step) })
}

// classifyRejection returns what the API server has examined. The result must have a failure.
func (a *Result) classifyRejection(step plan.Step) plan.Rejection {
	message := a.Outcome.GetFailures()[0].GetMessage()
	switch {
	case admissionPattern.MatchString(message):
		return plan.NotAdmitted
	case kubectl.RBACFix(a.Outcome) != "":
		return plan.MissingPermission
	case a.FailedWith("Forbidden"): // This is a built-in admission controller, such as the one for quotas.
		return plan.NotAdmitted
	case a.FailedWith("NotFound"):
		return plan.MissingObject
	case a.FailedWith("Invalid") && isCustomResource(step.Ref) && !schemaPattern.MatchString(message):
		// An operator's webhook reports invalid fields, and kubectl's message for those omits the webhook.
		return plan.NotAdmitted
	}
	return plan.InvalidRequest
}

// isCustomResource reports whether an object's API group is a domain outside Kubernetes.
func isCustomResource(ref kube.Ref) bool {
	_, group, _ := strings.Cut(ref.Kind, ".")
	return !ref.IsNativeKind() && strings.Contains(group, ".") && !strings.HasSuffix(group, ".k8s.io")
}
