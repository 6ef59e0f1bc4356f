package store

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/internal/truncate"
)

// RoleSyncState is the progress of a RoleSync.
type RoleSyncState string

// The states of a RoleSync, in order.
const (
	RoleSyncPending  RoleSyncState = "pending"
	RoleSyncRunning  RoleSyncState = "running"
	RoleSyncFinished RoleSyncState = "finished"
)

const (
	// roleSyncTTL is how long the row of a bridge that has stopped stays valid.
	roleSyncTTL             = time.Minute
	maxRoleSyncProblemBytes = 1000
)

// RoleSync is a Fiat role sync that a bridge has delegated to a plugin. The table has about one row for each waiting
// bridge, so a scan of its primary key is short.
type RoleSync struct {
	State RoleSyncState
	// Problem is why a finished sync has failed.
	Problem string
	// Age is the time since the last update.
	Age time.Duration
}

var (
	createRoleSyncStmt = statement{
		name: "create role sync", indexName: "PRIMARY",
		text: `INSERT INTO fairlead_role_sync (id, state, problem, updated) VALUES (?, ?, '', ` + nowExpression + `)
 ON DUPLICATE KEY UPDATE id = id`,
	}
	pendingRoleSyncStmt = statement{
		name: "pending role sync", indexName: "PRIMARY",
		text: `SELECT id FROM fairlead_role_sync WHERE state = ? AND updated >= ` + nowExpression + ` - ? LIMIT 1`,
	}
	updateRoleSyncStmt = statement{
		name: "update role sync", indexName: "PRIMARY",
		text: `UPDATE fairlead_role_sync SET state = ?, problem = ?, updated = ` + nowExpression + `
 WHERE id = ? AND state = ?`,
	}
	findRoleSyncStmt = statement{
		name: "find role sync", indexName: "PRIMARY",
		text: `SELECT state, problem, (CAST(` + nowExpression + ` AS SIGNED) - updated) * 1000000
 FROM fairlead_role_sync WHERE id = ?`,
	}
	deleteRoleSyncStmt = statement{
		name: "delete role sync", indexName: "PRIMARY",
		text: `DELETE FROM fairlead_role_sync WHERE id = ? OR updated < ` + nowExpression + ` - ?`,
	}
)

// CreateRoleSync inserts a pending sync.
func (s *Store) CreateRoleSync(ctx context.Context, id string) error {
	_, err := s.db.ExecContext(ctx, createRoleSyncStmt.text, id, string(RoleSyncPending))
	return err
}

// AcquireRoleSync marks a pending sync as running, and returns its ID. It returns "" if there is none.
func (s *Store) AcquireRoleSync(ctx context.Context) (string, error) {
	ids, err := collectStrings(s.db.QueryContext(ctx, pendingRoleSyncStmt.text, string(RoleSyncPending),
		roleSyncTTL.Milliseconds()))
	if err != nil || len(ids) == 0 {
		return "", err
	}
	n, err := execRowsAffected(ctx, s.db, updateRoleSyncStmt.text, string(RoleSyncRunning), "", ids[0],
		string(RoleSyncPending))
	if err != nil || n == 0 {
		return "", err
	}
	return ids[0], nil
}

// UpdateRoleSync renews or finishes a running sync. It ignores any other sync.
func (s *Store) UpdateRoleSync(ctx context.Context, id string, isFinished bool, problem string) error {
	state := RoleSyncRunning
	if isFinished {
		state = RoleSyncFinished
	}
	_, err := s.db.ExecContext(ctx, updateRoleSyncStmt.text, string(state),
		truncate.Bytes(problem, maxRoleSyncProblemBytes), id, string(RoleSyncRunning))
	return err
}

// FindRoleSync returns a sync, or an error if it does not exist.
func (s *Store) FindRoleSync(ctx context.Context, id string) (r RoleSync, err error) {
	err = s.db.QueryRowContext(ctx, findRoleSyncStmt.text, id).Scan(&r.State, &r.Problem, &r.Age)
	return r, err
}

// DeleteRoleSync deletes a sync, and all expired ones.
func (s *Store) DeleteRoleSync(ctx context.Context, id string) error {
	_, err := s.db.ExecContext(ctx, deleteRoleSyncStmt.text, id, roleSyncTTL.Milliseconds())
	return err
}
