package deploy

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
)

// This file handles the two changes that depend on earlier rollouts of the same object: an undo, and the retry of a
// change that must not be applied twice.

// retryDetectionPeriod is how long after an unsuccessful rollout the same change counts as a retry of that rollout.
const retryDetectionPeriod = time.Hour

// historyLookup finds what the earlier rollouts of an object mean for a new rollout.
type historyLookup struct {
	*execution

	// previousAttempt is the earlier rollout that this rollout retries, or nil.
	previousAttempt *journal.Record
	// undoableChanges lists, by member, the changes that incomplete rollouts made. An undo rolls back only the members
	// in this map. If the map is nil, an undo rolls back all members.
	undoableChanges map[string][]journal.TrackedObject
}

// nonIdempotentStep returns the plan's step, and true if the plan consists of a single JSON patch, restart or undo.
func (h *historyLookup) nonIdempotentStep() (plan.Step, bool) {
	for _, name := range h.Members {
		if p := h.Plans[name]; !p.PlanningFailed() && len(p.Steps) > 0 {
			step := p.Steps[0]
			changesObject := step.Manifest == nil && step.Op.GetDelete() == nil
			return step, len(p.Steps) == 1 && changesObject && !step.IsIdempotent() && !h.isSync
		}
	}
	return plan.Step{}, false
}

// loadHistory looks up the earlier rollouts of the object that a non-idempotent step changes. For a retry, it sets
// previousAttempt. For an undo, it sets journal.UndoableChanges. It reports whether the plans must be computed again,
// which is the case if an older rollout was still changing members.
func (h *historyLookup) loadHistory(ctx context.Context) (replan bool, err error) {
	step, found := h.nonIdempotentStep()
	if !found {
		return false, nil
	}
	order := sequencer{h.execution}
	if waited, err := order.stopOlderRolloutsAndWait(ctx, step.Ref.Key()); err != nil || waited && h.ReplanEachWave {
		return true, err
	}
	history, err := h.Journal.ObjectHistory(ctx, h.Spec.Name, h.Members, step.Ref.Key())
	if err != nil {
		return false, err
	}
	isUndo := step.Op.GetRolloutUndo() != nil
	// Skip rejected attempts of the same verb. They changed nothing, so the retry continues the attempt before them.
	last := slices.IndexFunc(history, func(r *journal.Record) bool {
		return r.State.Outcome != rollout.Rejected || r.Row.Verb != h.verb
	})
	switch {
	case last >= 0 && h.isRetryOf(history[last]):
		h.previousAttempt = history[last]
		if h.detail.IsPartialUndo = h.previousAttempt.Detail.IsPartialUndo; h.detail.IsPartialUndo {
			h.Members = slices.DeleteFunc(slices.Clone(h.Members), func(name string) bool {
				return h.previousAttempt.Detail.Members[name] == nil
			})
		}
	case isUndo:
		h.undoableChanges = journal.UndoableChanges(history, h.Members, step.Ref.Key())
		h.detail.IsPartialUndo = h.undoableChanges != nil
	}
	return false, nil
}

// isRetryOf reports whether this rollout repeats a recent rollout that did not succeed. It compares the plans of the
// members that the earlier rollout did not change, because a member that was already rolled back gets a different plan.
// If all members were changed, it compares all plans.
func (h *historyLookup) isRetryOf(previous *journal.Record) bool {
	if previous.State.Outcome.Succeeded() || previous.Row.Age > retryDetectionPeriod || previous.Row.Verb != h.verb {
		return false
	}
	same := map[bool][]bool{}
	for _, m := range previous.State.Members {
		if p, detail := h.Plans[m.Name], previous.Detail.Members[m.Name]; m.Wave > 0 && !p.PlanningFailed() &&
			detail != nil {
			same[m.Changed] = append(same[m.Changed], p.Digest == detail.PlanDigest)
		}
	}
	deciding := same[false]
	if len(deciding) == 0 {
		deciding = same[true]
	}
	return len(deciding) > 0 && !slices.Contains(deciding, false)
}

// membersToUndo returns the members that still run a pod template from an incomplete rollout. A member that was already
// repaired is skipped, because an undo would restore the bad template. A member that cannot be read is included, so
// that the dry run reports the error.
func (h *historyLookup) membersToUndo(ctx context.Context, client member.Client,
	agentDeadline time.Time) (members []string, err error) {
	keep := make([]bool, len(h.Members))
	member.ForEach(h.Members, func(i int, account string) {
		changes := h.undoableChanges[account]
		if len(changes) == 0 {
			return
		}
		live, a := client.GetObjectWithRetry(ctx, agentDeadline, account, changes[0].Ref)
		template := live.Fingerprint().PodTemplateHash
		keep[i] = !a.OK() || live != nil && slices.ContainsFunc(changes, func(t journal.TrackedObject) bool {
			return t.FingerprintAfter == nil && template != t.FingerprintBefore.PodTemplateHash ||
				t.FingerprintAfter != nil && template == t.FingerprintAfter.PodTemplateHash
		})
	})
	for i, account := range h.Members {
		if keep[i] {
			members = append(members, account)
		}
	}
	return members, ctx.Err()
}
