package group

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// This file keeps a rollback and a later stage of the same pipeline from each taking one version out of service. Both
// commit their row before they look for the other, so at least one of them finds the other.

// checkEarlierStages returns why this rollout must stop if a successful earlier stage of its pipeline has a rollback.
// The rollout must be in the journal.
func (s sequencer) checkEarlierStages(ctx context.Context) (stopReason string, err error) {
	pipeline, header := s.lease.Row.PipelineExecutionID, store.TruncateExecutionHeader(s.lease.Row.ExecutionHeader)
	if pipeline == "" || s.isUndo() {
		return "", nil
	}
	rows, err := s.Journal.PipelineRollouts(ctx, s.spec.Name, pipeline)
	if err != nil {
		return "", err
	}
	// A stage is earlier if it first ran before this stage first ran. Only its latest run counts.
	var earlier []store.Rollout
	isEarlier := map[string]bool{}
	for _, row := range slices.Backward(rows) {
		if row.ID == s.id || row.ExecutionHeader == header && strings.Contains(header, ":") {
			break
		}
		isEarlier[row.ExecutionHeader] = true
	}
	for _, row := range rows {
		if isEarlier[row.ExecutionHeader] && rollout.Outcome(row.State).Succeeded() {
			earlier = append(earlier, row)
			// An older plugin has no task, and sends each command of a stage as a separate rollout.
			isEarlier[row.ExecutionHeader] = row.TaskID == "" || !strings.Contains(row.ExecutionHeader, ":")
		}
	}
	rollbacks, err := s.Journal.findRollbacks(ctx, earlier)
	for _, row := range earlier {
		if rollbacks[row.ID].MayHaveChangedMembers() {
			return fmt.Sprintf("%s, an earlier stage of this pipeline, was rolled back; run the pipeline again",
				describeRollout(row)), nil
		}
	}
	return "", err
}

// findLaterStages returns the members that a later stage of a successful target's pipeline has changed or may still
// change, each with a reason that names that stage.
func (r *rollbackRun) findLaterStages(ctx context.Context) (reasons map[string]string, err error) {
	target := r.target.row
	if target.PipelineExecutionID == "" || !r.target.state.Outcome.Succeeded() {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	rows, err := r.Journal.PipelineRollouts(ctx, target.Group, target.PipelineExecutionID)
	if err != nil {
		return nil, err
	}
	rows = slices.DeleteFunc(rows, func(row store.Rollout) bool {
		return row.StartedAt <= target.StartedAt || row.Verb == runJobVerb
	})
	rollbacks, err := r.Journal.findRollbacks(ctx, rows)
	if err != nil {
		return nil, err
	}
	reasons = map[string]string{}
	for _, row := range slices.Backward(rows) { // Name the last stage, which must be rolled back first.
		later, err := r.Journal.decodeRecord(ctx, row)
		if err != nil {
			return nil, err
		}
		restored := rollbacks[row.ID].RestoredMembers()
		for _, m := range later.state.Members {
			if m.Changed && !restored[m.Name] || m.Wave > 0 && row.State == string(rollout.Running) {
				reasons[m.Name] = "roll back the later " + describeRollout(row) + " first"
			}
		}
	}
	return reasons, nil
}

// mayStopServing reports whether undoing a change can take a version out of service, instead of replacing that version.
func (r *rollbackRun) mayStopServing(c rollback.Change) bool {
	return r.target.row.Verb == enableVerb || c.RunsPods() && (c.IsCreation() || c.Intent.OnlyScales())
}

func describeRollout(row store.Rollout) string {
	return fmt.Sprintf("rollout %s (%s %s)", row.ID, row.Verb, row.Target)
}
