package revert

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file decides whether a rollback may change a member at all.

// accessProblem returns why the rollback must not change an object in the member, if it must not. The circuit breaker
// is not a reason, because a rollback repairs the failures that open it. Neither is leaving the group.
func (r *memberReverter) accessProblem(ctx context.Context, c rollback.Change) rollout.Problem {
	name := r.result.Name
	if reason := r.Guard.StopReason(ctx, r.target.Row.Group, nil, false); reason.ReasonCode != "" {
		return reason
	}
	if freeze := r.Guard.DescribeFreeze(name); freeze != "" {
		return rollout.Problemf(reasoncode.Frozen, "the account is %s", freeze)
	}
	if _, found := r.Directory.Accounts.Find(ctx, name); !found {
		return rollout.Problemf(reasoncode.MemberNotFound, "the account no longer exists")
	}
	if err := r.validateScope(ctx, name, c); err != nil {
		return rollout.Problemf(reasoncode.OutOfScope, "%s", err)
	}
	return rollout.Problem{}
}

// validateScope returns an error unless the member's namespaces and kinds allow the caller to undo the changes.
func (r *rollbackRun) validateScope(ctx context.Context, member string, changes ...rollback.Change) error {
	var p plan.Plan
	for _, c := range changes {
		p.Steps = append(p.Steps, plan.Step{Ref: c.Ref})
	}
	return r.Directory.ValidateScope(ctx, member, &p)
}

// teamDenial returns why the team that requests the rollback may not undo the changes in a member, or "". A rollback
// withdraws the release from the whole group, so one denied object denies the request.
func (r *rollbackRun) teamDenial(ctx context.Context, member string, changes []rollback.Change) string {
	if !r.isManual || !r.detail.Caller.IsTeam {
		return ""
	}
	if _, found := r.Directory.Accounts.Find(ctx, member); !found {
		return "" // The rollback reports the missing member, as it does for an operator.
	}
	if err := r.validateScope(ctx, member, changes...); err != nil {
		return err.Error()
	}
	return ""
}
