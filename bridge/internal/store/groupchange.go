package store

import (
	"context"
	"database/sql"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/internal/redact"
	"github.com/fairlead/fairlead/internal/truncate"
)

// GroupChange is a row of fairlead_group_change: one rollout.
type GroupChange struct {
	ID, Group, Verb, Target, User string
	// Execution is Orca's header, Pipeline its first part, and Task the ID of Clouddriver's task.
	Execution, Pipeline, Task string
	// Bridge runs the rollout. Owner is different for each process and each takeover.
	Bridge, Owner string
	State         string
	// Waves is the number of started waves.
	Waves int
	Plan  string
	// Sequence increases with each save, so that a save that timed out cannot commit after a later one.
	Sequence int64
	// StopReason asks the owner to stop.
	StopReason string
	// Command, Printed and Detail are sealed. Lists of rollouts leave them out.
	Command, Printed, Detail []byte
	// Began is in milliseconds since 1970.
	Began int64
	// Age is the time since the rollout began, and Silent the time since its last write, by the database's clock.
	Age, Silent time.Duration
}

// GroupPart is the result of one member, as release 0.2.0 stored it.
type GroupPart struct {
	Account string
	// Problem is empty for an account that has the change.
	Problem string
}

// BeginGroupChange stores a rollout that began c.Age ago, and the keys of the objects that it changes. It can be
// repeated. The owner must redact what it stores about Secrets.
func (s *Store) BeginGroupChange(ctx context.Context, c GroupChange, objects ...string) error {
	err := s.inTransaction(ctx, func(tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, `INSERT INTO fairlead_group_change
 (id, grp, verb, target, user, execution, pipeline, task, bridge, owner, state, waves, plan, command, detail, version,
 began, seen, redacted_by)
 VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, 1, `+now+` - ?, `+now+`, ?) ON DUPLICATE KEY UPDATE id = id`,
			c.ID, c.Group, truncate.Text(c.Verb, 32), truncate.Text(c.Target, 512), truncate.Text(c.User, 255),
			truncate.Text(c.Execution, 64), truncate.Text(c.Pipeline, 64), truncate.Text(c.Task, 64),
			truncate.Text(c.Bridge, 190),
			c.Owner, c.State, c.Waves, c.Plan, c.Command, c.Detail, c.Age.Milliseconds(), c.Owner)
		if err != nil {
			return err
		}
		return putGroupTargets(ctx, tx, c.ID, objects)
	})
	if err != nil {
		return fmt.Errorf("cannot store a rollout of group %s: %w", c.Group, err)
	}
	return nil
}

// SaveGroupChange stores the progress of a rollout. A nil Printed keeps the stored one. It reports false, and stores
// nothing, once another process has taken the rollout over.
func (s *Store) SaveGroupChange(ctx context.Context, c GroupChange) (mine bool, err error) {
	return s.updateGroupChange(ctx,
		`state = ?, waves = ?, plan = ?, detail = ?, printed = COALESCE(?, printed), seq = ?
 WHERE id = ? AND owner = ? AND seq <= ?`,
		c.State, c.Waves, c.Plan, c.Detail, c.Printed, c.Sequence, c.ID, c.Owner, c.Sequence)
}

// StopGroupChange asks the owner of an unfinished rollout to stop. The first reason is kept.
func (s *Store) StopGroupChange(ctx context.Context, id, reason string) error {
	_, err := s.db.ExecContext(ctx, `UPDATE fairlead_group_change SET stop_reason = ?
 WHERE id = ? AND stop_reason = '' AND state IN ('running', 'interrupted')`, truncate.Text(reason, 512), id)
	if err != nil {
		return fmt.Errorf("cannot stop rollout %s: %w", id, err)
	}
	return nil
}

// KeepGroupChange says that the owner of a change lives.
func (s *Store) KeepGroupChange(ctx context.Context, id, owner string) (mine bool, err error) {
	return s.updateGroupChange(ctx, `state = state WHERE id = ? AND owner = ?`, id, owner)
}

// TakeGroupChange gives an unfinished change to another owner, unless somebody else was faster. Older bridges change
// the owner without redacted_by, so the two columns differ forever once such a bridge has owned the change.
func (s *Store) TakeGroupChange(ctx context.Context, id, before, owner, bridge, state string) (mine bool, err error) {
	return s.updateGroupChange(ctx,
		`redacted_by = IF(redacted_by = ?, ?, ''), owner = ?, bridge = ?, state = ?
 WHERE id = ? AND owner = ? AND state IN ('running', 'interrupted')`,
		before, owner, owner, bridge, state, id, before)
}

func (s *Store) updateGroupChange(ctx context.Context, rest string, args ...any) (mine bool, err error) {
	result, err := s.db.ExecContext(ctx,
		`UPDATE fairlead_group_change SET version = version + 1, seen = `+now+`, `+rest, args...)
	if err != nil {
		return false, fmt.Errorf("cannot store rollout progress: %w", err)
	}
	n, err := result.RowsAffected()
	return n > 0, err
}

