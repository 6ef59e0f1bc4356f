package rolloutstatus

import (
	"context"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// FindStageRollout returns the newest rollout of one of Orca's stages, or nil if there is none. It ignores the removal
// of old versions with which a Deploy stage ends.
func (s *Reader) FindStageRollout(ctx context.Context, group, executionID, stageID string) (*Status, error) {
	rows, err := s.Journal.PipelineRollouts(ctx, group, executionID)
	prefix := executionID + ":" + stageID + ":"
	for _, row := range rows {
		header := row.ExecutionHeader
		if header == store.TruncateExecutionHeader(prefix+header) { // The column is too short to identify the stage.
			record, err := s.Journal.FindRecord(ctx, row.ID)
			if err != nil || record == nil {
				return nil, err
			}
			header = record.Detail.Caller.Execution
		}
		if !strings.HasPrefix(header, prefix) || row.Verb == journal.CleanupVerb {
			continue
		}
		list, err := s.decodeStatuses(ctx, []store.Rollout{row})
		if err != nil || len(list) == 0 {
			return nil, err
		}
		return &list[0], nil
	}
	return nil, err
}
