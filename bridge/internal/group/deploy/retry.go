package deploy

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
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
	attempt history.Attempt, live kube.Object, detail *history.MemberDetail) error {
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
		own.WrittenAfter = diff.WrittenHash(step, live)
		own.GenerationAfter = live.Generation()
	}
	detail.Objects[step.Ref.Key()] = own
	return nil
}

// verifyInheritedChange repeats inheritChange, because the earlier attempt may have been rolled back since the dry run.
func (ap applier) verifyInheritedChange(ctx context.Context, account string,
	detail *history.MemberDetail) rollout.Result {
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

// patchableFields returns an object without the fields that change as a side effect of any command.
func patchableFields(o kube.Object) []any {
	metadata := o.NestedObject("metadata")
	annotations := maps.Clone(metadata.NestedObject("annotations"))
	maps.DeleteFunc(annotations, func(name string, _ any) bool {
		return name == kube.ChangeCauseAnnotation || kube.IsStatusAnnotation(name)
	})
	return []any{map[string]any(o.Content()), map[string]any(annotations), metadata["labels"], metadata["finalizers"],
		metadata["ownerReferences"]}
}

// findChange reports whether live has all of the change from before to after, and whether it has none of that change.
// It ignores the fields that the change did not touch. Both results are true for an empty change.
func findChange(before, after, live any) (isPresent, isAbsent bool) {
	isPresent, isAbsent = true, true
	add := func(present, absent bool) { isPresent, isAbsent = isPresent && present, isAbsent && absent }
	beforeMap, beforeList := asCollection(before)
	afterMap, afterList := asCollection(after)
	liveMap, liveList := asCollection(live)
	switch {
	case reflect.DeepEqual(before, after):
	case beforeMap != nil || afterMap != nil:
		for name := range afterMap {
			add(findChange(beforeMap[name], afterMap[name], liveMap[name]))
		}
		for name := range beforeMap {
			if _, isKept := afterMap[name]; !isKept {
				add(findChange(beforeMap[name], nil, liveMap[name]))
			}
		}
	case len(beforeList) != len(afterList):
		// An added item may have been edited since, so only the original list proves that the change is absent.
		isAbsent = reflect.DeepEqual(before, live)
		for _, item := range slices.Concat(beforeList, afterList) {
			n := countEqual(afterList, item)
			isPresent = isPresent && (n == countEqual(beforeList, item) || n == countEqual(liveList, item))
		}
	case len(afterList) == 0:
		isPresent = reflect.DeepEqual(after, live)
		isAbsent = !isPresent
	case len(liveList) != len(afterList): // The indexes may refer to other items now.
		return false, false
	default:
		for i := range afterList {
			add(findChange(beforeList[i], afterList[i], liveList[i]))
		}
	}
	return isPresent, isAbsent
}

func asCollection(value any) (fields map[string]any, items []any) {
	fields, _ = value.(map[string]any)
	items, _ = value.([]any)
	return fields, items
}

func countEqual(list []any, item any) (n int) {
	for _, other := range list {
		if reflect.DeepEqual(item, other) {
			n++
		}
	}
	return n
}
