package store

import (
	"context"
	"crypto/rand"
	"database/sql"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
)

// This file detects a restored database; package continuity explains the design. fairlead_continuity has one row for
// each counter, and one for each detected restore. A restore's row has the lost mark, whose time is between the backup
// and the restore. Dumps load tables in alphabetical order, so the table is restored after fairlead_audit, and
// before the desired state of groups and the tokens.

// markTTL is how long a mark can reveal a restore. Counters are kept twice as long, so that pruning never looks like a
// restore.
const markTTL = 30 * 24 * time.Hour

// Mark is a value of a counter that the database has committed. Agents return marks to bridges of other releases, so
// the JSON keys must not change.
type Mark struct {
	// Counter is a random ID. Only one bridge process advances the counter, and never after it has lost a value.
	Counter string `json:"c"`
	// Value is at least the time of the commit, in Unix milliseconds by that bridge's clock.
	Value int64 `json:"v"`
	// LastRestore is the last restore that was recorded at that time. A later restore explains the loss of the mark.
	LastRestore int64 `json:"r"`
}

// markState holds the marks that the database must have.
type markState struct {
	// turn is a semaphore for AdvanceMark, and guards lastAttempt.
	turn chan struct{}
	// lastAttempt is the highest value that may have been committed.
	lastAttempt int64

	mu         sync.Mutex
	bridgeName string
	// own is this process's last mark. It is zero before the first AdvanceMark.
	own Mark
	// returned holds the highest unchecked mark of each counter.
	returned map[string]Mark
}

func (m *markState) snapshot() (bridgeName string, own Mark, returned map[string]Mark) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.bridgeName, m.own, maps.Clone(m.returned)
}

// LastRestore returns when a bridge last detected that the database was restored, in Unix milliseconds by the
// database's clock, or 0. It first checks every mark that this bridge knows.
func (s *Store) LastRestore(ctx context.Context) (int64, error) {
	if err := s.verifyReturnedMarks(ctx); err != nil {
		return 0, err
	}
	if _, own, _ := s.marks.snapshot(); own.Counter != "" {
		if _, err := s.verifyMark(ctx, own); err != nil {
			return 0, err
		}
	}
	return s.readLastRestore(ctx)
}

// CurrentMark returns this process's last mark. ok is false if there is none, or if returned marks are unchecked.
func (s *Store) CurrentMark() (mark Mark, ok bool) {
	s.marks.mu.Lock()
	defer s.marks.mu.Unlock()
	return s.marks.own, s.marks.own.Counter != "" && len(s.marks.returned) == 0
}

// ReturnMark queues an authentic mark for a check. It does not access the database.
func (s *Store) ReturnMark(mark Mark) {
	s.marks.mu.Lock()
	defer s.marks.mu.Unlock()
	if s.marks.returned == nil {
		s.marks.returned = map[string]Mark{}
	}
	if mark.Value > s.marks.returned[mark.Counter].Value {
		s.marks.returned[mark.Counter] = mark
	}
}

