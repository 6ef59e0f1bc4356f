package supervise

import (
	"cmp"
	"context"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// AbortResult describes the rollouts that an abort stops.
type AbortResult struct {
	IDs []string
	// Effects has the effect for each ID, except for a rollout whose record could not be read.
	Effects map[string]rollout.AbortEffect
}

// Abort requests a stop of a group's running rollouts and rollbacks, or only of those of the rollout with the given ID.
func (s *Supervisor) Abort(ctx context.Context, group, id, actor string) (AbortResult, error) {
	if s.Directory.FindSpec(group) == nil {
		return AbortResult{}, fmt.Errorf("group %q: %w", group, registry.ErrNoGroup)
	}
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	rows, err := s.Journal.RunningRollouts(ctx, group)
	if err != nil {
		return AbortResult{}, err
	}
	result := AbortResult{Effects: map[string]rollout.AbortEffect{}}
	for _, row := range rows {
		rolloutID, report := row.ID, journal.DecodeRollback(row)
		if report != nil {
			rolloutID = report.RolloutID
		}
		if id != "" && rolloutID != id {
			continue
		}
		if err := s.Journal.StopRollout(ctx, row.ID, reasoncode.Aborted,
			"aborted by "+cmp.Or(actor, "an operator")); err != nil {
			return result, err
		}
		if result.IDs = append(result.IDs, rolloutID); report != nil {
			result.Effects[rolloutID] = rollout.RollbackStopped
		}
	}
	// Read the records last, so that a slow read delays no stop. The group's current setting would be wrong, because a
	// rollout keeps the setting that it started with.
	for _, id := range result.IDs {
		if result.Effects[id] != "" {
			continue
		}
		record, err := s.Journal.FindRecord(ctx, id)
		if record != nil && record.IsAwaitedByStage() { // No bridge runs the rollout, so none would see the request.
			err = s.EndAbandonedRollout(ctx, record)
		}
		switch {
		case err != nil:
			s.Log.Warn("cannot read an aborted rollout", "group", group, "rollout", id, "error", err.Error())
		case record == nil:
		case record.Detail.AutoRollback:
			result.Effects[id] = rollout.RollbackFollows
		default:
			result.Effects[id] = rollout.ChangesKept
		}
	}
	return result, nil
}
