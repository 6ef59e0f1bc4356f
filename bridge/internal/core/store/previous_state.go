package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// PreviousStateSecretPrefix begins the secret name of a PreviousState.
const PreviousStateSecretPrefix = "group-previous/"

// previousStateRowOverhead is added to the size of each row, to account for its other columns and its index entries.
const previousStateRowOverhead = 256

// StatePart distinguishes the two rows that a rollout stores for a member.
type StatePart int

// The parts of a member's state.
const (
	BeforeChange StatePart = iota
	AfterChange
)

// PreviousState is a row of fairlead_group_previous. It holds the objects of one member before or after a rollout
// changed them. The row with an empty Account holds the group's desired state, and is the oldest row of its rollout.
type PreviousState struct {
	RolloutID, Group, Account string
	Part                      StatePart
	// Writer identifies who stores the row. An existing row is replaced only if it has the same Writer.
	Writer string
	// RollbackPending is true if the rollout must be rolled back when it stops. See PendingRollbacks.
	RollbackPending bool
	Encrypted       []byte
}

var (
	putPreviousStatesStmt = statement{
		name: "put previous states", indexName: "PRIMARY",
		text: `INSERT INTO {table} (id, account, part, grp, writer, pending, size, sealed, created)
 VALUES {list} ON DUPLICATE KEY UPDATE size = IF(writer = VALUES(writer), VALUES(size), size),
 sealed = IF(writer = VALUES(writer), VALUES(sealed), sealed)`,
		postgresText: `INSERT INTO {table} AS t (id, account, part, grp, writer, pending, size, sealed, created) VALUES {list}
 ON CONFLICT (id, account, part) DO UPDATE SET size = excluded.size, sealed = excluded.sealed WHERE t.writer = excluded.writer`,
	}
	previousStatesStmt = statement{
		name: "previous states", indexName: "PRIMARY",
		text: `SELECT part, grp, sealed FROM fairlead_group_previous WHERE id = ? AND account = ?
 ORDER BY part`,
	}
	previousStatesSizeStmt = statement{
		name: "size of previous states", indexName: "created_size_idx",
		text: `SELECT COALESCE(SUM(size), 0) FROM fairlead_group_previous`,
	}
	oldestPreviousStatesStmt = statement{
		name: "oldest previous states", indexName: "created_size_idx",
		text: `SELECT created, size, created < ` + nowExpression + ` - ? FROM fairlead_group_previous
 WHERE created < ` + nowExpression + ` - ? ORDER BY created LIMIT ?`,
	}
	prunePreviousStatesStmt = statement{
		name: "prune previous states", indexName: "created_size_idx",
		text: `DELETE FROM fairlead_group_previous WHERE created <= ?`,
	}
	deletePreviousStatesStmt = statement{
		name: "delete previous states", indexName: "pending_grp_idx",
		text:         `DELETE FROM fairlead_group_previous WHERE pending IN (0, 1) AND grp = ?`,
		postgresText: `DELETE FROM fairlead_group_previous WHERE pending IN (FALSE, TRUE) AND grp = ?`,
	}
	previousStatePageStmt = statement{
		name: "page of previous states", indexName: "PRIMARY",
		text: `SELECT id, account, part, IF(size <= ?, sealed, NULL) FROM fairlead_group_previous
 WHERE id > ? OR id = ? AND (account > ? OR account = ? AND part > ?) ORDER BY id, account, part LIMIT ?`,
	}
	previousStateContentStmt = statement{
		name: "content of previous state", indexName: "PRIMARY",
		text: `SELECT sealed FROM fairlead_group_previous
 WHERE id = ? AND account = ? AND part = ?`,
	}
	replacePreviousStateStmt = statement{
		name: "replace previous state", indexName: "PRIMARY",
		text: `UPDATE fairlead_group_previous SET sealed = ?
 WHERE id = ? AND account = ? AND part = ? AND sealed = ?`,
	}
)

// SecretName returns the name under which the row's content is encrypted.
func (p PreviousState) SecretName() string {
	return PreviousStateSecretPrefix + strconv.Itoa(int(p.Part)) + "/" + p.Account + "/" + p.RolloutID
}

// PutPreviousStates stores rows with one statement. It keeps an existing row of another writer.
func (s *Store) PutPreviousStates(ctx context.Context, states []PreviousState) error {
	states = upsertable(s, states, func(p PreviousState) []string { return []string{p.SecretName()} })
	var args []any
	for _, p := range states {
		args = append(args, p.RolloutID, p.Account, int(p.Part), p.Group, p.Writer, p.RollbackPending,
			len(p.Encrypted)+previousStateRowOverhead, p.Encrypted)
	}
	_, err := s.execDecision(ctx, putPreviousStatesStmt.in(s.dialect).
		render("fairlead_group_previous", "(?,?,?,?,?,?,?,?,"+nowExpression+")", len(states)), args...)
	if err != nil {
		return fmt.Errorf("cannot store the previous state: %w", err)
	}
	return nil
}

