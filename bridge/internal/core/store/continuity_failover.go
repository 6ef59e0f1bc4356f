package store

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"time"
)

// This file distinguishes a failover from a restore. Only a bridge process knows all of its decisions, and it confirms
// that none is lost by advancing its counter again. Until then, its next mark is awaited.

const (
	// maxFailoverLoss is the longest period of lost writes that can count as a failover.
	maxFailoverLoss = 5 * time.Minute
	// confirmationTimeout is how long a mark is awaited. It is shorter than the retries of an automatic rollback.
	confirmationTimeout = 30 * time.Second

	failoverAction = "database.failover"
)

// These statements use the primary key.
const (
	awaitedRowCondition   = `id > 'awaited-' AND id < 'awaited.'`
	awaitedMarksQuery     = `SELECT id, mark FROM fairlead_continuity WHERE ` + awaitedRowCondition + ` ORDER BY id`
	deleteAwaitedMarksSQL = `DELETE FROM fairlead_continuity WHERE ` + awaitedRowCondition
	deleteAwaitedMarkSQL  = `DELETE FROM fairlead_continuity WHERE id = ? AND mark = ?`
	activeCountersQuery   = `SELECT id, mark FROM fairlead_continuity WHERE id < 'a' AND id <> ? AND mark > ? ORDER BY id`
	recordFailoverSQL     = `UPDATE fairlead_continuity SET mark = GREATEST(` + nowExpression + `, ?)
 WHERE id = 'failover' AND mark <= ?`
)

type continuityRow struct {
	id    string
	value int64
}

func queryContinuityRows(ctx context.Context, tx *sql.Tx, query string, args ...any) ([]continuityRow, error) {
	rows, err := tx.QueryContext(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	return scanList(rows, func(r *continuityRow) []any { return []any{&r.id, &r.value} })
}

// raiseContinuityRow creates a row, or raises its value.
func (s *Store) raiseContinuityRow(ctx context.Context, tx *sql.Tx, id string, value int64) error {
	_, err := tx.ExecContext(ctx, createCounterSQL+` ON DUPLICATE KEY UPDATE mark = GREATEST(`+
		s.existingRow("fairlead_continuity")+`mark, VALUES(mark))`, id, value)
	return err
}

// mayBeFailover reports whether the bridges can still prove that no decision was lost together with a mark.
func (c continuityState) mayBeFailover(lost Mark) bool {
	if c.lastRestore != lost.LastRestore {
		return false // The loss is already recorded as a restore, or it includes the record of a restore.
	}
	return lost.Value-c.counterValue <= maxFailoverLoss.Milliseconds()
}

// recordFailover starts the repair of the cache if own is lost, and awaits a new mark from each bridge that was
// running. It reports false if own is not lost, or if another bridge has already recorded the failover.
func (s *Store) recordFailover(ctx context.Context, tx *sql.Tx, own Mark, state continuityState) (bool, error) {
	if state.hasMark(own) {
		return false, nil
	}
	if err := s.raiseContinuityRow(ctx, tx, "failover", 0); err != nil {
		return false, err
	}
	updated, err := execRowsAffected(ctx, tx, recordFailoverSQL, own.LastLoss+1, own.LastLoss)
	if err != nil || updated == 0 {
		return false, err
	}

	activeSince := state.counterValue - heartbeatTimeoutMillis()
	others, err := queryContinuityRows(ctx, tx, activeCountersQuery, own.Counter, activeSince)
	if err != nil {
		return false, err
	}
	for _, other := range others {
		next := Mark{Counter: other.id, Value: other.value + 1, LastRestore: state.lastRestore}
		if err := s.awaitMark(ctx, tx, next); err != nil {
			return false, err
		}
	}
	return true, s.addAuditEntry(ctx, tx, s.newLossEntry(failoverAction, own))
}

// awaitedPrefix includes the last restore, so that a restore ends the wait whoever records it.
func awaitedPrefix(lastRestore int64) string { return fmt.Sprintf("awaited-%d-", lastRestore) }

func (s *Store) awaitMark(ctx context.Context, tx *sql.Tx, mark Mark) error {
	return s.raiseContinuityRow(ctx, tx, awaitedPrefix(mark.LastRestore)+mark.Counter, mark.Value)
}

// resolveAwaitedMarks ends the wait for the marks that have arrived, and records a restore if another is overdue. The
// caller holds the turn.
func (s *Store) resolveAwaitedMarks(ctx context.Context) error {
	if s.marks.awaitingSince.IsZero() {
		s.marks.awaitingSince = time.Now()
	}

	var state continuityState
	var missing []Mark
	err := s.runOnPrimary(ctx, func(tx *sql.Tx) (err error) {
		if state, err = readContinuity(ctx, tx, ""); err != nil {
			return err
		}
		missing, err = deleteArrivedMarks(ctx, tx, state.lastRestore)
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot check whether every bridge has confirmed a failover: %w", err)
	}
	if len(missing) == 0 || time.Since(s.marks.awaitingSince) < confirmationTimeout {
		return nil
	}

	s.log.Warn("a database failover counts as a restore, because some bridges have not checked their writes",
		"bridges", len(missing), "waited", confirmationTimeout)
	return s.recordRestore(ctx, missing[0], state)
}

// deleteArrivedMarks deletes the awaited marks that have arrived or that precede lastRestore, and returns the others.
func deleteArrivedMarks(ctx context.Context, tx *sql.Tx, lastRestore int64) (missing []Mark, err error) {
	rows, err := queryContinuityRows(ctx, tx, awaitedMarksQuery)
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		counter, isCurrent := strings.CutPrefix(row.id, awaitedPrefix(lastRestore))
		mark := Mark{Counter: counter, Value: row.value, LastRestore: lastRestore}
		state, err := readContinuity(ctx, tx, counter)
		if err != nil {
			return nil, err
		}
		if isCurrent && !state.hasMark(mark) {
			missing = append(missing, mark)
			continue
		}
		if _, err := tx.ExecContext(ctx, deleteAwaitedMarkSQL, row.id, row.value); err != nil {
			return nil, err
		}
	}
	return missing, nil
}
