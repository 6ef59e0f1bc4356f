package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/truncate"
)

// This file has the queries of rollbacks. A rollback is a row of fairlead_group_change whose verb is RollbackVerb.

// RollbackVerb is the verb of a rollback in the journal.
const RollbackVerb = "rollback"

// PendingRollbacks returns the rollouts that have ended or were interrupted, and whose PreviousState still has
// RollbackPending. It returns no plans. The query uses the index pending_grp_idx.
func (s *Store) PendingRollbacks(ctx context.Context) (list []Rollout, err error) {
	err = s.eachRow(ctx, `SELECT c.id, c.grp, c.state FROM fairlead_group_previous p
 JOIN fairlead_group_change c ON c.id = p.id WHERE p.pending = 1 AND c.state <> 'running'
 ORDER BY c.began DESC LIMIT ?`, []any{maxStatementRows}, func(rows *sql.Rows) error {
		var r Rollout
		err := rows.Scan(&r.ID, &r.Group, &r.State)
		list = append(list, r)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list pending rollbacks: %w", err)
	}
	return list, nil
}

// ClearPendingRollback records that a rollout needs no automatic rollback, or that its rollback is in the journal.
func (s *Store) ClearPendingRollback(ctx context.Context, id string) error {
	_, err := s.db.ExecContext(ctx, `UPDATE fairlead_group_previous SET pending = 0 WHERE id = ? AND account = ''`, id)
	if err != nil {
		return fmt.Errorf("cannot update the rollback of rollout %s: %w", id, err)
	}
	return nil
}

// OrphanedRollbacks returns the unfinished rollbacks whose owner has written nothing for longer than timeout. The query
// uses the index state_seen_idx.
func (s *Store) OrphanedRollbacks(ctx context.Context, timeout time.Duration) ([]Rollout, error) {
	return s.queryRollouts(ctx, selectNoBlobs, `WHERE state IN ('running', 'interrupted') AND seen < `+nowExpression+
		` - ? AND verb = ?`, timeout.Milliseconds(), RollbackVerb)
}

// RolloutsByID returns the rollouts with the given IDs, in no particular order. The query uses the primary key.
func (s *Store) RolloutsByID(ctx context.Context, ids []string) (list []Rollout, err error) {
	for batch := range slices.Chunk(ids, maxStatementRows) {
		var args []any
		for _, id := range batch {
			args = append(args, id)
		}
		rows, err := s.queryRollouts(ctx, selectNoBlobs, statement{text: `WHERE id IN ({list})`}.render("", "?",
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
	return s.updateRollout(ctx, `state = 'running', stop_reason = '', seq = 0, owner = ?, redacted_by = ?, bridge = ?,
 user = ?, execution = ?, plan = ?, detail = ? WHERE id = ? AND owner = ?`, r.Owner, r.Owner,
		truncate.Text(r.Bridge, 190), truncate.Text(r.User, 255), TruncateExecutionHeader(r.ExecutionHeader), r.Plan,
		r.EncryptedDetail, r.ID, previousOwner)
}

// FindGroupObjects returns the objects of a group's desired state that have the given keys. The query uses the primary
// key.
func (s *Store) FindGroupObjects(ctx context.Context, group string, keys []string) (list []GroupObject, err error) {
	query := statement{text: `SELECT object, sealed, scaled, stale, user, told FROM {table}
 WHERE grp = ? AND object IN ({list})`}
	for batch := range slices.Chunk(keys, maxStatementRows) {
		args := []any{group}
		for _, key := range batch {
			args = append(args, key)
		}
		err := s.eachRow(ctx, query.render("fairlead_group_object", "?", len(batch)), args, func(rows *sql.Rows) error {
			o := GroupObject{Group: group}
			err := rows.Scan(&o.Object, &o.EncryptedManifest, &o.Replicas, &o.UntrackedChangeCount, &o.User,
				&o.AppliedAt)
			list = append(list, o)
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("cannot read the resources of group %s: %w", group, err)
		}
	}
	return list, nil
}

// RestoreGroupObject stores every field of an object that FindGroupObjects returned earlier.
func (s *Store) RestoreGroupObject(ctx context.Context, o GroupObject) error {
	_, err := s.db.ExecContext(ctx, `INSERT INTO fairlead_group_object (grp, object, sealed, scaled, stale, user, told)
 VALUES (?, ?, ?, ?, ?, ?, ?) ON DUPLICATE KEY UPDATE sealed = VALUES(sealed), scaled = VALUES(scaled),
 stale = VALUES(stale), user = VALUES(user), told = VALUES(told)`,
		o.Group, o.Object, o.EncryptedManifest, o.Replicas, o.UntrackedChangeCount, o.User, o.AppliedAt)
	return wrapGroupObjectError(o, err)
}
