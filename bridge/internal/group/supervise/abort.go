package supervise

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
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
	// The abort of a running rollout must not also end the wait of an older rollback.
	if len(result.IDs) == len(result.Effects) {
		err = s.abortUnresolvedRollbacks(ctx, group, id, "aborted by "+cmp.Or(actor, "an operator"), &result)
		return result, err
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
		} else if record != nil && isStoppedWithoutOwner(record.Row) {
			err = s.markInterrupted(ctx, record.Row)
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

// abortUnresolvedRollbacks aborts a group's waiting rollbacks, or the waiting or failed rollback of the rollout with
// the given ID. It repeats until none is left, because a rollback can resume or end at any time.
func (s *Supervisor) abortUnresolvedRollbacks(ctx context.Context, group, id, reason string,
	result *AbortResult) error {
	for isDone := false; !isDone; {
		rows, err := s.Journal.UnresolvedRollbacks(ctx)
		if err != nil {
			return err
		}
		isDone = true
		for _, row := range rows {
			report := journal.DecodeRollback(row)
			switch {
			case report == nil || row.Group != group || id != "" && id != report.RolloutID:
				continue
			case report.State == rollback.Running && row.StopReason == "":
				err = s.Journal.StopRollout(ctx, row.ID, reasoncode.Aborted, reason)
			case report.State == rollback.Incomplete && (id != "" || report.CountWaiting() > 0):
				report.Abort(reason)
				err = s.Journal.ReviseReport(ctx, row, report)
			default:
				continue
			}
			if err != nil && !errors.Is(err, journal.ErrTakenOver) {
				return err
			}
			if isDone = false; result.Effects[report.RolloutID] == "" {
				result.IDs = append(result.IDs, report.RolloutID)
				result.Effects[report.RolloutID] = rollout.RollbackStopped
			}
		}
	}
	return nil
}