// GroupParts are how the parts of a change ended, as far as they have. Problems that an older bridge may have written
// about a Secret are redacted.
func (s *Store) GroupParts(ctx context.Context, id string) (parts []GroupPart, err error) {
	err = s.eachRow(ctx, `SELECT p.account, p.problem, c.verb, c.target, c.redacted_by = c.owner
 FROM fairlead_group_part p JOIN fairlead_group_change c ON c.id = p.id WHERE p.id = ?`, []any{id},
		func(rows *sql.Rows) error {
			var p GroupPart
			var verb, target string
			var redacted bool
			err := rows.Scan(&p.Account, &p.Problem, &verb, &target, &redacted)
			if !redacted && redact.MayHaveTouchedSecret(verb, target) {
				p.Problem = redact.StoredProblem(p.Problem)
			}
			parts = append(parts, p)
			return err
		})
	if err != nil {
		return nil, fmt.Errorf("cannot read rollout data: %w", err)
	}
	return parts, nil
}

// The sealed columns of a query for rollouts.
const (
	withoutBlobs = `NULL, NULL, NULL`
	withDetail   = `NULL, NULL, detail`
	withAllBlobs = `command, printed, detail`
)

// FindGroupChange returns the rollout with an ID, if there is one.
func (s *Store) FindGroupChange(ctx context.Context, id string) ([]GroupChange, error) {
	return s.groupChanges(ctx, withAllBlobs, `WHERE id = ?`, id)
}

// RecentGroupChanges returns the newest rollouts of a group, newest first. It reads along grp_began_idx.
func (s *Store) RecentGroupChanges(ctx context.Context, group string, limit int) ([]GroupChange, error) {
	return s.groupChanges(ctx, withoutBlobs, `WHERE grp = ? ORDER BY began DESC, id LIMIT ?`, group, limit)
}

// PipelineGroupChanges returns the rollouts of one pipeline execution in a group, newest first. It uses
// pipeline_grp_idx.
func (s *Store) PipelineGroupChanges(ctx context.Context, group, pipeline string) ([]GroupChange, error) {
	return s.groupChanges(ctx, withoutBlobs, `WHERE pipeline = ? AND grp = ? ORDER BY began DESC, id`,
		truncate.Text(pipeline, 64), group)
}

// RunningGroupChanges returns the running rollouts of a group. It uses state_seen_idx.
func (s *Store) RunningGroupChanges(ctx context.Context, group string) ([]GroupChange, error) {
	return s.groupChanges(ctx, withoutBlobs, `WHERE state = 'running' AND grp = ? ORDER BY began DESC, id`, group)
}

// SilentGroupChanges returns the running rollouts whose owner has written nothing for a time.
func (s *Store) SilentGroupChanges(ctx context.Context, silence time.Duration) ([]GroupChange, error) {
	return s.groupChanges(ctx, withoutBlobs, `WHERE state = 'running' AND seen < `+now+` - ?`, silence.Milliseconds())
}

func (s *Store) groupChanges(ctx context.Context, blobs, condition string,
	args ...any) (list []GroupChange, err error) {
	err = s.eachRow(ctx, `SELECT id, grp, verb, target, user, execution, pipeline, task, bridge, owner, state, waves,
 plan, seq, stop_reason, `+blobs+`, redacted_by = owner, began,
 CAST(`+now+` AS SIGNED) - began, CAST(`+now+` AS SIGNED) - seen FROM fairlead_group_change `+condition, args,
		func(rows *sql.Rows) error {
			var c GroupChange
			var age, silent int64
			var redacted bool
			err := rows.Scan(&c.ID, &c.Group, &c.Verb, &c.Target, &c.User, &c.Execution, &c.Pipeline, &c.Task,
				&c.Bridge, &c.Owner, &c.State, &c.Waves, &c.Plan, &c.Sequence, &c.StopReason, &c.Command, &c.Printed,
				&c.Detail, &redacted, &c.Began, &age, &silent)
			if !redacted && redact.MayHaveTouchedSecret(c.Verb, c.Target) {
				c.Plan = redactPlan(c.Plan)
			}
			c.Age, c.Silent = time.Duration(age)*time.Millisecond, time.Duration(silent)*time.Millisecond
			list = append(list, c)
			return err
		})
	if err != nil {
		return nil, fmt.Errorf("cannot read rollouts: %w", err)
	}
	return list, nil
}

// ForgetGroupChanges deletes changes that began longer ago, at most limit. Their parts go first.
func (s *Store) ForgetGroupChanges(ctx context.Context, age time.Duration, limit int) error {
	old := []string{}
	err := s.eachRow(ctx, `SELECT id FROM fairlead_group_change WHERE began < `+now+` - ? LIMIT ?`,
		[]any{age.Milliseconds(), limit}, func(rows *sql.Rows) error {
			var id string
			err := rows.Scan(&id)
			old = append(old, id)
			return err
		})
	for _, id := range old {
		for _, table := range []string{"fairlead_group_part", "fairlead_group_change"} {
			if err == nil {
				_, err = s.db.ExecContext(ctx, `DELETE FROM `+table+` WHERE id = ?`, id)
			}
		}
	}
	if err == nil {
		err = s.forgetRolloutIndexes(ctx, age)
	}
	if err != nil {
		return fmt.Errorf("cannot delete old rollouts: %w", err)
	}
	return nil
}
