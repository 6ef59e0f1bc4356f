package store

import (
	"context"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// RolloutSummary is a row of fairlead_group_change without its large columns.
type RolloutSummary struct {
	ID, Group, Verb, Target, TargetKey string
	// StartedAt is when the rollout started, in Unix milliseconds.
	StartedAt int64
}

const summaryColumns = `grp, verb, target, COALESCE(target_key, '')`

// These conditions find a reason code in the JSON of a plan. A message cannot match, because its quotes are escaped.
const (
	isPaused          = `plan LIKE '%"reasonCode":"` + string(reasoncode.Paused) + `"%'`
	hasEarlierFailure = `plan LIKE '%"reasonCode":"` + string(reasoncode.FailedEarlier) + `"%'`
)

// isOrphaned matches a running command or sync that has had no heartbeat for rollout.OwnerHeartbeatTimeout. Without a
// task in Clouddriver, nothing resumes such a rollout.
const isOrphaned = `(task = '' AND verb <> '` + RollbackVerb + `' AND seen < ` + nowExpression + ` - 45000)`

// HealthyRollbacks returns the IDs of the complete rollbacks since a time that left no member unhealthy. The query uses
// the index began_idx.
func (s *Store) HealthyRollbacks(ctx context.Context, since int64) ([]string, error) {
	return collectStrings(s.db.QueryContext(ctx, `SELECT id FROM fairlead_group_change
 WHERE began >= ? AND verb = ? AND state = 'complete' AND plan NOT LIKE '%"state":"unhealthy"%'`, since, RollbackVerb))
}

// HaltedRollouts returns the rollouts that were stopped, interrupted or paused within window, newest first. The query
// uses the index state_seen_idx.
func (s *Store) HaltedRollouts(ctx context.Context, window time.Duration, limit int) ([]RolloutSummary, error) {
	return s.rolloutSummaries(ctx, `SELECT id, `+summaryColumns+`, began FROM fairlead_group_change
 WHERE state IN ('stopped', 'interrupted', 'running') AND seen > `+nowExpression+` - ?
 AND (state <> 'running' OR `+isPaused+` OR `+isOrphaned+`) ORDER BY began DESC, id LIMIT ?`,
		window.Milliseconds(), limit)
}

// SucceededRollouts returns the newest successful rollout for each combination of group, verb and target. It considers
// only rollouts that started after startedAfter, and leaves RolloutSummary.ID empty. The query uses the index
// began_idx.
func (s *Store) SucceededRollouts(ctx context.Context, startedAfter int64) ([]RolloutSummary, error) {
	return s.rolloutSummaries(ctx, `SELECT '', `+summaryColumns+`, MAX(began) FROM fairlead_group_change
 WHERE began > ? AND state IN ('complete', 'partial') AND verb <> ? GROUP BY grp, verb, target, target_key`,
		startedAfter, RollbackVerb)
}

// hasFailedMembers matches the plan of a partial rollout in which members failed, and were not only skipped.
const hasFailedMembers = `plan LIKE '%"phase":"failed"%'`

// HaltedOrFailedRollouts is like HaltedRollouts, but also returns the partial rollouts in which members failed.
func (s *Store) HaltedOrFailedRollouts(ctx context.Context, window time.Duration, limit int) ([]RolloutSummary, error) {
	return s.rolloutSummaries(ctx, `SELECT id, `+summaryColumns+`, began FROM fairlead_group_change
 WHERE state IN ('stopped', 'interrupted', 'running', 'partial') AND seen > `+nowExpression+` - ?
 AND (state <> 'running' OR `+isPaused+` OR `+isOrphaned+`)
 AND (state <> 'partial' OR (verb <> ? AND `+hasFailedMembers+`)) ORDER BY began DESC, id LIMIT ?`,
		window.Milliseconds(), RollbackVerb, limit)
}

// RolloutsWithoutFailures is like SucceededRollouts, but ignores the partial rollouts in which members failed, and
// those that skipped members because they failed in an earlier stage of the pipeline.
func (s *Store) RolloutsWithoutFailures(ctx context.Context, startedAfter int64) ([]RolloutSummary, error) {
	return s.rolloutSummaries(ctx, `SELECT '', `+summaryColumns+`, MAX(began) FROM fairlead_group_change
 WHERE began > ? AND verb <> ? AND (state = 'complete' OR (state = 'partial' AND NOT `+hasFailedMembers+`
 AND NOT `+hasEarlierFailure+`)) GROUP BY grp, verb, target, target_key`, startedAfter, RollbackVerb)
}

func (s *Store) rolloutSummaries(ctx context.Context, query string, args ...any) ([]RolloutSummary, error) {
	list, err := queryList(ctx, s, query, args, func(r *RolloutSummary) []any {
		return []any{&r.ID, &r.Group, &r.Verb, &r.Target, &r.TargetKey, &r.StartedAt}
	})
	if err != nil {
		return nil, fmt.Errorf("cannot read rollouts: %w", err)
	}
	return list, nil
}
