package store

import (
	"context"
	"database/sql"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
)

// Rollout is a row of fairlead_group_change: one change that is applied to the members of a group in waves.
type Rollout struct {
	ID, Group, Verb, Target, User string
	// TargetKey is the key of the object that Target names.
	TargetKey string
	// ExecutionHeader is the value of Orca's execution header. PipelineExecutionID is the first part of that value,
	// which identifies the
	// pipeline execution. TaskID is the ID of Clouddriver's task.
	ExecutionHeader, PipelineExecutionID, TaskID string
	// Bridge is the name of the bridge that runs the rollout. Owner identifies the run, and changes whenever a bridge
	// process takes the rollout over. Only the current owner can save progress.
	Bridge, Owner string
	State         string
	// StartedWaveCount is the number of waves that have started.
	StartedWaveCount int
	Plan             string
	// SaveSequence increases with each call of SaveRollout, so that a save that timed out cannot overwrite a later
	// save.
	SaveSequence int64
	// IsProgressOnly is true if no action depends on this save, so that a failover may lose it. It is not stored.
	IsProgressOnly bool
	// StopReason is set when a stop has been requested. The owner must then stop the rollout.
	StopReason string
	// StopCode is the code of StopReason.
	StopCode reasoncode.Code
	// SupersededBy is the ID of the newer rollout that has requested the stop, if any. Release 0.6.0 did not store it.
	SupersededBy string
	// Queries that list rollouts leave EncryptedCommand, EncryptedOutput and EncryptedDetail nil, unless their
	// documentation states otherwise.
	EncryptedCommand, EncryptedOutput, EncryptedDetail []byte
	// StartedAt is when the rollout started, in Unix milliseconds.
	StartedAt int64
	// Age is the time since the rollout started, and HeartbeatAge is the time since its last write, by the database's
	// clock.
	Age, HeartbeatAge time.Duration
}

// CreateRollout stores a rollout that started r.Age ago, and the keys of the objects that it changes. It is idempotent.
// The caller must redact any text about Secrets before it is stored.
func (s *Store) CreateRollout(ctx context.Context, r Rollout, objects ...string) error {
	err := s.runDecision(ctx, func(tx *sql.Tx, _ changeEntry) error {
		_, err := tx.ExecContext(ctx, `INSERT INTO fairlead_group_change
 (id, grp, verb, target, user, execution, pipeline, task, bridge, owner, state, waves, plan, command, detail, version,
 began, seen, redacted_by, target_key)
 VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, 1, `+nowExpression+` - ?, `+nowExpression+`, ?, ?)
 ON DUPLICATE KEY UPDATE id = id`,
			r.ID, r.Group, truncate.Text(r.Verb, 32), truncate.Text(r.Target, 512), truncate.Text(r.User, 255),
			TruncateExecutionHeader(r.ExecutionHeader), truncate.Text(r.PipelineExecutionID, 64),
			truncate.Text(r.TaskID, 64), truncate.Text(r.Bridge, 190),
			r.Owner, r.State, r.StartedWaveCount, r.Plan, r.EncryptedCommand, r.EncryptedDetail, r.Age.Milliseconds(),
			r.Owner, truncate.Text(r.TargetKey, 600))
		if err != nil {
			return err
		}
		return putRolloutTargets(ctx, tx, r.ID, objects)
	})
	if err != nil {
		return fmt.Errorf("cannot store a rollout of group %s: %w", r.Group, err)
	}
	s.markRollout(ctx)
	return nil
}

