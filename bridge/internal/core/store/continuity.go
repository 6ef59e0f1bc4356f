package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
)

// This file reads and records the loss of committed writes; package continuity explains the design.
// fairlead_continuity has these rows:
//
//	id                       mark                                     restored
//	COUNTER (TIME-RANDOM)    the counter's value                      0
//	awaited-RESTORE-COUNTER  the value that the counter must reach    0
//	decision-TIME-RANDOM     when the decision was made               0
//	failover                 when the last failover was detected      0
//	restore-after-RESTORE    a time between the backup and detection  when the restore was detected
//
// They share a table so that a dump replaces them together. Dumps load tables in alphabetical order, so the table is
// restored after fairlead_audit, and before the desired state of groups and the tokens.

const (
	// lastRestoreQuery uses the index restored_idx.
	lastRestoreQuery = `SELECT COALESCE(MAX(restored), 0) FROM fairlead_continuity`
	// lastLossExpression and continuityQuery also use the primary key.
	lastLossExpression = `GREATEST((` + lastRestoreQuery + `),
 COALESCE((SELECT mark FROM fairlead_continuity WHERE id = 'failover'), 0))`
	continuityQuery = `SELECT COALESCE((SELECT MAX(mark) FROM fairlead_continuity WHERE id = ?), 0),
 (` + lastRestoreQuery + `), ` + lastLossExpression + `,
 COALESCE((SELECT MAX(id) FROM fairlead_continuity WHERE ` + decisionRowCondition + `), ''),
 EXISTS (SELECT 1 FROM fairlead_continuity WHERE ` + awaitedRowCondition + `)`
	// requirePrimarySQL uses the primary key, and matches no row.
	requirePrimarySQL = `UPDATE fairlead_continuity SET mark = mark WHERE id = ''`
)

// LastRestore waits this long for the other bridges, which usually confirm a failover within two seconds.
const (
	confirmationWaitTimeout  = 5 * time.Second
	confirmationPollInterval = 250 * time.Millisecond
)

// ErrFailoverUnconfirmed means that it is not known yet whether a failover has lost a decision.
var ErrFailoverUnconfirmed = errors.New("the database has lost recent writes, and not every bridge has checked " +
	"its own yet; retry in 30 seconds")

// continuityState is what the database has recorded about one counter, and about lost writes.
type continuityState struct {
	// counterValue is 0 if the counter has no row.
	counterValue          int64
	lastRestore, lastLoss int64
	// newestDecision is the ID of the last decision of any bridge, or empty.
	newestDecision  string
	hasAwaitedMarks bool
}

func (c continuityState) hasMark(mark Mark) bool { return c.counterValue >= mark.Value }

// hasRestoreAfter reports whether a recorded restore explains the loss of a mark.
func (c continuityState) hasRestoreAfter(mark Mark) bool { return c.lastRestore > mark.LastRestore }

