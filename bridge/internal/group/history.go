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

const (
	// retryDetectionPeriod is how long after an unsuccessful rollout the same change counts as a retry of that rollout.
	retryDetectionPeriod = time.Hour
	// maxHistoryRollouts limits the earlier rollouts of an object that one query returns.
	maxHistoryRollouts = 50
)

// nonIdempotentStep returns the plan's step, and true if the plan consists of a single JSON patch, restart or undo.
func (e *execution) nonIdempotentStep() (plan.Step, bool) {
	for _, name := range e.members {
		if p := e.plans[name]; !p.planningFailed() && len(p.Steps) > 0 {
			step := p.Steps[0]
			changesObject := step.Manifest == nil && step.Op.GetDelete() == nil
			return step, len(p.Steps) == 1 && changesObject && !step.IsIdempotent() && !e.isSync
		}
	}
	return plan.Step{}, false
}

// loadHistory looks up the earlier rollouts of the object that a non-idempotent step changes. For a retry, it sets
// previousAttempt. For an undo, it sets undoableChanges. It reports whether the plans must be computed again, which is
// the case if an older rollout was still changing members.
func (e *execution) loadHistory(ctx context.Context) (replan bool, err error) {
	step, found := e.nonIdempotentStep()
	if !found {
		return false, nil
	}
	if waited, err := e.stopOlderRolloutsAndWait(ctx, step.Ref.Key()); err != nil || waited && e.replanEachWave {
		return true, err
	}
	history, err := e.groups.objectHistory(ctx, e.spec.Name, e.members, step.Ref.Key())
	if err != nil {
		return false, err
	}
	isUndo := step.Op.GetRolloutUndo() != nil
	// Skip rejected attempts of the same verb. They changed nothing, so the retry continues the attempt before them.
	last := slices.IndexFunc(history, func(r *journalRecord) bool {
		return r.state.Outcome != rollout.Rejected || r.row.Verb != e.verb
	})
	switch {
	case last >= 0 && e.isRetryOf(history[last]):
		e.previousAttempt = history[last]
		if e.detail.IsPartialUndo = e.previousAttempt.detail.IsPartialUndo; e.detail.IsPartialUndo {
			e.members = slices.DeleteFunc(slices.Clone(e.members), func(name string) bool {
				return e.previousAttempt.detail.Members[name] == nil
			})
		}
	case isUndo:
		e.undoableChanges = undoableChanges(history, e.members, step.Ref.Key())
		e.detail.IsPartialUndo = e.undoableChanges != nil
	}
	return false, nil
}

// stopOlderRolloutsAndWait stops the older rollouts of an object and waits until they can no longer change members. It
// runs before this rollout is in the journal. It reports whether it had to wait.
func (e *execution) stopOlderRolloutsAndWait(ctx context.Context, key string) (found bool, err error) {
	for {
		timeoutCtx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
		active, err := e.signalOlderRollouts(timeoutCtx, key)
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

func (e *execution) signalOlderRollouts(ctx context.Context, key string) (active bool, err error) {
	rows, err := e.groups.Journal.ConcurrentRollouts(ctx, []string{key}, 0)
	if err != nil {
		return false, err
	}
	for _, row := range rows {
		_, conflicts := e.groups.findConflict(ctx, row, e.members, map[string]string{key: ""})
		if !conflicts || row.ID == e.id || row.Age < time.Since(e.requestedAt) {
			continue
		}
		stillActive, err := e.stopOlderRollout(ctx, row)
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
func (g *Groups) objectHistory(ctx context.Context, group string, members []string,
	key string) (history []*journalRecord, err error) {
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	// Query this group's rollouts in addition to those of all groups. Otherwise, the rollouts of busy groups could fill
	// the limit and hide the rollouts of this group.
	var rows []store.Rollout
	for _, name := range []string{group, ""} {
		more, err := g.Journal.RolloutsOfObject(ctx, name, key, maxHistoryRollouts)
		if err != nil {
			return nil, err
		}
		rows = append(rows, more...)
	}
	slices.SortFunc(rows, func(a, b store.Rollout) int {
		return cmp.Or(cmp.Compare(b.StartedAt, a.StartedAt), cmp.Compare(a.ID, b.ID))
	})
	rollbacks, err := g.findRollbacks(ctx, rows)
	if err != nil {
		return nil, err
	}
	pipeline := pipelineID(call.CallerOf(ctx).Execution)
	for _, row := range slices.CompactFunc(rows, func(a, b store.Rollout) bool { return a.ID == b.ID }) {
		if row.Verb == store.RollbackVerb ||
			row.State == string(rollout.Rejected) && (pipeline == "" || row.PipelineExecutionID != pipeline) {
			continue
		}
		r, err := g.decodeRecord(ctx, row)
		if err != nil {
			// Decode the row again without its detail, whose encryption key may have been retired. No member of this
			// rollout can then be undone.
			row.EncryptedDetail = nil
			if r, err = g.decodeRecord(ctx, row); err != nil {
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
func (e *execution) isRetryOf(previous *journalRecord) bool {
	if previous.state.Outcome.Succeeded() || previous.row.Age > retryDetectionPeriod || previous.row.Verb != e.verb {
		return false
	}
	same := map[bool][]bool{}
	for _, m := range previous.state.Members {
		if p, detail := e.plans[m.Name], previous.detail.Members[m.Name]; m.Wave > 0 && !p.planningFailed() &&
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
