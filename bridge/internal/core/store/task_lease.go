package store

import (
	"context"
	"fmt"
	"time"
)

// CheckpointSecretPrefix, followed by the ID of a task, is the secret name of the task's checkpoint. Like all values of
// a rollout, a checkpoint expires automatically.
const CheckpointSecretPrefix = RolloutSecretPrefix + "task/"

// TaskLease is a row of fairlead_task_lease. The table has only running tasks, so a scan of its primary key is short.
type TaskLease struct {
	TaskID, RolloutID, Holder string
	IsFromOrca                bool
	// Age is the time since the task's operation started.
	Age                 time.Duration
	EncryptedCheckpoint []byte
}

const expiredLeaseCondition = `(holder = '' OR renewed < ` + nowExpression + ` - ?)`

var (
	createTaskLeaseStmt = statement{
		name: "create task lease", indexName: "PRIMARY",
		text: `INSERT INTO fairlead_task_lease (task, rollout, holder, from_orca, created, renewed, sealed)
 VALUES (?, ?, ?, ?, ` + nowExpression + ` - ?, ` + nowExpression + `, ?) ON DUPLICATE KEY UPDATE task = task`,
	}
	saveCheckpointStmt = statement{
		name: "save checkpoint", indexName: "PRIMARY",
		text: `UPDATE fairlead_task_lease SET rollout = ?, sealed = ?, renewed = ` + nowExpression + `
 WHERE task = ? AND holder = ?`,
	}
	findTaskLeaseStmt = statement{
		name: "find task lease", indexName: "PRIMARY",
		text: `SELECT task, rollout, holder, from_orca, (CAST(` + nowExpression + ` AS SIGNED) - created) * 1000000,
 sealed FROM fairlead_task_lease WHERE task = ?`,
	}
	renewTaskLeasesStmt = statement{
		name: "renew task leases", indexName: "PRIMARY",
		text: `UPDATE {table} SET renewed = ` + nowExpression + ` WHERE holder = ? AND task IN ({list})`,
	}
	heldTasksStmt = statement{
		name: "held tasks", indexName: "PRIMARY",
		text: `SELECT task FROM {table} WHERE holder = ? AND task IN ({list})`,
	}
	releaseTaskLeasesStmt = statement{
		name: "release task leases", indexName: "PRIMARY",
		text: `UPDATE {table} SET holder = '' WHERE holder = ? AND task IN ({list})`,
	}
	deleteTaskLeasesStmt = statement{
		name: "delete task leases", indexName: "PRIMARY",
		text: `DELETE FROM {table} WHERE holder = ? AND task IN ({list})`,
	}
	expiredTasksStmt = statement{
		name: "expired tasks", indexName: "PRIMARY",
		text: `SELECT task FROM fairlead_task_lease WHERE ` + expiredLeaseCondition + ` ORDER BY renewed LIMIT ?`,
	}
	acquireTaskLeaseStmt = statement{
		name: "acquire task lease", indexName: "PRIMARY",
		text: `UPDATE fairlead_task_lease SET holder = ?, renewed = ` + nowExpression + `
 WHERE task = ? AND ` + expiredLeaseCondition,
	}
	requireTaskPollStmt = statement{
		name: "require task poll", indexName: "PRIMARY",
		text: `INSERT INTO fairlead_task_poll (task, polled) VALUES (?, ` + nowExpression + ` - ?)
 ON DUPLICATE KEY UPDATE task = task`,
	}
	pruneTaskLeasesStmt = statement{
		name: "prune task leases", indexName: "PRIMARY",
		text: `DELETE FROM fairlead_task_lease WHERE renewed < ` + nowExpression + ` - ?`,
	}
	leasedTasksStmt = statement{
		name: "leased tasks", indexName: "PRIMARY", text: `SELECT task FROM fairlead_task_lease`,
	}
	replaceCheckpointStmt = statement{
		name: "replace checkpoint", indexName: "PRIMARY",
		text: `UPDATE fairlead_task_lease SET sealed = ? WHERE task = ? AND sealed = ?`,
	}
)

// CreateTaskLease inserts a lease unless the task already has one.
func (s *Store) CreateTaskLease(ctx context.Context, l TaskLease) error {
	if _, err := s.db.ExecContext(ctx, createTaskLeaseStmt.text, l.TaskID, l.RolloutID, l.Holder, l.IsFromOrca,
		l.Age.Milliseconds(), l.EncryptedCheckpoint); err != nil {
		return fmt.Errorf("cannot store the lease of task %s in the database: %w", l.TaskID, err)
	}
	return nil
}

