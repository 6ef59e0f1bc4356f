package store

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/truncate"
)

// This file has the queries of rollbacks. A rollback is a row of fairlead_group_change whose verb is RollbackVerb.

// RollbackVerb is the verb of a rollback in the journal.
const RollbackVerb = "rollback"

var (
	pendingRollbacksStmt = statement{
		name: "pending rollbacks", indexName: "pending_grp_idx",
		text: `SELECT c.id, c.grp, c.state FROM fairlead_group_previous p
 JOIN fairlead_group_change c ON c.id = p.id WHERE p.pending = 1 AND c.state <> 'running'
 AND (c.state IN ('stopped', 'interrupted') OR c.seen < ` + nowExpression + ` - ?) ORDER BY c.began DESC LIMIT ?`,
		postgresText: `SELECT c.id, c.grp, c.state FROM fairlead_group_previous p
 JOIN fairlead_group_change c ON c.id = p.id WHERE p.pending AND c.state <> 'running'
 AND (c.state IN ('stopped', 'interrupted') OR c.seen < ` + nowExpression + ` - ?) ORDER BY c.began DESC LIMIT ?`,
	}
	clearPendingRollbackStmt = statement{
		name: "clear pending rollback", indexName: "PRIMARY",
		text:         `UPDATE fairlead_group_previous SET pending = 0 WHERE id = ? AND account = ''`,
		postgresText: `UPDATE fairlead_group_previous SET pending = FALSE WHERE id = ? AND account = ''`,
	}
	abandonedRollbacksStmt = statement{
		name: "abandoned rollbacks", indexName: "state_seen_idx",
		text: `WHERE state IN ('running', 'interrupted') AND seen < ` + nowExpression + ` - ? AND verb = ?`,
	}
	// A message cannot match the pattern, because its quotes are escaped.
	unresolvedRollbacksStmt = statement{
		name: "unresolved rollbacks", indexName: "state_seen_idx",
		text: `WHERE state IN ('running', 'stopped') AND verb = ? AND plan LIKE '%"unresolved":true%'
 ORDER BY began DESC, id LIMIT ?`,
	}
	reviseRollbackStmt = statement{
		name: "revise rollback", indexName: "PRIMARY",
		text: `UPDATE fairlead_group_change SET version = version + 1, owner = ?, redacted_by = ?, plan = ?
 WHERE id = ? AND owner = ? AND state = 'stopped'`,
	}
	rolloutsByIDStmt = statement{
		name: "rollouts by ID", indexName: "PRIMARY",
		text: `WHERE id IN ({list})`,
	}
	reopenRollbackStmt = statement{
		name: "reopen rollback", indexName: "PRIMARY",
		text: `state = 'running', stop_reason = '', stop_code = NULL, superseded_by = NULL, seq = 0, owner = ?,
 redacted_by = ?, bridge = ?, user = ?, execution = ?, plan = ?, detail = ? WHERE id = ? AND owner = ?`,
	}
)

// PendingRollbacks returns the rollouts that have ended or were interrupted, and whose PreviousState still has
// RollbackPending. It omits a successful rollout until successDelay has passed, because its stage can still fail. It
// returns no plans. The query uses the index pending_grp_idx.
func (s *Store) PendingRollbacks(ctx context.Context, successDelay time.Duration) ([]Rollout, error) {
	args := []any{successDelay.Milliseconds(), maxStatementRows}
	list, err := queryList(ctx, s, pendingRollbacksStmt.in(s.dialect).text, args, func(r *Rollout) []any {
		return []any{&r.ID, &r.Group, &r.State}
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list pending rollbacks: %w", err)
	}
	return list, nil
}

// ClearPendingRollback records that a rollout needs no automatic rollback, or that its rollback is in the journal.
func (s *Store) ClearPendingRollback(ctx context.Context, id string) error {
	_, err := s.db.ExecContext(ctx, clearPendingRollbackStmt.in(s.dialect).text, id)
	if err != nil {
		return fmt.Errorf("cannot update the rollback of rollout %s: %w", id, err)
	}
	return nil
}

// AbandonedRollbacks returns the unfinished rollbacks whose owner has written nothing for longer than timeout. The
// query uses the index state_seen_idx.
func (s *Store) AbandonedRollbacks(ctx context.Context, timeout time.Duration) ([]Rollout, error) {
	return s.queryRollouts(ctx, selectNoBlobs, abandonedRollbacksStmt.text, timeout.Milliseconds(), RollbackVerb)
}

// RolloutsByID returns the rollouts with the given IDs, in no particular order. The query uses the primary key.
func (s *Store) RolloutsByID(ctx context.Context, ids []string) (list []Rollout, err error) {
	for batch := range slices.Chunk(ids, maxStatementRows) {
		args := toArgs(batch)
		rows, err := s.queryRollouts(ctx, selectNoBlobs, rolloutsByIDStmt.render("", "?",
			len(args)), args...)
		if err != nil {
			return nil, err
		}
		list = append(list, rows...)
	}
	return list, nil
}

// ReopenRollback starts a finished rollback again with the owner, user, plan and detail of r. It reports false if
// previousOwner no longer owns the rollback, because another process has reopened it.
func (s *Store) ReopenRollback(ctx context.Context, r Rollout, previousOwner string) (owned bool, err error) {
	defer s.markRollout(ctx)
	return s.updateRollout(ctx, reopenRollbackStmt.text, r.Owner, r.Owner,
		truncate.Text(r.Bridge, 190), truncate.Text(r.User, 255), TruncateExecutionHeader(r.ExecutionHeader), r.Plan,
		r.EncryptedDetail, r.ID, previousOwner)
}

// UnresolvedRollbacks returns the incomplete rollbacks that are neither obsolete nor aborted, including those that have
// resumed, newest first. The query uses the index state_seen_idx.
func (s *Store) UnresolvedRollbacks(ctx context.Context) ([]Rollout, error) {
	return s.queryRollouts(ctx, selectNoBlobs, unresolvedRollbacksStmt.text, RollbackVerb, maxStatementRows)
}

// ReviseRollback stores the owner and the plan of an incomplete rollback, and keeps the time at which it ended. It
// reports false if previousOwner no longer owns the rollback.
func (s *Store) ReviseRollback(ctx context.Context, r Rollout, previousOwner string) (owned bool, err error) {
	n, err := s.execDecision(ctx, reviseRollbackStmt.text, r.Owner, r.Owner, r.Plan, r.ID, previousOwner)
	if err != nil {
		return false, fmt.Errorf("cannot update a rollback of group %s: %w", r.Group, err)
	}
	return n > 0, nil
}
