package deploy

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file sends the requests of the preflight. A dry run changes nothing, so the steps of a plan are independent.

// stepResponses has a member's responses for one step.
type stepResponses struct {
	// object is the live object. It is nil unless the step needs a baseline, or its diff needs the object.
	object *member.ObjectResult
	// dryRun is the failed read if the baseline cannot be read. expected is the dry run's object, or nil.
	dryRun   member.Result
	expected plan.Object
}

// queryStep reads the object of a step and dry-runs the step. It reports whether the member has responded.
func (pf *preflight) queryStep(ctx context.Context, client member.Client, account string,
	step plan.Step) (r stepResponses, ok bool) {
	if needsBaseline(step) {
		// Keep the read out of the history, which has the dry run of the same object.
		live, a := client.WithRepeatedReads().InVersionOf(step.Manifest).Get(ctx, account, step.Ref)
		if r.object = (&member.ObjectResult{Live: live, Result: a}); !a.OK() {
			r.dryRun = a
			return r, false
		}
	}
	if r.dryRun = pf.dryRunStep(ctx, client, account, step); r.dryRun.OK() && step.Manifest != nil {
		r.expected, _ = r.dryRun.DecodeObject() // An inconclusive dry run has no output.
	}
	if r.object == nil && r.expected != nil && !wasCreatedByDryRun(r.expected) {
		live, a := client.InVersionOf(r.expected).GetObject(ctx, account, member.NewGet(step.Ref))
		r.object = &member.ObjectResult{Live: live, Result: a}
	}
	return r, r.dryRun.Outcome.GetState() == linkv1.Outcome_STATE_DONE
}

// wasCreatedByDryRun reports whether the result of a dry run is a new object, which has no resourceVersion.
func wasCreatedByDryRun(expected plan.Object) bool { return expected.ResourceVersion() == "" }

func (pf *preflight) dryRunStep(ctx context.Context, client member.Client, account string,
	step plan.Step) member.Result {
	a := pf.dryRunOp(ctx, client, account, step.Op)
	switch {
	case step.Op.GetReplace() != nil && a.FailedWith("NotFound"):
		return pf.dryRunOp(ctx, client, account, plan.AsCreate(step.Op))
	case step.IsRecreate && step.Manifest != nil && !a.OK() && !a.IsDisconnected():
		// Retry the dry run as a create. The dry run of the delete removed nothing, so the apply was validated as an
		// update, which fails for immutable fields. AlreadyExists counts as a success, because the API server checks
		// the name only after validation and admission.
		if a = pf.dryRunOp(ctx, client, account, plan.AsCreate(step.Op)); a.FailedWith("AlreadyExists") {
			return member.Inconclusive(account)
		}
	}
	return a
}

func (pf *preflight) dryRunOp(ctx context.Context, client member.Client, account string,
	op *linkv1.Operation) member.Result {
	return client.WithTimeout(member.StepTimeout).Read(ctx, account, plan.AsDryRun(op))
}
