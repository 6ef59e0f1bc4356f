package store

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file has the queries that find overlapping rollouts and track Orca's polls.

// targetHash returns a short hash of an object's key, because the key itself can be too long for an index.
func targetHash(object string) string {
	sum := sha256.Sum256([]byte(object))
	return hex.EncodeToString(sum[:16])
}

func putRolloutTargets(ctx context.Context, tx *sql.Tx, id string, objects []string) error {
	insert := statement{text: `INSERT INTO {table} (object, id, began) VALUES {list} ON DUPLICATE KEY UPDATE id = id`}
	for batch := range slices.Chunk(objects, maxStatementRows) {
		var args []any
		for _, object := range batch {
			args = append(args, targetHash(object), id)
		}
		if _, err := tx.ExecContext(ctx, insert.render("fairlead_group_target", "(?,?,"+nowExpression+")", len(batch)),
			args...); err != nil {
			return err
		}
	}
	return nil
}

// ConcurrentRollouts returns the rollouts of any group that change one of the objects. It considers unfinished rollouts
// and rollouts that ended within window. The result includes EncryptedDetail. The query uses the index state_seen_idx
// and the primary key of fairlead_group_target.
func (s *Store) ConcurrentRollouts(ctx context.Context, objects []string,
	window time.Duration) ([]Rollout, error) {
	return s.queryConcurrentRollouts(ctx, objects, window, "")
}

// ConcurrentRolloutsPage is like ConcurrentRollouts, but omits rollbacks. It returns at most limit rollouts whose ID is
// greater than afterID, ordered by ID.
func (s *Store) ConcurrentRolloutsPage(ctx context.Context, objects []string, window time.Duration, afterID string,
	limit int) ([]Rollout, error) {
	return s.queryConcurrentRollouts(ctx, objects, window, ` AND verb <> ? AND id > ? ORDER BY id LIMIT ?`,
		RollbackVerb, afterID, limit)
}

func (s *Store) queryConcurrentRollouts(ctx context.Context, objects []string, window time.Duration, suffix string,
	suffixArgs ...any) ([]Rollout, error) {
	if len(objects) == 0 {
		return nil, nil
	}
	args := []any{window.Milliseconds()}
	for _, object := range objects {
		args = append(args, targetHash(object))
	}
	return s.queryRollouts(ctx, selectDetailBlob, statement{text: `WHERE (state = 'running'
 OR state = 'interrupted' AND stop_reason = ''
 OR state IN ('complete', 'partial', 'stopped') AND seen >= ` + nowExpression + ` - ?)
 AND id IN (SELECT id FROM {table} WHERE object IN ({list}))`}.render("fairlead_group_target", "?",
		len(objects))+suffix, append(args, suffixArgs...)...)
}

// RolloutsOfObject returns up to limit rollouts that changed one object, newest first. If group is "", it searches all
// groups. The result includes EncryptedDetail.
func (s *Store) RolloutsOfObject(ctx context.Context, group, object string, limit int) ([]Rollout, error) {
	return s.queryRollouts(ctx, selectDetailBlob, `WHERE ? IN ('', grp) AND id IN
 (SELECT id FROM fairlead_group_target WHERE object = ?) ORDER BY began DESC, id LIMIT ?`,
		group, targetHash(object), limit)
}

// RolloutsOfObjects is like RolloutsOfObject for any of several objects, but omits rollbacks. If after has an ID, the
// list starts after that rollout.
func (s *Store) RolloutsOfObjects(ctx context.Context, group string, objects []string, after Rollout,
	limit int) ([]Rollout, error) {
	if after.ID == "" {
		after.StartedAt = math.MaxInt64
	}
	args := []any{group, RollbackVerb, after.StartedAt, after.StartedAt, after.ID}
	for _, object := range objects {
		args = append(args, targetHash(object))
	}
	return s.queryRollouts(ctx, selectDetailBlob, statement{text: `WHERE ? IN ('', grp) AND verb <> ?
 AND (began < ? OR began = ? AND id > ?) AND id IN (SELECT id FROM {table} WHERE object IN ({list}))
 ORDER BY began DESC, id LIMIT ?`}.render("fairlead_group_target", "?", len(objects)), append(args, limit)...)
}

// RolloutSignals holds what other bridges have recorded about a running rollout: whether a stop was requested, and when
// Orca last polled its task.
type RolloutSignals struct {
	StopReason string
	StopCode   reasoncode.Code
	// TaskWasPolled is true if Orca has polled the rollout's task, and TimeSinceLastPoll is the time since the last
	// poll.
	TaskWasPolled     bool
	TimeSinceLastPoll time.Duration
	// PipelineIsPaused is true if Orca has reported the pipeline as paused since the last poll, and
	// TimeSincePauseReport is the time since the last such report.
	PipelineIsPaused     bool
	TimeSincePauseReport time.Duration
}