// PreviousStates returns the rows of one account in a rollout, ordered by part. The query uses the primary key.
func (s *Store) PreviousStates(ctx context.Context, id, account string) (list []PreviousState, err error) {
	list, err = queryList(ctx, s, previousStatesStmt.text, []any{id, account}, func(p *PreviousState) []any {
		p.RolloutID, p.Account = id, account
		return []any{&p.Part, &p.Group, &p.Encrypted}
	})
	if err != nil {
		return nil, fmt.Errorf("cannot read the previous state of rollout %s: %w", id, err)
	}
	return list, nil
}

// PrunePreviousStates deletes the rows that are older than maxAge. While all rows together exceed maxBytes, it also
// deletes the oldest rows, unless they are newer than minAge. The statements use the index created_size_idx.
func (s *Store) PrunePreviousStates(ctx context.Context, minAge, maxAge time.Duration, maxBytes int64) error {
	const batchRows = 1000
	var total int64
	err := s.db.QueryRowContext(ctx, previousStatesSizeStmt.text).Scan(&total)
	for err == nil {
		// Select the oldest rows that must be deleted, and delete up to the time of the last one.
		var last int64
		err = s.eachRow(ctx, oldestPreviousStatesStmt.text,
			[]any{maxAge.Milliseconds(), minAge.Milliseconds(), batchRows}, func(rows *sql.Rows) error {
				var created, size int64
				var expired bool
				err := rows.Scan(&created, &size, &expired)
				if expired || total > maxBytes {
					last, total = created, total-size
				}
				return err
			})
		if err != nil || last == 0 {
			break
		}
		_, err = s.db.ExecContext(ctx, prunePreviousStatesStmt.text, last)
	}
	if err != nil {
		return fmt.Errorf("cannot delete old previous states: %w", err)
	}
	return nil
}

// deletePreviousStates deletes the rows of a group. The statement names both values of pending, so that it uses the
// index pending_grp_idx.
func (s *Store) deletePreviousStates(ctx context.Context, tx *sql.Tx, group string) error {
	_, err := tx.ExecContext(ctx, deletePreviousStatesStmt.in(s.dialect).text, group)
	return err
}

// eachEncryptedPreviousState calls visit for each row. It pages by primary key, and reads a large row on its own to
// bound its memory. No query is open while visit runs.
func (s *Store) eachEncryptedPreviousState(ctx context.Context, visit func(name string, encrypted []byte) error) error {
	const pageSize, maxPagedRowBytes = 500, 32 << 10
	var last PreviousState
	for {
		page, err := queryList(ctx, s, previousStatePageStmt.text,
			[]any{maxPagedRowBytes, last.RolloutID, last.RolloutID, last.Account, last.Account, int(last.Part),
				pageSize},
			func(p *PreviousState) []any {
				return []any{&p.RolloutID, &p.Account, &p.Part, &p.Encrypted}
			})
		if err != nil {
			return fmt.Errorf("cannot list previous states: %w", err)
		}
		for _, p := range page {
			if p.Encrypted == nil {
				err := s.db.QueryRowContext(ctx, previousStateContentStmt.text, p.RolloutID, p.Account, int(p.Part)).
					Scan(&p.Encrypted)
				if errors.Is(err, sql.ErrNoRows) {
					continue // The row was pruned after the page was read.
				}
				if err != nil {
					return fmt.Errorf("cannot read the previous state of rollout %s: %w", p.RolloutID, err)
				}
			}
			if err := visit(p.SecretName(), p.Encrypted); err != nil {
				return err
			}
		}
		if len(page) < pageSize {
			return nil
		}
		last = page[len(page)-1]
	}
}

// replacePreviousState replaces the content of a row if it still equals previous. path is the row's secret name without
// its prefix.
func (s *Store) replacePreviousState(ctx context.Context, path string, previous, encrypted []byte) (bool, error) {
	part, rest, _ := strings.Cut(path, "/")
	account, id, _ := strings.Cut(rest, "/") // An account's name has no slash.
	n, err := s.execDecision(ctx, replacePreviousStateStmt.text, encrypted, id, account, part, previous)
	if err != nil {
		return false, fmt.Errorf("cannot re-encrypt the previous state of rollout %s: %w", id, err)
	}
	return n > 0, nil
}