// AdvanceMark checks every mark that this bridge knows, and then commits a new one.
func (s *Store) AdvanceMark(ctx context.Context, bridgeName string) error {
	select {
	case s.marks.turn <- struct{}{}:
		defer func() { <-s.marks.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	s.marks.mu.Lock()
	s.marks.bridgeName = bridgeName
	own := s.marks.own
	s.marks.mu.Unlock()
	if err := s.verifyReturnedMarks(ctx); err != nil {
		return err
	}
	s.marks.lastAttempt = max(s.marks.lastAttempt+1, time.Now().UnixMilli())
	next := Mark{Value: s.marks.lastAttempt}
	var err error
	if next.Counter, err = s.advanceCounter(ctx, own, next.Value); err != nil {
		return fmt.Errorf("cannot advance the database mark: %w", err)
	}
	if next.LastRestore, err = s.readLastRestore(ctx); err != nil {
		return err
	}
	s.marks.mu.Lock()
	defer s.marks.mu.Unlock()
	s.marks.own = next
	return nil
}

// markRollout advances the mark before a rollout or rollback changes a cluster, so that its operations carry a mark
// that no earlier backup has.
func (s *Store) markRollout(ctx context.Context) {
	if bridgeName, own, _ := s.marks.snapshot(); own.Counter != "" {
		_ = s.AdvanceMark(ctx, bridgeName) // The rollout is already stored, and the mark also advances periodically.
	}
}

// advanceCounter commits value, and returns the counter that has it. That is a new counter if own is zero or lost.
func (s *Store) advanceCounter(ctx context.Context, own Mark, value int64) (counter string, err error) {
	if own.Counter != "" {
		// The upper bound keeps a statement that timed out from lowering the value later.
		n, err := execRowsAffected(ctx, s.db,
			`UPDATE fairlead_continuity SET mark = ? WHERE id = ? AND mark >= ? AND mark < ?`,
			value, own.Counter, own.Value, value)
		if err != nil || n > 0 {
			return own.Counter, err
		}
		// If the mark is not lost, the statement was retried after it had committed.
		if lost, err := s.verifyMark(ctx, own); err != nil || !lost {
			return own.Counter, err
		}
	}
	if _, err := s.db.ExecContext(ctx, `DELETE FROM fairlead_continuity WHERE restored = 0 AND mark < `+nowExpression+` - ?`,
		2*markTTL.Milliseconds()); err != nil {
		return "", err
	}
	counter = rand.Text()
	_, err = s.db.ExecContext(ctx, `INSERT INTO fairlead_continuity (id, mark, restored) VALUES (?, ?, 0)
 ON DUPLICATE KEY UPDATE id = id`, counter, value)
	return counter, err
}

func (s *Store) verifyReturnedMarks(ctx context.Context) error {
	_, _, returned := s.marks.snapshot()
	for counter, mark := range returned {
		if time.Since(time.UnixMilli(mark.Value)) < markTTL {
			if _, err := s.verifyMark(ctx, mark); err != nil {
				return err
			}
		}
		s.marks.mu.Lock()
		if s.marks.returned[counter] == mark {
			delete(s.marks.returned, counter)
		}
		s.marks.mu.Unlock()
	}
	return nil
}

// verifyMark reports whether the database has lost a mark. It then records a restore, unless that was already done.
func (s *Store) verifyMark(ctx context.Context, mark Mark) (lost bool, err error) {
	var found int
	if err := s.db.QueryRowContext(ctx, `SELECT COUNT(*) FROM fairlead_continuity WHERE id = ? AND mark >= ?`,
		mark.Counter, mark.Value).Scan(&found); err != nil {
		return false, fmt.Errorf("cannot check for a database restore: %w", err)
	}
	if found > 0 {
		return false, nil
	}
	last, err := s.readLastRestore(ctx)
	if err != nil || last > mark.LastRestore {
		return true, err
	}
	return true, s.recordRestore(ctx, mark)
}

// lastRestoreQuery uses the index restored_idx.
const lastRestoreQuery = `SELECT COALESCE(MAX(restored), 0) FROM fairlead_continuity`

func (s *Store) readLastRestore(ctx context.Context) (at int64, err error) {
	if err := s.db.QueryRowContext(ctx, lastRestoreQuery).Scan(&at); err != nil {
		return 0, fmt.Errorf("cannot check for a database restore: %w", err)
	}
	return at, nil
}

// recordRestore stores a restore with its audit entry. Bridges that detect it concurrently choose the same row ID, so
// only one of them succeeds.
func (s *Store) recordRestore(ctx context.Context, lost Mark) error {
	bridgeName, _, _ := s.marks.snapshot()
	entry := AuditEntry{Actor: "bridge", Bridge: truncate.Text(bridgeName, 190), Action: "database.restored",
		Detail:  "lostWrite=" + time.UnixMilli(lost.Value).UTC().Format(time.RFC3339),
		Outcome: "ok", OutcomeCode: reasoncode.Succeeded}
	var inserted int
	err := s.runTransactionWithRetry(ctx, func(tx *sql.Tx) (err error) {
		// PostgreSQL's dumps add the primary key last. Naming it prevents duplicates, which would fail that step.
		inserted, err = execRowsAffected(ctx, tx, `INSERT INTO fairlead_continuity (id, mark, restored)
 VALUES (?, ?, GREATEST(`+nowExpression+`, ?)) `+
			s.pick(`ON DUPLICATE KEY UPDATE id = id`, `ON CONFLICT ON CONSTRAINT fairlead_continuity_pkey DO NOTHING`),
			fmt.Sprint("restore-after-", lost.LastRestore), lost.Value, lost.LastRestore+1)
		if err != nil || inserted == 0 {
			return err
		}
		return addAuditEntry(ctx, tx, entry)
	})
	if err != nil {
		return fmt.Errorf("cannot record a database restore: %w", err)
	}
	if inserted > 0 {
		s.log.Warn("the database was restored or has lost writes; automatic syncs of earlier deploys are on hold",
			"fix", "follow docs/administer/backup.md")
		s.log.Info("audit", "actor", entry.Actor, "action", entry.Action, "target", entry.Target,
			"detail", entry.Detail, "outcome", entry.Outcome)
	}
	return nil
}
