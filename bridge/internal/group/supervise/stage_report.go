package supervise

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/fairlead/fairlead/bridge/internal/base/stagetimeout"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/truncate"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// This file finds out why Orca has stopped polling a rollout. Any plugin can query Orca and report to any bridge, so a
// cancellation does not depend on the processes that started the rollout.

const (
	maxOverdueStages = 1000
	maxUserLength    = 255
	// idleOwnerTimeout is how long a silent owner that changes no member has to stop its rollout itself.
	idleOwnerTimeout = 5 * time.Second
)

// ListOverdueStages returns the stages that the plugin must read from Orca.
func (s *Supervisor) ListOverdueStages(ctx context.Context) (*clouddriverv1.ListOverdueStagesResponse, error) {
	list := &clouddriverv1.ListOverdueStagesResponse{HasGroups: len(s.Directory.Specs()) > 0}
	if !list.GetHasGroups() {
		return list, nil
	}
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	rows, err := s.Journal.UnpolledRollouts(ctx, rollout.StageCheckDelay, maxOverdueStages)
	for _, row := range rows {
		query := NewStageQuery(row.ID, row.ExecutionHeader, row.User)
		if query == nil { // The column truncates the header of an execution with a long custom ID.
			if r, err := s.Journal.FindRecord(ctx, row.ID); err == nil && r != nil {
				query = NewStageQuery(row.ID, r.Detail.Caller.Execution, row.User)
			}
		}
		if query != nil {
			list.Stages = append(list.Stages, query)
		}
	}
	return list, err
}

// NewStageQuery returns the request to read a rollout's stage from Orca, or nil if the header names no task of Orca.
func NewStageQuery(rolloutID, executionHeader, user string) *clouddriverv1.ListOverdueStagesResponse_Stage {
	stage, task := journal.SplitExecutionHeader(executionHeader)
	if task == 0 {
		return nil
	}
	i := strings.LastIndex(stage, ":")
	return &clouddriverv1.ListOverdueStagesResponse_Stage{RolloutId: rolloutID, ExecutionId: stage[:i],
		StageId: stage[i+1:], SubmitTaskId: strconv.Itoa(task), User: user}
}

// ReportStage stops, pauses or continues a running rollout according to the status of its stage.
func (s *Supervisor) ReportStage(ctx context.Context, m *clouddriverv1.ReportStageRequest) error {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	start := time.Now()
	r, err := s.Journal.FindRecord(ctx, m.GetRolloutId())
	if err != nil || r == nil || r.Row.State != string(rollout.Running) {
		return err
	}
	hasOtherTask := m.GetClouddriverTask() != "" && m.GetClouddriverTask() != r.Row.TaskID
	if hasOtherTask {
		// Orca can respond from a read replica, which may still have the previous run of a restarted stage.
		rows, err := s.Journal.PipelineRollouts(ctx, r.Row.Group, r.Row.PipelineExecutionID)
		if !slices.ContainsFunc(rows, func(other store.Rollout) bool {
			return other.TaskID == m.GetClouddriverTask() && other.StartedAt > r.Row.StartedAt
		}) {
			return err
		}
	}
	user := strings.Join(strings.FieldsFunc(m.GetCanceledBy(), unicode.IsControl), " ")
	report := rollout.StageReport{
		ExecutionStatus: m.GetExecutionStatus(), StageStatus: m.GetStageStatus(), TimedOut: m.GetTimedOut(),
		Canceled: m.GetCanceled(), CanceledBy: truncate.Text(user, maxUserLength),
		SubmitTaskStatus: m.GetSubmitTaskStatus(),
		HasNewerRollout:  hasOtherTask,
		IsNearTimeout:    stagetimeout.IsNear(m.GetTimeline(), time.Now()),
		Age:              time.Duration(m.GetAgeMs())*time.Millisecond + time.Since(start),
	}
	switch reason := report.StopReason(); {
	case reason.ReasonCode != "":
		return s.stopRollout(ctx, r.Row.ID, reason)
	case r.IsAwaitedByStage() && r.Row.StopReason != "": // A heartbeat would keep a newer rollout waiting.
		return s.EndAbandonedRollout(ctx, r)
	case report.IsPaused():
		err = s.Journal.RecordPipelinePause(ctx, r.Row.ID)
	case report.CountsAsPoll():
		err = s.Journal.RecordTaskPolls(ctx, []string{r.Row.TaskID})
	default:
		return nil
	}
	if err == nil && r.IsAwaitedByStage() { // Orca's polls are the heartbeat of such a rollout.
		_, err = s.Journal.HeartbeatRollout(ctx, r.Row.ID, r.Row.Owner)
	}
	return err
}

// stopRollout requests a stop, and ends the rollout if it has no owner that would see the request. If a change of a
// silent owner may still reach a member, a later report ends the rollout.
func (s *Supervisor) stopRollout(ctx context.Context, id string, reason rollout.Problem) error {
	if err := s.Journal.StopRollout(ctx, id, reason.ReasonCode, reason.Reason); err != nil {
		return err
	}
	// Read the record after the request. An owner that marks a member as applying later also sees the request.
	r, err := s.Journal.FindRecord(ctx, id)
	if err != nil || r == nil || !r.IsUnfinished() {
		return err
	}
	if r.IsAwaitedByStage() || !r.IsRunning() ||
		r.Row.HeartbeatAge > idleOwnerTimeout && r.State.CountMembers(rollout.Applying) == 0 {
		return s.EndAbandonedRollout(ctx, r)
	}
	return nil
}