// SaveRollout stores the progress of a rollout. If r.EncryptedOutput is nil, the stored output is kept. If another
// process has taken over the rollout, SaveRollout stores nothing and reports false.
func (s *Store) SaveRollout(ctx context.Context, r Rollout) (owned bool, err error) {
	update := s.updateRollout
	if r.IsProgressOnly {
		update = s.updateRolloutProgress
	}
	return update(ctx,
		`state = ?, waves = ?, plan = ?, detail = ?, printed = COALESCE(?, printed), seq = ?
 WHERE id = ? AND owner = ? AND seq <= ?`,
		r.State, r.StartedWaveCount, r.Plan, r.EncryptedDetail, r.EncryptedOutput, r.SaveSequence, r.ID, r.Owner,
		r.SaveSequence)
}

// StopRollout asks the process that runs an unfinished rollout to stop it. If a stop was already requested, the earlier
// reason is kept.
func (s *Store) StopRollout(ctx context.Context, id string, code reasoncode.Code, reason string) error {
	return s.requestStop(ctx, id, code, reason, "")
}

// SupersedeRollout is like StopRollout, and also records the newer rollout that has requested the stop.
func (s *Store) SupersedeRollout(ctx context.Context, id, newerID, reason string) error {
	return s.requestStop(ctx, id, reasoncode.Superseded, reason, newerID)
}

func (s *Store) requestStop(ctx context.Context, id string, code reasoncode.Code, reason, newerID string) error {
	_, err := s.execDecision(ctx, `UPDATE fairlead_group_change SET stop_code = ?, stop_reason = ?, superseded_by = ?
 WHERE id = ? AND stop_reason = '' AND state IN ('running', 'interrupted')`,
		string(code), truncate.Text(reason, 512), newerID, id)
	if err != nil {
		return fmt.Errorf("cannot stop rollout %s: %w", id, err)
	}
	return nil
}

// HeartbeatRollout records that owner is alive, and reports whether it still owns the rollout.
func (s *Store) HeartbeatRollout(ctx context.Context, id, owner string) (owned bool, err error) {
	return s.updateRolloutProgress(ctx, `state = state WHERE id = ? AND owner = ?`, id, owner)
}

// TakeOverRollout transfers an unfinished rollout from previousOwner to owner. It reports false if another process took
// over first.
//
// Bridges of 0.7.0 redact a rollout again unless redacted_by equals owner.
func (s *Store) TakeOverRollout(ctx context.Context, id, previousOwner, owner, bridge, state string) (owned bool,
	err error) {
	return s.updateRollout(ctx,
		`redacted_by = ?, owner = ?, bridge = ?, state = ?
 WHERE id = ? AND owner = ? AND state IN ('running', 'interrupted')`,
		owner, owner, bridge, state, id, previousOwner)
}

const updateRolloutSQL = `UPDATE fairlead_group_change SET version = version + 1, seen = ` + nowExpression + `, `

func (s *Store) updateRollout(ctx context.Context, clauses string, args ...any) (owned bool, err error) {
	n, err := s.execDecision(ctx, updateRolloutSQL+clauses, args...)
	if err != nil {
		return false, fmt.Errorf("cannot store rollout progress: %w", err)
	}
	return n > 0, nil
}

// updateRolloutProgress is like updateRollout, for a write that is no decision.
func (s *Store) updateRolloutProgress(ctx context.Context, clauses string, args ...any) (owned bool, err error) {
	n, err := execRowsAffected(ctx, s.db, updateRolloutSQL+clauses, args...)
	if err != nil {
		return false, fmt.Errorf("cannot store rollout progress: %w", err)
	}
	return n > 0, nil
}

// These SQL fragments select a rollout's encrypted command, output and detail, with NULL for each omitted column.
const (
	selectNoBlobs    = `NULL, NULL, NULL`
	selectDetailBlob = `NULL, NULL, detail`
	selectAllBlobs   = `command, printed, detail`
)

// FindRollout returns the rollout with the given ID, or an empty slice if there is none.
func (s *Store) FindRollout(ctx context.Context, id string) ([]Rollout, error) {
	return s.queryRollouts(ctx, selectAllBlobs, `WHERE id = ?`, id)
}

