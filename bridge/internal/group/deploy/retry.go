package deploy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/operations"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file keeps a retry from applying a JSON patch, a restart or an undo twice. The journal determines which attempt
// changed a member, and how. The live object only shows whether someone has reverted that change since.

// retryDetectionPeriod is how long after an unsuccessful rollout the same change counts as a retry of that rollout.
const retryDetectionPeriod = time.Hour

// earlierAttempt is a rollout that has, or may have, applied the same step to a member, and is not rolled back there.
type earlierAttempt struct {
	rolloutID string
	object    journal.TrackedObject
	// isRedeployed is true if a later rollout has deployed the object to the member.
	isRedeployed bool
}

// findEarlierAttempts sets earlierAttempts. It returns the latest attempt, or nil if the rollout is not a retry.
func (h *historyLookup) findEarlierAttempts(history []*journal.Record, step plan.Step) (latest *journal.Record) {
	h.earlierAttempts = map[string]earlierAttempt{}
	key, maxAge := step.Ref.Key(), retryDetectionPeriod
	decided, redeployed := map[string]bool{}, map[string]bool{}
	for _, r := range history {
		isSame, deploys := h.isSameChange(r, step), r.Detail.ClaimedObjects[key] != ""
		// A restart or an undo after another revision is a new change, although its command is the same.
		if r.Row.Age > maxAge || !isSame && step.Op.GetPatch() == nil && (deploys || r.CreatedRevision(key)) {
			break
		}
		succeeded, restored := r.State.Outcome.Succeeded() && r.Rollback == nil, r.Rollback.RestoredMembers()
		for _, m := range r.State.Members {
			if !isSame {
				redeployed[m.Name] = redeployed[m.Name] || deploys && m.Changed && !restored[m.Name]
			}
			if !isSame || decided[m.Name] || h.Plans[m.Name].PlanningFailed() {
				continue
			}
			if !succeeded {
				latest, maxAge = cmp.Or(latest, r), r.Row.Age+retryDetectionPeriod
			}
			decided[m.Name] = succeeded || r.HasChange(m)
			// Restart a failed member again, because a second restart may make it healthy.
			if !succeeded && r.HasChange(m) && !restored[m.Name] &&
				(step.Op.GetRolloutRestart() == nil || m.Phase != rollout.Failed) {
				t, _ := r.Detail.Members[m.Name].FindObject(key)
				h.earlierAttempts[m.Name] = earlierAttempt{r.ChangedBy(m.Name), t, redeployed[m.Name]}
			}
		}
	}
	return latest
}

// isSameChange reports whether an earlier rollout ran, or may have run, the same step. It compares the plans of the
// members that the earlier rollout did not change, because a member that was already undone gets a different plan. If
// all members were changed, it compares all plans.
func (h *historyLookup) isSameChange(r *journal.Record, step plan.Step) bool {
	if r.State.Outcome == rollout.Rejected || r.Row.Verb != h.verb && r.Row.Verb != operations.Verb(step.Op) {
		return false
	}
	if r.Detail.ClaimedObjects == nil { // Release 0.2.0 wrote the rollout, or its encryption key was retired.
		return true
	}
	same := map[bool][]bool{}
	for _, m := range r.State.Members {
		if p, detail := h.Plans[m.Name], r.Detail.Members[m.Name]; m.Wave > 0 && !p.PlanningFailed() && detail != nil {
			same[m.Changed] = append(same[m.Changed], p.Digest == detail.PlanDigest)
		}
	}
	return slices.Contains(same[len(same[false]) == 0], true)
}

// inheritChange records in detail whether a live object still has the change of an earlier attempt. It returns an error
// if that is unknown.
func inheritChange(ctx context.Context, states *journal.PreviousStates, account string, step plan.Step,
	attempt earlierAttempt, live plan.Object, detail *journal.MemberDetail) error {
	t, current := attempt.object, live.Fingerprint()
	before, after, err := states.LoadSingleChange(ctx, attempt.rolloutID, account)
	var isPresent, isAbsent bool
	switch {
	case err != nil:
		return reasoncode.DatabaseUnavailable.Wrap(fmt.Errorf("cannot read rollout %s: %w", attempt.rolloutID, err))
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
	if !isPresent && !isAbsent && !attempt.isRedeployed {
		return reasoncode.OutcomeUnknown.Wrap(fmt.Errorf("rollout %s may already have applied this change; check %s "+
			"and, if needed, change the member accounts directly", attempt.rolloutID, step.Ref))
	}
	own := detail.Objects[step.Ref.Key()]
	detail.AppliedByEarlierAttempt, detail.EarlierAttemptID, own.FingerprintAfter = isPresent && !isAbsent, "", nil
	if detail.AppliedByEarlierAttempt {
		detail.EarlierAttemptID = attempt.rolloutID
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
	attempt := earlierAttempt{rolloutID: detail.EarlierAttemptID, object: detail.Objects[step.Ref.Key()]}
	if err := inheritChange(ctx, ap.recorder.States, account, step, attempt, live, detail); err != nil {
		return ap.tracker.stepFailure(account, step, rollout.ProblemOf(err))
	}
	return rollout.Result{Code: rollout.Success}
}
