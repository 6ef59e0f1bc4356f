package store

import (
	"context"
	"database/sql"
	"fmt"
	"time"
)

// RolloutSummary is a row of fairlead_group_change without its large columns.
type RolloutSummary struct {
	ID, Group, Verb, Target string
	// StartedAt is in Unix milliseconds.
	StartedAt int64
}

// HaltedRollouts returns the rollouts that were stopped, interrupted or paused within window, newest first. It uses
// state_seen_idx. Only the plan records a pause, so a caller must confirm it from the decoded rollout.
func (s *Store) HaltedRollouts(ctx context.Context, window time.Duration, limit int) ([]RolloutSummary, error) {
	return s.rolloutSummaries(ctx, `SELECT id, grp, verb, target, began FROM fairlead_group_change
 WHERE state IN ('stopped', 'interrupted', 'running') AND seen > `+nowExpression+` - ?
 AND (state <> 'running' OR plan LIKE '%"reason":"paused%') ORDER BY began DESC, id LIMIT ?`,
		window.Milliseconds(), limit)
}

// SucceededRollouts returns the newest successful rollout of each group, verb and target among those that started after
// startedAfter. It does not set IDs. It uses began_idx.
func (s *Store) SucceededRollouts(ctx context.Context, startedAfter int64) ([]RolloutSummary, error) {
	return s.rolloutSummaries(ctx, `SELECT '', grp, verb, target, MAX(began) FROM fairlead_group_change
 WHERE began > ? AND state IN ('complete', 'partial') GROUP BY grp, verb, target`, startedAfter)
}

func (s *Store) rolloutSummaries(ctx context.Context, query string, args ...any) (list []RolloutSummary, err error) {
	err = s.eachRow(ctx, query, args, func(rows *sql.Rows) error {
		var r RolloutSummary
		err := rows.Scan(&r.ID, &r.Group, &r.Verb, &r.Target, &r.StartedAt)
		list = append(list, r)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("cannot read rollouts: %w", err)
	}
	return list, nil
}
