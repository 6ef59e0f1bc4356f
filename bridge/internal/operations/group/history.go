package group

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/backoff"
)

// This file handles the changes that depend on earlier rollouts of their object: an undo, and the retry of a change
// that must not be applied twice.

const (
	// retryTTL is how long after a stopped rollout the same change counts as its retry.
	retryDetectionPeriod = time.Hour
	// maxHistory limits the earlier rollouts of an object that are considered.
	maxHistoryRollouts = 50
)

// unrepeatableStep returns the only step of the plans if it is a JSON patch, a restart or an undo.
func (e *execution) nonIdempotentStep() (plan.Step, bool) {
	for _, name := range e.members {
		if p := e.plans[name]; !p.hasFailed() && len(p.Steps) > 0 {
			step := p.Steps[0]
			changesObject := step.Manifest == nil && step.Op.GetDelete() == nil
			return step, len(p.Steps) == 1 && changesObject && !step.IsIdempotent() && !e.isSync
		}
	}
	return plan.Step{}, false
}

// consultHistory sets previous or undoable. It reports whether the plans must be made again, because an older rollout
// was still changing members.
func (e *execution) loadHistory(ctx context.Context) (replan bool, err error) {
	step, found := e.nonIdempotentStep()
	if !found {
		return false, nil
	}
	if waited, err := e.stopOlderRolloutsAndWait(ctx, step.Ref.Key()); err != nil || waited && e.replanEachWave {
		return true, err
	}
	history, err := e.g.objectHistory(ctx, e.spec.Name, e.members, step.Ref.Key())
	if err != nil {
		return false, err
	}
	isUndo := step.Op.GetRolloutUndo() != nil
	// A rejected attempt changed nothing, so the attempt before it still counts.
	last := slices.IndexFunc(history, func(r *journalRecord) bool {
		return r.state.Outcome != rollout.Rejected || r.row.Verb != e.verb
	})
	switch {
	case last >= 0 && e.isRetryOf(history[last]):
		e.previousAttempt = history[last]
		if e.detail.Restricted = e.previousAttempt.detail.Restricted; e.detail.Restricted {
			e.members = slices.DeleteFunc(slices.Clone(e.members), func(name string) bool {
				return e.previousAttempt.detail.Members[name] == nil
			})
		}
	case isUndo:
		e.undoableChanges = undoableChanges(history, e.members, step.Ref.Key())
		e.detail.Restricted = e.undoableChanges != nil
	}
	return false, nil
}

// stopOlderFirst stops the older rollouts of an object and waits for them, before this rollout is recorded. It reports
// whether any of them was still changing members after this rollout was requested.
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
	rows, err := e.g.Journal.ConcurrentRollouts(ctx, []string{key}, 0)
	if err != nil {
		return false, err
	}
	for _, row := range rows {
		_, conflicts := e.g.findConflict(ctx, row, e.members, map[string]string{key: ""})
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

// history returns the earlier rollouts of an object that include any of the members, newest first. They may be from
// any group. A rejected rollout counts only within its own pipeline, whose rollback stage must then not undo an
// earlier, successful deploy.
func (g *Groups) objectHistory(ctx context.Context, group string, members []string,
	key string) (history []*journalRecord, err error) {
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	// Also query the group by name, so that rollouts of other busy groups cannot push its rollouts past the limit.
	var rows []store.Rollout
	for _, name := range []string{group, ""} {
		more, err := g.Journal.ObjectRollouts(ctx, name, key, maxHistoryRollouts)
		if err != nil {
			return nil, err
		}
		rows = append(rows, more...)
	}
	slices.SortFunc(rows, func(a, b store.Rollout) int {
		return cmp.Or(cmp.Compare(b.StartedAt, a.StartedAt), cmp.Compare(a.ID, b.ID))
	})
	pipeline := pipelineID(call.CallerOf(ctx).Execution)
	for _, row := range slices.CompactFunc(rows, func(a, b store.Rollout) bool { return a.ID == b.ID }) {
		if row.State == string(rollout.Rejected) && (pipeline == "" || row.Pipeline != pipeline) {
			continue
		}
		r, err := g.decodeRecord(ctx, row)
		if err != nil {
			// The key of its detail may have been retired. Without the detail, no member counts as undoable.
			row.Detail = nil
			if r, err = g.decodeRecord(ctx, row); err != nil {
				return nil, err
			}
		}
		isMember := func(m rollout.Member) bool { return slices.Contains(members, m.Name) }
		if slices.ContainsFunc(r.state.Members, isMember) {
			history = append(history, r)
		}
	}
	return history, nil
}

// isRetryOf reports whether this rollout repeats an unfinished rollout. The plan differs for a member that has already
// been rolled back, so only the unchanged members are compared, if there are any.
func (e *execution) isRetryOf(previous *journalRecord) bool {
	if previous.state.Outcome.Succeeded() || previous.row.Age > retryDetectionPeriod || previous.row.Verb != e.verb {
		return false
	}
	same := map[bool][]bool{}
	for _, m := range previous.state.Members {
		if p, detail := e.plans[m.Name], previous.detail.Members[m.Name]; m.Wave > 0 && !p.hasFailed() &&
			detail != nil {
			same[m.Changed] = append(same[m.Changed], p.Digest == detail.Digest)
		}
	}
	deciding := same[false]
	if len(deciding) == 0 {
		deciding = same[true]
	}
	return len(deciding) > 0 && !slices.Contains(deciding, false)
}

// undoableChanges returns, for each member, the pod template changes of the incomplete rollouts since the member's last
// successful rollout. It returns nil if there is no such rollout.
func undoableChanges(history []*journalRecord, members []string, key string) (changes map[string][]trackedObject) {
	searching := map[string]bool{}
	for _, name := range members {
		searching[name] = true
	}
	for _, r := range history {
		createsNoRevision := slices.Contains([]string{"scale", "resize server group", "delete", "rollout pause",
			"pause rollout", "rollout resume", "resume rollout"}, r.row.Verb)
		// A restricted undo restored members. Undoing it would bring the stopped change back.
		if createsNoRevision || r.detail.Restricted {
			continue
		}
		for _, m := range r.state.Members {
			if !searching[m.Name] {
				continue
			}
			if searching[m.Name] = !r.state.Outcome.Succeeded(); r.state.Outcome == rollout.Complete {
				continue
			}
			if changes == nil {
				changes = map[string][]trackedObject{}
			}
			t, found := r.detail.Members[m.Name].findObject(key)
			if found && m.Changed && t.Before != nil && (t.After == nil || t.After.Template != t.Before.Template) {
				changes[m.Name] = append(changes[m.Name], t)
			}
		}
	}
	return changes
}
