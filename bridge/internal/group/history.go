package group

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/backoff"
)

// This file handles the two changes that depend on earlier rollouts of the same object: an undo, and the retry of a
// change that must not be applied twice.

// maxHistoryRollouts limits the earlier rollouts of an object that one query returns.
const maxHistoryRollouts = 50

// retryDetectionPeriod is how long after an unsuccessful rollout the same change counts as a retry of that rollout.
const retryDetectionPeriod = time.Hour

// historyLookup finds what the earlier rollouts of an object mean for a new rollout.
type historyLookup struct {
	*execution

	// previousAttempt is the earlier rollout that this rollout retries, or nil.
	previousAttempt *journalRecord
	// undoableChanges lists, by member, the changes that incomplete rollouts made. An undo rolls back only the members
	// in this map. If the map is nil, an undo rolls back all members.
	undoableChanges map[string][]trackedObject
}

// nonIdempotentStep returns the plan's step, and true if the plan consists of a single JSON patch, restart or undo.
func (h *historyLookup) nonIdempotentStep() (plan.Step, bool) {
	for _, name := range h.members {
		if p := h.plans[name]; !p.planningFailed() && len(p.Steps) > 0 {
			step := p.Steps[0]
			changesObject := step.Manifest == nil && step.Op.GetDelete() == nil
			return step, len(p.Steps) == 1 && changesObject && !step.IsIdempotent() && !h.isSync
		}
	}
	return plan.Step{}, false
}

// loadHistory looks up the earlier rollouts of the object that a non-idempotent step changes. For a retry, it sets
// previousAttempt. For an undo, it sets undoableChanges. It reports whether the plans must be computed again, which is
// the case if an older rollout was still changing members.
func (h *historyLookup) loadHistory(ctx context.Context) (replan bool, err error) {
	step, found := h.nonIdempotentStep()
	if !found {
		return false, nil
	}
	order := sequencer{h.execution}
	if waited, err := order.stopOlderRolloutsAndWait(ctx, step.Ref.Key()); err != nil || waited && h.replanEachWave {
		return true, err
	}
	history, err := h.Journal.objectHistory(ctx, h.spec.Name, h.members, step.Ref.Key())
	if err != nil {
		return false, err
	}
	isUndo := step.Op.GetRolloutUndo() != nil
	// Skip rejected attempts of the same verb. They changed nothing, so the retry continues the attempt before them.
	last := slices.IndexFunc(history, func(r *journalRecord) bool {
		return r.state.Outcome != rollout.Rejected || r.row.Verb != h.verb
	})
	switch {
	case last >= 0 && h.isRetryOf(history[last]):
		h.previousAttempt = history[last]
		if h.detail.IsPartialUndo = h.previousAttempt.detail.IsPartialUndo; h.detail.IsPartialUndo {
			h.members = slices.DeleteFunc(slices.Clone(h.members), func(name string) bool {
				return h.previousAttempt.detail.Members[name] == nil
			})
		}
	case isUndo:
		h.undoableChanges = undoableChanges(history, h.members, step.Ref.Key())
		h.detail.IsPartialUndo = h.undoableChanges != nil
	}
	return false, nil
}

// stopOlderRolloutsAndWait stops the older rollouts of an object and waits until they can no longer change members. It
// runs before this rollout is in the journal. It reports whether it had to wait.
func (s sequencer) stopOlderRolloutsAndWait(ctx context.Context, key string) (found bool, err error) {
	for {
		timeoutCtx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
		active, err := s.signalOlderRollouts(timeoutCtx, key)
		cancel()
		if err != nil || !active {
			return found, err
		}
		found = true
		if err := backoff.Sleep(ctx, rollout.TickInterval); err != nil {
			return found, err
		}
	}
}

func (s sequencer) signalOlderRollouts(ctx context.Context, key string) (active bool, err error) {
	rows, err := s.Journal.ConcurrentRollouts(ctx, []string{key}, 0)
	if err != nil {
		return false, err
	}
	for _, row := range rows {
		_, conflicts := s.findConflict(ctx, row, s.members, map[string]string{key: ""})
		if !conflicts || row.ID == s.id || row.Age < time.Since(s.requestedAt) {
			continue
		}
		stillActive, err := s.stopOlderRollout(ctx, row)
		if err != nil {
			return false, err
		}
		active = active || stillActive
	}
	return active, nil
}