// RolloutSignals returns a rollout's stop request and the time since Orca last polled it. It uses only primary keys.
func (s *Store) RolloutSignals(ctx context.Context, id string) (signals RolloutSignals, err error) {
	var age, pauseAge sql.NullInt64
	err = s.db.QueryRowContext(ctx, `SELECT c.stop_reason, COALESCE(c.stop_code, ''),
 CAST(`+nowExpression+` AS SIGNED) - p.polled, CAST(`+nowExpression+` AS SIGNED) - q.polled
 FROM fairlead_group_change c LEFT JOIN fairlead_task_poll p ON p.task = c.task
 LEFT JOIN fairlead_task_poll q ON q.task = ? AND q.polled > COALESCE(p.polled, 0)
 WHERE c.id = ?`, pauseKeyPrefix+id, id).
		Scan(&signals.StopReason, &signals.StopCode, &age, &pauseAge)
	if err != nil {
		return signals, fmt.Errorf("cannot read the signals of rollout %s: %w", id, err)
	}
	signals.TaskWasPolled, signals.TimeSinceLastPoll = age.Valid, time.Duration(age.Int64)*time.Millisecond
	signals.PipelineIsPaused = pauseAge.Valid
	signals.TimeSincePauseReport = time.Duration(pauseAge.Int64) * time.Millisecond
	return signals, nil
}

// pauseKeyPrefix and a rollout's ID form the key of the row in fairlead_task_poll that has the last report of a pause.
const pauseKeyPrefix = "paused:"

// RecordPipelinePause records that Orca has just reported the pipeline of a rollout as paused.
func (s *Store) RecordPipelinePause(ctx context.Context, id string) error {
	return s.RecordTaskPolls(ctx, []string{pauseKeyPrefix + id})
}

// UnpolledRollouts returns the running rollouts of Orca's tasks that have had neither a poll nor a report of a pause
// for longer than silence, newest first. It sets only ID, User and ExecutionHeader. The query uses the index
// state_seen_idx.
func (s *Store) UnpolledRollouts(ctx context.Context, silence time.Duration, limit int) ([]Rollout, error) {
	list, err := queryList(ctx, s, `SELECT id, user, execution FROM fairlead_group_change c
 LEFT JOIN fairlead_task_poll p ON p.task = c.task
 LEFT JOIN fairlead_task_poll q ON q.task = CONCAT('`+pauseKeyPrefix+`', c.id)
 WHERE state = 'running' AND verb <> ? AND c.task <> '' AND execution <> ''
 AND GREATEST(began, COALESCE(p.polled, 0), COALESCE(q.polled, 0)) < `+nowExpression+` - ?
 ORDER BY began DESC, id LIMIT ?`, []any{RollbackVerb, silence.Milliseconds(), limit},
		func(r *Rollout) []any { return []any{&r.ID, &r.User, &r.ExecutionHeader} })
	if err != nil {
		return nil, fmt.Errorf("cannot list the rollouts that Orca has not polled: %w", err)
	}
	return list, nil
}

// RecordTaskPolls records that Orca has just polled Clouddriver tasks.
func (s *Store) RecordTaskPolls(ctx context.Context, tasks []string) error {
	insert := statement{
		text: `INSERT INTO {table} (task, polled) VALUES {list} ON DUPLICATE KEY UPDATE polled = VALUES(polled)`,
	}
	tasks = upsertable(s, tasks, func(task string) []string { return []string{task} })
	// Sort the tasks, so that two bridges lock the rows in the same order.
	for batch := range slices.Chunk(slices.Sorted(slices.Values(tasks)), maxStatementRows) {
		args := toArgs(batch)
		if _, err := s.db.ExecContext(ctx, insert.render("fairlead_task_poll", "(?,"+nowExpression+")", len(batch)),
			args...); err != nil {
			return fmt.Errorf("cannot store task polls: %w", err)
		}
	}
	return nil
}

// pruneGroupTargetsAndTaskPolls deletes old rows of fairlead_group_target and fairlead_task_poll.
func (s *Store) pruneGroupTargetsAndTaskPolls(ctx context.Context, age time.Duration) error {
	const maxRows = 10_000
	for _, rows := range []string{"fairlead_group_target WHERE began", "fairlead_task_poll WHERE polled"} {
		_, err := s.db.ExecContext(ctx, `DELETE FROM `+rows+` < `+nowExpression+` - ? LIMIT ?`, age.Milliseconds(), maxRows)
		if err != nil {
			return err
		}
	}
	return nil
}
