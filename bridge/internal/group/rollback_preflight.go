package group

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
)

// This file checks during the dry run that the previous state of a member can be stored.

// checkPreviousState fails the dry run of a member whose previous state an automatic rollback could not use. It reads
// nothing for a small plan that only applies manifests, because the dry run of an apply has already read its object.
func (e *execution) checkPreviousState(ctx context.Context, member string) rollout.Result {
	size, onlyApplies := 0, true
	for _, step := range e.plans[member].Steps {
		size, onlyApplies = size+len(plan.Manifests(step.Op)), onlyApplies && step.Op.GetApply() != nil
	}
	if onlyApplies && size < rollback.MaxStoredBytes/4 || !e.rollsBackAutomatically() {
		return rollout.Result{Code: rollout.Success}
	}
	r := e.newStateRecorder(member, false)
	if problem, ok := r.readEntries(ctx, e.memberDetail(member)); !ok {
		return previousStateFailure(problem)
	}
	if _, err := e.groups.previous.codec.Encode(r.entries); err != nil {
		return previousStateFailure(problemf("%s", err))
	}
	return rollout.Result{Code: rollout.Success}
}

func previousStateFailure(problem rollout.Problem) rollout.Result {
	return rollout.Result{NothingChanged: true,
		Problem: problem.WithPrefix("cannot store the previous state, which autoRollback requires: ")}
}