// objectHistory returns the earlier rollouts of an object that include any of the members, newest first. The rollouts
// may belong to any group. A rollback is not listed itself, but is attached to its rollout.
//
// A rejected rollout is included only if it belongs to the caller's pipeline. The pipeline's rollback stage then sees
// that its deploy changed nothing, and does not undo an earlier, successful deploy.
func (j *Journal) objectHistory(ctx context.Context, group string, members []string,
	key string) (history []*journalRecord, err error) {
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	// Query this group's rollouts in addition to those of all groups. Otherwise, the rollouts of busy groups could fill
	// the limit and hide the rollouts of this group.
	var rows []store.Rollout
	for _, name := range []string{group, ""} {
		more, err := j.RolloutsOfObject(ctx, name, key, maxHistoryRollouts)
		if err != nil {
			return nil, err
		}
		rows = append(rows, more...)
	}
	slices.SortFunc(rows, func(a, b store.Rollout) int {
		return cmp.Or(cmp.Compare(b.StartedAt, a.StartedAt), cmp.Compare(a.ID, b.ID))
	})
	rollbacks, err := j.findRollbacks(ctx, rows)
	if err != nil {
		return nil, err
	}
	pipeline := pipelineID(call.CallerOf(ctx).Execution)
	for _, row := range slices.CompactFunc(rows, func(a, b store.Rollout) bool { return a.ID == b.ID }) {
		if row.Verb == store.RollbackVerb ||
			row.State == string(rollout.Rejected) && (pipeline == "" || row.PipelineExecutionID != pipeline) {
			continue
		}
		r, err := j.decodeRecord(ctx, row)
		if err != nil {
			// Decode the row again without its detail, whose encryption key may have been retired. No member of this
			// rollout can then be undone.
			row.EncryptedDetail = nil
			if r, err = j.decodeRecord(ctx, row); err != nil {
				return nil, err
			}
		}
		r.rollback = rollbacks[row.ID]
		isMember := func(m rollout.Member) bool { return slices.Contains(members, m.Name) }
		if slices.ContainsFunc(r.state.Members, isMember) {
			history = append(history, r)
		}
	}
	return history, nil
}

// isRetryOf reports whether this rollout repeats a recent rollout that did not succeed. It compares the plans of the
// members that the earlier rollout did not change, because a member that was already rolled back gets a different plan.
// If all members were changed, it compares all plans.
func (h *historyLookup) isRetryOf(previous *journalRecord) bool {
	if previous.state.Outcome.Succeeded() || previous.row.Age > retryDetectionPeriod || previous.row.Verb != h.verb {
		return false
	}
	same := map[bool][]bool{}
	for _, m := range previous.state.Members {
		if p, detail := h.plans[m.Name], previous.detail.Members[m.Name]; m.Wave > 0 && !p.planningFailed() &&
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

// undoableChanges returns the pod template changes that an undo can roll back, by member. These are the changes made by
// incomplete rollouts since the member's last successful rollout. It returns nil if there is no incomplete rollout.
func undoableChanges(history []*journalRecord, members []string, key string) (changes map[string][]trackedObject) {
	searching := map[string]bool{}
	for _, name := range members {
		searching[name] = true
	}
	for _, r := range history {
		createsNoRevision := slices.Contains([]string{"scale", "resize server group", "delete", "rollout pause",
			"pause rollout", "rollout resume", "resume rollout"}, r.row.Verb)
		// Skip rollouts that create no revision. Also skip an undo that was restricted to the members of an incomplete
		// rollout, because undoing that undo would reapply the change that it rolled back.
		if createsNoRevision || r.detail.IsPartialUndo {
			continue
		}
		for _, m := range r.state.Members {
			if !searching[m.Name] {
				continue
			}
			// A rollout that was rolled back counts as incomplete. Its template is now the previous revision, which
			// an undo must not restore.
			succeeded := r.state.Outcome.Succeeded() && r.rollback == nil
			if searching[m.Name] = !succeeded; succeeded && r.state.Outcome == rollout.Complete {
				continue
			}
			if changes == nil {
				changes = map[string][]trackedObject{}
			}
			t, found := r.detail.Members[m.Name].findObject(key)
			if found && m.Changed && t.FingerprintBefore != nil && (t.FingerprintAfter == nil ||
				t.FingerprintAfter.PodTemplateHash != t.FingerprintBefore.PodTemplateHash) {
				changes[m.Name] = append(changes[m.Name], t)
			}
		}
	}
	return changes
}