// SaveTaskLease updates or creates a lease. It changes nothing and returns false if the lease has another holder.
func (s *Store) SaveTaskLease(ctx context.Context, l TaskLease) (isHeld bool, err error) {
	n, err := execRowsAffected(ctx, s.db, saveCheckpointStmt.text, l.RolloutID, l.EncryptedCheckpoint, l.TaskID,
		l.Holder)
	if err != nil {
		return false, fmt.Errorf("cannot store the checkpoint of task %s in the database: %w", l.TaskID, err)
	}
	if n > 0 {
		return true, nil
	}
	if err := s.CreateTaskLease(ctx, l); err != nil {
		return false, err
	}
	held, err := s.heldTasks(ctx, l.Holder, []string{l.TaskID})
	return len(held) > 0, err
}

// FindTaskLease returns the lease of a task, or an empty list.
func (s *Store) FindTaskLease(ctx context.Context, task string) ([]TaskLease, error) {
	list, err := queryList(ctx, s, findTaskLeaseStmt.text, []any{task}, func(l *TaskLease) []any {
		return []any{&l.TaskID, &l.RolloutID, &l.Holder, &l.IsFromOrca, &l.Age, &l.EncryptedCheckpoint}
	})
	if err != nil {
		return nil, fmt.Errorf("cannot read the lease of task %s: %w", task, err)
	}
	return list, nil
}

// TaskLeaseUpdate lists the tasks whose leases a holder renews, releases and deletes.
type TaskLeaseUpdate struct {
	Holder                      string
	Running, Released, Finished []string
}

// UpdateTaskLeases applies an update to the leases of its holder, and returns the tasks that were renewed.
func (s *Store) UpdateTaskLeases(ctx context.Context, u TaskLeaseUpdate) (renewed []string, err error) {
	for stmt, tasks := range map[statement][]string{
		renewTaskLeasesStmt: u.Running, releaseTaskLeasesStmt: u.Released, deleteTaskLeasesStmt: u.Finished,
	} {
		if len(tasks) == 0 {
			continue
		}
		if _, err := s.db.ExecContext(ctx, stmt.render("fairlead_task_lease", "?", len(tasks)),
			append([]any{u.Holder}, toArgs(tasks)...)...); err != nil {
			return nil, fmt.Errorf("cannot %s: %w", stmt.name, err)
		}
	}
	return s.heldTasks(ctx, u.Holder, u.Running)
}

func (s *Store) heldTasks(ctx context.Context, holder string, tasks []string) ([]string, error) {
	if len(tasks) == 0 {
		return nil, nil
	}
	return collectStrings(s.db.QueryContext(ctx, heldTasksStmt.render("fairlead_task_lease", "?", len(tasks)),
		append([]any{holder}, toArgs(tasks)...)...))
}

// AcquireTaskLeases gives a holder up to limit leases that were released or were not renewed within ttl.
func (s *Store) AcquireTaskLeases(ctx context.Context, holder string, ttl time.Duration,
	limit int) (acquired []TaskLease, err error) {
	tasks, err := collectStrings(s.db.QueryContext(ctx, expiredTasksStmt.text, ttl.Milliseconds(), limit))
	if err != nil {
		return nil, fmt.Errorf("cannot list expired task leases: %w", err)
	}
	for _, task := range tasks {
		n, err := execRowsAffected(ctx, s.db, acquireTaskLeaseStmt.text, holder, task, ttl.Milliseconds())
		if err != nil {
			return nil, fmt.Errorf("cannot claim task %s: %w", task, err)
		}
		if n == 0 { // Another holder has acquired or renewed the lease.
			continue
		}
		found, err := s.FindTaskLease(ctx, task)
		if err != nil {
			return nil, err
		}
		acquired = append(acquired, found...)
	}
	return acquired, nil
}

// RequireTaskPoll records a poll of the given age if Orca has never polled the task.
func (s *Store) RequireTaskPoll(ctx context.Context, task string, age time.Duration) error {
	_, err := s.db.ExecContext(ctx, requireTaskPollStmt.text, task, age.Milliseconds())
	return err
}

// PruneTaskLeases deletes the leases that were not renewed within age.
func (s *Store) PruneTaskLeases(ctx context.Context, age time.Duration) error {
	_, err := s.db.ExecContext(ctx, pruneTaskLeasesStmt.text, age.Milliseconds())
	return err
}

// eachEncryptedCheckpoint calls visit for each checkpoint. No query is open while visit runs.
func (s *Store) eachEncryptedCheckpoint(ctx context.Context, visit func(name string, encrypted []byte) error) error {
	tasks, err := collectStrings(s.db.QueryContext(ctx, leasedTasksStmt.text))
	if err != nil {
		return fmt.Errorf("cannot list task leases: %w", err)
	}
	for _, task := range tasks {
		found, err := s.FindTaskLease(ctx, task)
		if len(found) > 0 && len(found[0].EncryptedCheckpoint) > 0 {
			err = visit(CheckpointSecretPrefix+task, found[0].EncryptedCheckpoint)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
