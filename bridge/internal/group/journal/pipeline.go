package journal

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// PipelineState summarizes the earlier rollouts of one pipeline execution in a group. Later stages use it to exclude
// the members that failed.
//
// On a single account, a failed stage ends the pipeline. In a group that tolerates failures, the pipeline continues, so
// its later stages must skip the failed member. Otherwise, a blue/green deploy would disable the member's old
// ReplicaSet although the new ReplicaSet is unhealthy or missing.
type PipelineState struct {
	// ExcludedMembers maps each member that failed or was skipped to the reason. FailedMemberCount is the number of
	// these members that failed.
	ExcludedMembers   map[string]rollout.Problem
	FailedMemberCount int
	// NotYetHealthy is the set of members that were changed but have not passed a health check.
	NotYetHealthy map[string]bool
}

// PipelineID returns the execution's ID from Orca's header, which has the form "execution:stage:task".
func PipelineID(execution string) string {
	id, _, _ := strings.Cut(execution, ":")
	return id
}

// LoadPipelineState returns the state of the caller's pipeline. It ignores the rollout whose ID is except. It also
// ignores the earlier runs of a restarted stage.
func (j *Journal) LoadPipelineState(ctx context.Context, group, except string) (s PipelineState, err error) {
	execution := call.CallerOf(ctx).Execution
	if execution == "" {
		return s, nil
	}
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	rows, err := j.PipelineRollouts(ctx, group, PipelineID(execution))
	if err != nil {
		return s, err
	}
	s.ExcludedMembers, s.NotYetHealthy = map[string]rollout.Problem{}, map[string]bool{}
	// Count only one rollout for each Orca task, because further rollouts of the same task come from a restarted stage.
	// A plugin without its rollout feature sends each command as a separate rollout, so all of those count.
	restarted := map[string]bool{store.TruncateExecutionHeader(execution): except != ""}
	for _, row := range rows {
		isOperation := row.TaskID != "" && strings.Contains(row.ExecutionHeader, ":")
		if row.ID == except || isOperation && restarted[row.ExecutionHeader] {
			continue
		}
		restarted[row.ExecutionHeader] = true
		r, err := j.DecodeRecord(ctx, row)
		if err != nil {
			return PipelineState{}, err
		}
		isPartial := r.State.Outcome == rollout.Partial || r.IsUnfinished() && r.IsAwaitedByStage()
		for _, m := range r.State.Members {
			leftBehind := m.Phase == rollout.Failed || m.Phase == rollout.Skipped
			switch {
			case leftBehind && isPartial && !slices.Contains(r.Summary.ExcludedMembers, m.Name):
				if _, alreadyExcluded := s.ExcludedMembers[m.Name]; !alreadyExcluded && m.Phase == rollout.Failed {
					s.FailedMemberCount++
				}
				code := reasoncode.SkippedEarlier
				if m.Phase == rollout.Failed {
					code = reasoncode.FailedEarlier
				}
				s.ExcludedMembers[m.Name] = rollout.Problemf(code,
					"%s earlier in this pipeline (%s %s): %s", m.Phase, row.Verb,
					row.Target, m.Reason)
			case m.Changed && m.Phase != rollout.Healthy:
				s.NotYetHealthy[m.Name] = true
			}
		}
	}
	return s, nil
}

// WithoutExcluded returns the names that are not keys of excluded.
func WithoutExcluded(names []string, excluded map[string]rollout.Problem) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, found := excluded[name]
		return found
	})
}

// SplitExecutionHeader splits "execution:stage:task" before the task's number. That number is 0 if there is none.
func SplitExecutionHeader(header string) (stage string, task int) {
	if strings.Count(header, ":") < 2 {
		return header, 0
	}
	i := strings.LastIndex(header, ":")
	task, _ = strconv.Atoi(header[i+1:])
	return header[:i], task
}