// RecentRollouts returns the newest rollouts of a group, newest first, without rollbacks. The query uses the index
// grp_began_idx.
func (s *Store) RecentRollouts(ctx context.Context, group string, limit int) ([]Rollout, error) {
	return s.queryRollouts(ctx, selectNoBlobs, `WHERE grp = ? AND verb <> ? ORDER BY began DESC, id LIMIT ?`, group,
		RollbackVerb, limit)
}

// PipelineRollouts returns the rollouts of one pipeline execution in a group, newest first. The query uses the index
// pipeline_grp_idx.
func (s *Store) PipelineRollouts(ctx context.Context, group, pipeline string) ([]Rollout, error) {
	return s.queryRollouts(ctx, selectNoBlobs, `WHERE pipeline = ? AND grp = ? ORDER BY began DESC, id`,
		truncate.Text(pipeline, 64), group)
}

// RunningRollouts returns the running rollouts of a group. The query uses the index state_seen_idx.
func (s *Store) RunningRollouts(ctx context.Context, group string) ([]Rollout, error) {
	return s.queryRollouts(ctx, selectNoBlobs, `WHERE state = 'running' AND grp = ? ORDER BY began DESC, id`, group)
}

// AbandonedRollouts returns the running rollouts whose owner has written nothing for longer than timeout.
func (s *Store) AbandonedRollouts(ctx context.Context, timeout time.Duration) ([]Rollout, error) {
	return s.queryRollouts(ctx, selectNoBlobs, `WHERE state = 'running' AND seen < `+nowExpression+` - ?`, timeout.Milliseconds())
}

func (s *Store) queryRollouts(ctx context.Context, blobs, condition string,
	args ...any) (list []Rollout, err error) {
	err = s.eachRow(ctx, `SELECT id, grp, verb, target, user, execution, pipeline, task, bridge, owner, state, waves,
 plan, seq, stop_reason, COALESCE(stop_code, ''), COALESCE(superseded_by, ''),
 `+blobs+`, began, COALESCE(target_key, ''),
 CAST(`+nowExpression+` AS SIGNED) - began, CAST(`+nowExpression+` AS SIGNED) - seen FROM fairlead_group_change `+condition, args,
		func(rows *sql.Rows) error {
			var r Rollout
			var age, heartbeatAge int64
			err := rows.Scan(&r.ID, &r.Group, &r.Verb, &r.Target, &r.User, &r.ExecutionHeader, &r.PipelineExecutionID,
				&r.TaskID, &r.Bridge, &r.Owner, &r.State, &r.StartedWaveCount, &r.Plan, &r.SaveSequence, &r.StopReason,
				&r.StopCode, &r.SupersededBy, &r.EncryptedCommand, &r.EncryptedOutput,
				&r.EncryptedDetail, &r.StartedAt, &r.TargetKey, &age, &heartbeatAge)
			r.Age, r.HeartbeatAge = time.Duration(age)*time.Millisecond, time.Duration(heartbeatAge)*time.Millisecond
			list = append(list, r)
			return err
		})
	if err != nil {
		return nil, fmt.Errorf("cannot read rollouts: %w", err)
	}
	return list, nil
}

// PruneRollouts deletes at most limit rollouts that are older than age.
func (s *Store) PruneRollouts(ctx context.Context, age time.Duration, limit int) error {
	old, err := collectStrings(s.db.QueryContext(ctx, `SELECT id FROM fairlead_group_change WHERE began < `+nowExpression+` - ? LIMIT ?`,
		age.Milliseconds(), limit))
	for _, id := range old {
		if err == nil {
			_, err = s.db.ExecContext(ctx, `DELETE FROM fairlead_group_change WHERE id = ?`, id)
		}
	}
	if err == nil {
		err = s.pruneGroupTargetsAndTaskPolls(ctx, age)
	}
	if err != nil {
		return fmt.Errorf("cannot delete old rollouts: %w", err)
	}
	return nil
}
