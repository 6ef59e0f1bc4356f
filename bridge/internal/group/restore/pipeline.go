package restore

import (
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// This file keeps a rollback and a later stage of the same pipeline from each taking one version out of service. Both
// commit their row before they look for the other, so at least one of them finds the other.

// findLaterStages returns the members that a later stage of a successful target's pipeline has changed or may still
// change, each with a reason that names that stage.
func (r *rollbackRun) findLaterStages(ctx context.Context) (reasons map[string]string, err error) {
	target := r.target.Row
	if target.PipelineExecutionID == "" || !r.target.State.Outcome.Succeeded() {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	rows, err := r.Journal.PipelineRollouts(ctx, target.Group, target.PipelineExecutionID)
	if err != nil {
		return nil, err
	}
	rows = slices.DeleteFunc(rows, func(row store.Rollout) bool {
		return row.StartedAt <= target.StartedAt || row.Verb == journal.RunJobVerb || journal.IsRestartVerb(row.Verb)
	})
	rollbacks, err := r.Journal.FindRollbacks(ctx, rows)
	if err != nil {
		return nil, err
	}
	reasons = map[string]string{}
	for _, row := range slices.Backward(rows) { // Name the last stage, which must be rolled back first.
		later, err := r.Journal.DecodeRecord(ctx, row)
		if err != nil {
			return nil, err
		}
		restored := rollbacks[row.ID].RestoredMembers()
		for _, m := range later.State.Members {
			if m.Changed && !restored[m.Name] || m.IsParticipant() && row.State == string(rollout.Running) {
				reasons[m.Name] = "roll back the later " + journal.Describe(row) + " first"
			}
		}
	}
	return reasons, nil
}

// mayStopServing reports whether undoing a change can take a version out of service, instead of replacing that version.
func (r *rollbackRun) mayStopServing(c rollback.Change) bool {
	return r.target.Row.Verb == journal.EnableVerb || c.RunsPods() && (c.IsCreation() || c.Intent.OnlyScales())
}
