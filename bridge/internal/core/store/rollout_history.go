package store

import "context"

// RolloutFilter selects rollouts for RolloutHistory. An empty field matches every rollout.
type RolloutFilter struct {
	Group, State string
	Groups       *AccountSet
	// Before selects the rollouts that follow this rollout in the order of RolloutHistory.
	Before *Rollout
}

// RolloutHistory returns the newest rollouts that match a filter, newest first, without rollbacks. The query uses the
// index grp_began_idx if the filter has a group, and began_idx otherwise.
func (s *Store) RolloutHistory(ctx context.Context, f RolloutFilter, limit int) ([]Rollout, error) {
	condition, args := `WHERE verb <> ?`, []any{RollbackVerb}
	if f.Group != "" {
		condition, args = condition+` AND grp = ?`, append(args, f.Group)
	}
	if f.Groups != nil {
		groups, values := f.Groups.condition("grp")
		condition, args = condition+` AND `+groups, append(args, values...)
	}
	if f.State != "" {
		condition, args = condition+` AND state = ?`, append(args, f.State)
	}
	if r := f.Before; r != nil {
		condition += ` AND began <= ? AND (began < ? OR id < ?)`
		args = append(args, r.StartedAt, r.StartedAt, r.ID)
	}
	// Sort both columns in the same direction, so that the index provides the order and no large row is sorted.
	return s.queryRollouts(ctx, selectNoBlobs, condition+` ORDER BY began DESC, id DESC LIMIT ?`, append(args, limit)...)
}
