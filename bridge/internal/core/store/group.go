package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/internal/truncate"
)

// CountFailingAccounts counts accounts for the circuit breaker. changed is the number of accounts that had a mutating
// operation within window. failing is the number of those accounts whose latest mutation failed. Operations before the
// last ResetCircuitBreaker are ignored. The query uses the index started_idx.
func (s *Store) CountFailingAccounts(ctx context.Context, window time.Duration) (changed, failing int, err error) {
	err = s.db.QueryRowContext(ctx, `SELECT COUNT(*), COUNT(CASE WHEN bad > good THEN 1 END) FROM
 (SELECT MAX(CASE WHEN outcome = 'succeeded' THEN started ELSE 0 END) AS good,
  MAX(CASE WHEN outcome <> 'succeeded' THEN started ELSE 0 END) AS bad
  FROM fairlead_operation WHERE started >= GREATEST(`+nowExpression+` - ?, COALESCE((SELECT MAX(released) FROM fairlead_brake), 0))
  AND mutation AND outcome NOT IN ('running', 'cancelled', 'caller gone', 'refused') GROUP BY account) latest`,
		window.Milliseconds()).Scan(&changed, &failing)
	if err != nil {
		return 0, 0, fmt.Errorf("cannot count failing accounts: %w", err)
	}
	return changed, failing, nil
}

// ResetCircuitBreaker records the current time, so that CountFailingAccounts ignores all earlier operations.
func (s *Store) ResetCircuitBreaker(ctx context.Context, actor string) error {
	_, err := s.execDecision(ctx, `INSERT INTO fairlead_brake (id, released, actor) VALUES (1, `+nowExpression+`, ?)
 ON DUPLICATE KEY UPDATE released = VALUES(released), actor = VALUES(actor)`, actor)
	if err != nil {
		return fmt.Errorf("cannot reset the circuit breaker: %w", err)
	}
	return nil
}

// Group is a row of fairlead_group: a group of accounts that a user created at run time.
type Group struct {
	Name string
	// Definition is the group as JSON, in the format of an accounts.groups entry.
	Definition string
	UpdatedBy  string
	// UpdatedAt is when the group was created or last updated, in Unix milliseconds.
	UpdatedAt int64
}

// Groups lists the groups that users created at run time, sorted by name.
func (s *Store) Groups(ctx context.Context) ([]Group, error) {
	list, err := queryList(ctx, s, `SELECT name, definition, actor, since FROM fairlead_group ORDER BY name`, nil,
		func(g *Group) []any {
			return []any{&g.Name, &g.Definition, &g.UpdatedBy, &g.UpdatedAt}
		})
	if err != nil {
		return nil, fmt.Errorf("cannot list groups: %w", err)
	}
	return list, nil
}

// ErrGroupChanged means that a group was created, updated or deleted after the caller read it.
var ErrGroupChanged = errors.New("the group was changed concurrently; retry")

// ErrRolloutRunning means that a group cannot be deleted, because one of its rollouts is running.
var ErrRolloutRunning = errors.New("a rollout of the group is running")

// ErrRollbackWaiting means that a group cannot be deleted, because one of its rollbacks will resume.
var ErrRollbackWaiting = errors.New("a rollback of the group is waiting for a cluster")

// CreateGroup stores a new group, or returns ErrGroupChanged if it exists. It also deletes any manifests that are
// stored under the group's name. Such manifests belong to an earlier group of that name from the configuration file.
// They may contain Secrets, which must not be deployed to the new group's members.
func (s *Store) CreateGroup(ctx context.Context, g Group) error {
	err := s.runDecision(ctx, func(tx *sql.Tx, _ changeEntry) error {
		_, err := tx.ExecContext(ctx, `INSERT INTO fairlead_group (name, definition, actor, since)
 VALUES (?, ?, ?, `+nowExpression+`)`, g.Name, g.Definition, truncate.Text(g.UpdatedBy, 255))
		if err == nil {
			err = deleteDesiredState(ctx, tx, g.Name)
		}
		if err == nil {
			err = s.deletePreviousStates(ctx, tx, g.Name)
		}
		return err
	})
	if isDuplicateKey(err) {
		err = ErrGroupChanged
	}
	if err != nil {
		return fmt.Errorf("cannot create group %s: %w", g.Name, err)
	}
	return nil
}

// UpdateGroup replaces a group. It returns ErrGroupChanged if the stored definition differs from previous.
func (s *Store) UpdateGroup(ctx context.Context, g Group, previous string) error {
	err := s.runDecision(ctx, func(tx *sql.Tx, _ changeEntry) error {
		if err := lockGroupDefinition(ctx, tx, g.Name, previous); err != nil {
			return err
		}
		_, err := tx.ExecContext(ctx, `UPDATE fairlead_group SET definition = ?, actor = ?, since = `+nowExpression+
			` WHERE name = ?`, g.Definition, truncate.Text(g.UpdatedBy, 255), g.Name)
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot update group %s: %w", g.Name, err)
	}
	return nil
}

// DeleteGroup deletes a group with its stored manifests and previous states. It returns ErrGroupChanged if the stored
// definition differs from previous. It returns ErrRolloutRunning during a rollout, which would keep changing the
// members although the group could no longer be addressed to abort it, and ErrRollbackWaiting while a rollback still
// needs the previous states. The check uses the index state_seen_idx.
func (s *Store) DeleteGroup(ctx context.Context, name, previous string) error {
	return s.runDecision(ctx, func(tx *sql.Tx, entry changeEntry) error {
		if err := lockGroupDefinition(ctx, tx, name, previous); err != nil {
			return err
		}
		var state string
		switch err := tx.QueryRowContext(ctx, `SELECT state FROM fairlead_group_change
 WHERE state IN ('running', 'stopped') AND grp = ? AND (state = 'running' OR verb = ? AND plan LIKE '%"waiting":true%')
 ORDER BY state LIMIT 1`, name, RollbackVerb).Scan(&state); {
		case errors.Is(err, sql.ErrNoRows):
		case err != nil:
			return err
		case state == "running":
			return fmt.Errorf("cannot delete group %s: %w", name, ErrRolloutRunning)
		default:
			return fmt.Errorf("cannot delete group %s: %w", name, ErrRollbackWaiting)
		}
		_, err := tx.ExecContext(ctx, `DELETE FROM fairlead_group WHERE name = ?`, name)
		if err == nil {
			entry.add(ReservationChanges, name)
			_, err = tx.ExecContext(ctx, `DELETE FROM fairlead_claim WHERE name = ? AND is_group`, name)
		}
		if err == nil {
			err = deleteDesiredState(ctx, tx, name)
		}
		if err == nil {
			err = s.deletePreviousStates(ctx, tx, name)
		}
		return err
	})
}

// lockGroupDefinition locks a group's row by primary key, and verifies that it still has the expected definition.
func lockGroupDefinition(ctx context.Context, tx *sql.Tx, name, expected string) error {
	var definition string
	err := tx.QueryRowContext(ctx, `SELECT definition FROM fairlead_group WHERE name = ? FOR UPDATE`, name).
		Scan(&definition)
	if errors.Is(err, sql.ErrNoRows) || err == nil && definition != expected {
		return ErrGroupChanged
	}
	return err
}