// sqlRowQuerier is a database or a transaction.
type sqlRowQuerier interface {
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

func readContinuity(ctx context.Context, db sqlRowQuerier, counter string) (c continuityState, err error) {
	err = db.QueryRowContext(ctx, continuityQuery, counter).Scan(&c.counterValue, &c.lastRestore, &c.lastLoss,
		&c.newestDecision, &c.hasAwaitedMarks)
	if err != nil {
		return c, fmt.Errorf("cannot check for a database restore: %w", err)
	}
	return c, nil
}

// runOnPrimary runs f in a transaction that starts with a write. A replica rejects that write, and a proxy sends the
// rest of the transaction to the primary. Only such a transaction can prove that a row is lost.
func (s *Store) runOnPrimary(ctx context.Context, f func(*sql.Tx) error) error {
	return s.runTransactionWithRetry(ctx, func(tx *sql.Tx) error {
		if _, err := tx.ExecContext(ctx, requirePrimarySQL); err != nil {
			return err
		}
		return f(tx)
	})
}

// LastLoss returns when a bridge last detected a restore or a failover that lost writes, in Unix milliseconds by the
// database's clock, or 0. Both require a repair of the cache. It first checks every mark that this bridge knows.
func (s *Store) LastLoss(ctx context.Context) (int64, error) {
	state, err := s.checkContinuity(ctx)
	return state.lastLoss, err
}

// LastRestore is like LastLoss, but omits the failovers that lost no decision. While that is unknown, it returns
// ErrFailoverUnconfirmed.
func (s *Store) LastRestore(ctx context.Context) (int64, error) {
	waitCtx, cancel := context.WithTimeout(ctx, confirmationWaitTimeout)
	defer cancel()
	for {
		state, err := s.checkContinuity(ctx)
		if err != nil || !state.hasAwaitedMarks {
			return state.lastRestore, err
		}
		if backoff.Sleep(waitCtx, confirmationPollInterval) != nil {
			return 0, ErrFailoverUnconfirmed
		}
	}
}

// checkContinuity returns a state that includes every loss that this bridge can detect.
func (s *Store) checkContinuity(ctx context.Context) (continuityState, error) {
	if err := s.verifyReturnedMarks(ctx); err != nil {
		return continuityState{}, err
	}

	// A concurrent advance moves decisions behind a new mark, so read the decisions first.
	hasDecisions, err := hasAllDecisions(ctx, s.db, s.decisions.listUnverified())
	if err != nil {
		return continuityState{}, err
	}
	own := s.marks.ownMark()
	state, err := readContinuity(ctx, s.db, own.Counter)
	if err != nil {
		return continuityState{}, err
	}
	if hasDecisions && state.hasMark(own) {
		return state, nil
	}
	return s.advanceMark(ctx)
}

// recordRestore stores a restore with its audit entry, unless a recorded one explains the lost mark. state must come
// from the primary. Bridges that detect a restore concurrently choose the same row ID, so only one of them succeeds.
func (s *Store) recordRestore(ctx context.Context, lost Mark, state continuityState) error {
	if state.hasRestoreAfter(lost) {
		return nil
	}

	entry := s.newLossEntry("database.restored", lost)
	earliest := max(lost.LastRestore, lost.LastLoss, state.lastLoss) + 1
	var inserted int
	err := s.runTransactionWithRetry(ctx, func(tx *sql.Tx) (err error) {
		// PostgreSQL's dumps add the primary key last. Naming it prevents duplicates, which would fail that step.
		inserted, err = execRowsAffected(ctx, tx, `INSERT INTO fairlead_continuity (id, mark, restored)
 VALUES (?, ?, GREATEST(`+nowExpression+`, ?)) `+
			s.pick(`ON DUPLICATE KEY UPDATE id = id`, `ON CONFLICT ON CONSTRAINT fairlead_continuity_pkey DO NOTHING`),
			fmt.Sprint("restore-after-", lost.LastRestore), lost.Value, earliest)
		if err != nil || inserted == 0 {
			return err
		}
		if _, err := tx.ExecContext(ctx, deleteAwaitedMarksSQL); err != nil {
			return err
		}
		return s.addAuditEntry(ctx, tx, entry)
	})
	if err != nil {
		return fmt.Errorf("cannot record a database restore: %w", err)
	}

	if inserted > 0 {
		s.log.Warn("the database was restored or has lost writes; automatic syncs of earlier deploys are on hold",
			"fix", "follow docs/reference/recovery.md#restore-a-backup")
		s.logAuditEntry(entry)
	}
	return nil
}

func (s *Store) newLossEntry(action string, lost Mark) AuditEntry {
	s.marks.mu.Lock()
	defer s.marks.mu.Unlock()
	return AuditEntry{Actor: "bridge", Bridge: truncate.Text(s.marks.bridgeName, 190), Action: action,
		Detail:  "lostWrite=" + time.UnixMilli(lost.Value).UTC().Format(time.RFC3339),
		Outcome: "ok", OutcomeCode: reasoncode.Succeeded}
}

func (s *Store) logAuditEntry(entry AuditEntry) {
	s.log.Info("audit", "actor", entry.Actor, "action", entry.Action, "target", entry.Target,
		"detail", entry.Detail, "outcome", entry.Outcome)
}
