package group

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// pipelineState summarizes the earlier rollouts of one pipeline execution in a group. Later stages use it to exclude
// the members that failed.
//
// On a single account, a failed stage ends the pipeline. In a group that tolerates failures, the pipeline continues, so
// its later stages must skip the failed member. Otherwise, a blue/green deploy would disable the member's old
// ReplicaSet although the new ReplicaSet is unhealthy or missing.
type pipelineState struct {
	// excludedMembers maps each member that failed or was skipped to the reason. failedMemberCount is the number of
	// these members that failed.
	excludedMembers   map[string]string
	failedMemberCount int
	// notYetHealthy is the set of members that were changed but have not passed a health check.
	notYetHealthy map[string]bool
}

// pipelineID returns the execution's ID from Orca's header, which has the form "execution:stage:task".
func pipelineID(execution string) string {
	id, _, _ := strings.Cut(execution, ":")
	return id
}

// loadPipelineState returns the state of the caller's pipeline. It ignores the rollout whose ID is except. It also
// ignores the earlier runs of a restarted stage.
func (j *Journal) loadPipelineState(ctx context.Context, group, except string) (s pipelineState, err error) {
	execution := call.CallerOf(ctx).Execution
	if execution == "" {
		return s, nil
	}
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	rows, err := j.PipelineRollouts(ctx, group, pipelineID(execution))
	if err != nil {
		return s, err
	}
	s.excludedMembers, s.notYetHealthy = map[string]string{}, map[string]bool{}
	// Count only one rollout for each Orca task, because further rollouts of the same task come from a restarted stage.
	// Older plugins are an exception: they send each command as a separate rollout, so all of their rollouts count.
	restarted := map[string]bool{store.TruncateExecutionHeader(execution): except != ""}
	for _, row := range rows {
		isOperation := row.TaskID != "" && strings.Contains(row.ExecutionHeader, ":")
		if row.ID == except || isOperation && restarted[row.ExecutionHeader] {
			continue
		}
		restarted[row.ExecutionHeader] = true
		r, err := j.decodeRecord(ctx, row)
		if err != nil {
			return pipelineState{}, err
		}
		isPartial := r.state.Outcome == rollout.Partial || r.isUnfinished() && r.isAwaitedByStage()
		for _, m := range r.state.Members {
			leftBehind := m.Phase == rollout.Failed || m.Phase == rollout.Skipped
			switch {
			case leftBehind && isPartial && !slices.Contains(r.summary.ExcludedMembers, m.Name):
				if _, alreadyExcluded := s.excludedMembers[m.Name]; !alreadyExcluded && m.Phase == rollout.Failed {
					s.failedMemberCount++
				}
				// The query of store.RolloutsWithoutFailures searches for this wording.
				s.excludedMembers[m.Name] = fmt.Sprintf("%s earlier in this pipeline (%s %s): %s", m.Phase, row.Verb,
					row.Target, m.Reason)
			case m.Changed && m.Phase != rollout.Healthy:
				s.notYetHealthy[m.Name] = true
			}
		}
	}
	return s, nil
}
