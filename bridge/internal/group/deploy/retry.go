package deploy

import (
	"context"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file keeps a retry from applying a JSON patch, a restart or an undo twice. The journal determines which attempt
// changed a member, and how. The live object only shows whether someone has reverted that change since.

// inheritChange records in detail whether a live object still has the change of an earlier attempt. It returns an error
// if that is unknown.
func inheritChange(ctx context.Context, states *journal.PreviousStates, account string, step plan.Step,
	attempt history.Attempt, live plan.Object, detail *journal.MemberDetail) error {
	t, current := attempt.Object, live.Fingerprint()
	before, after, err := states.LoadSingleChange(ctx, attempt.RolloutID, account)
	var isPresent, isAbsent bool
	switch {
	case err != nil:
		return reasoncode.DatabaseUnavailable.Wrap(fmt.Errorf("cannot read rollout %s: %w", attempt.RolloutID, err))
	case t.FingerprintBefore == nil:
	case t.FingerprintBefore.UID != current.UID:
		isAbsent = true
	case step.Op.GetRolloutRestart() != nil: // Any later template has restarted the pods too.
		isPresent = t.FingerprintBefore.PodTemplateHash != current.PodTemplateHash
		isAbsent = !isPresent
	case before != nil && after != nil:
		isPresent, isAbsent = findChange(patchableFields(before), patchableFields(after), patchableFields(live))
	case t.FingerprintBefore.FullHash == current.FullHash: // At most the replicas differ, which can be set again.
		isAbsent = true
	default:
		isPresent = t.FingerprintAfter != nil && *t.FingerprintAfter == current
	}
	if !isPresent && !isAbsent && !attempt.IsRedeployed {
		return reasoncode.OutcomeUnknown.Wrap(fmt.Errorf("rollout %s may already have applied this change; check %s "+
			"and, if needed, change the member accounts directly", attempt.RolloutID, step.Ref))
	}
	own := detail.Objects[step.Ref.Key()]
	detail.AppliedByEarlierAttempt, detail.EarlierAttemptID, own.FingerprintAfter = isPresent && !isAbsent, "", nil
	if detail.AppliedByEarlierAttempt {
		detail.EarlierAttemptID = attempt.RolloutID
		own.FingerprintBefore, own.FingerprintAfter = t.FingerprintBefore, &current
		own.GenerationAfter = live.Generation()
	}
	detail.Objects[step.Ref.Key()] = own
	return nil
}

// verifyInheritedChange repeats inheritChange, because the earlier attempt may have been rolled back since the dry run.
func (ap applier) verifyInheritedChange(ctx context.Context, account string,
	detail *journal.MemberDetail) rollout.Result {
	if detail.EarlierAttemptID == "" || len(ap.Plans[account].Steps) == 0 {
		return rollout.Result{Code: rollout.Success}
	}
	step := ap.Plans[account].Steps[0]
	live, a := ap.client.Get(ctx, account, step.Ref)
	if !a.OK() {
		return ap.tracker.stepFailure(account, step, a.ToProblem(nil, step.MayTouchSecret))
	}
	attempt := history.Attempt{RolloutID: detail.EarlierAttemptID, Object: detail.Objects[step.Ref.Key()]}
	if err := inheritChange(ctx, ap.recorder.States, account, step, attempt, live, detail); err != nil {
		return ap.tracker.stepFailure(account, step, rollout.ProblemOf(err))
	}
	return rollout.Result{Code: rollout.Success}
}
