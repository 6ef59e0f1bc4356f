package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
)

// This file keeps generated IDs increasing, because readers sort and page by them. MySQL never issues an ID below the
// highest row. A PostgreSQL sequence can: logical replication copies rows without sequences, and a dump sets them last.

// errSequenceAdvanced is a conflict. The transaction has used an ID that is too low, and its retry gets a higher one.
var errSequenceAdvanced = errors.New("the sequence was behind the table's rows, and has been advanced")

// insertInPostgresOrder implements insertInOrder. It needs privileges on the sequence only if that is behind.
func (s *Store) insertInPostgresOrder(ctx context.Context, tx *sql.Tx, table, insert string,
	args []any) (int64, error) {
	// The subquery reads one entry of the primary key, and does not see the new row. A duplicate ID returns no row.
	var id, highest int64
	err := tx.QueryRowContext(ctx, insert+` ON CONFLICT DO NOTHING
 RETURNING id, (SELECT COALESCE(MAX(id), 0) FROM `+table+`)`, args...).Scan(&id, &highest)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return 0, err
	}
	if id > highest {
		return id, nil
	}

	if err := s.advanceSequence(ctx, tx, table); err != nil {
		return 0, err
	}
	return 0, fmt.Errorf("table %s: %w", table, errSequenceAdvanced)
}

// advanceSequence moves the PostgreSQL sequence of a table past its rows, unless it is already there. A rollback does
// not undo that. The lock keeps a concurrent call from moving the sequence back.
func (s *Store) advanceSequence(ctx context.Context, db sqlExecutor, table string) error {
	advanced, err := execRowsAffected(ctx, db, `WITH locked AS MATERIALIZED (
 SELECT pg_advisory_xact_lock(hashtext(name)), name, (SELECT MAX(id) FROM `+table+`) AS highest
 FROM pg_get_serial_sequence(?, 'id') AS name)
 SELECT setval(name, highest) FROM locked WHERE nextval(name) < highest`, table)
	if err != nil {
		return fmt.Errorf("cannot advance the sequence of table %s past its rows: %w", table, err)
	}
	if advanced > 0 {
		s.log.Warn("advanced a sequence that was behind its table, as it is after logical replication", "table", table)
	}
	return nil
}
