package store

import (
	"context"
	"crypto/rand"
	"database/sql"
	"fmt"
	"slices"
	"sync"
	"time"
)

// This file writes decisions: the writes that nothing repeats or repairs after the database has lost them. Each
// decision adds a row to fairlead_continuity in its own transaction, and the process remembers the row's ID.
// TestWrites_AreDecisionsOrRoutine fails for a method that writes in another way without a listed reason.

const (
	// maxUnverifiedDecisions is the number of unverified decisions at which the next one waits for a new mark.
	maxUnverifiedDecisions = 1000
	// maxVerifiedDecisions only has to exceed the number of concurrent commits, because a database loses its newest
	// commits first.
	maxVerifiedDecisions = 200
	// decisionRetention is much longer than a process remembers a decision, so that pruning does not look like a loss.
	decisionRetention = 24 * time.Hour
)

// These statements use the primary key.
const (
	decisionRowCondition = `id > 'decision-' AND id < 'decision.'`
	addDecisionSQL       = `INSERT INTO fairlead_continuity (id, mark, restored) VALUES (?, ` + nowExpression + `, 0)`
	countDecisionsQuery  = `SELECT COUNT(*) FROM fairlead_continuity WHERE `
	pruneDecisionsSQL    = `DELETE FROM fairlead_continuity WHERE id > 'decision-' AND id < ?
 AND mark < ` + nowExpression + ` - ? LIMIT ?`
)

// decisionPrefix makes the IDs of decisions sort by time.
func decisionPrefix(at time.Time) string { return fmt.Sprintf("decision-%013d-", at.UnixMilli()) }

// decisionFunc is the body of a transaction. It reports whether it has written a decision.
type decisionFunc func(*sql.Tx, changeEntry) (isDecided bool, err error)

// runPossibleDecision is like runLoggedTransaction. If f reports a decision, its loss counts as a restore.
func (s *Store) runPossibleDecision(ctx context.Context, f decisionFunc) error {
	if len(s.decisions.listUnverified()) >= maxUnverifiedDecisions {
		if _, err := s.advanceMark(ctx); err != nil {
			return err
		}
	}

	var id string
	isTableMissing := false
	write := func(tx *sql.Tx, entry changeEntry) error {
		id = ""
		isDecided, err := f(tx, entry)
		if err != nil || !isDecided {
			return err
		}
		if isTableMissing || s.marks.ownMark().Counter == "" {
			return nil // A counter that is missing, or that is newer than the decision, reveals the loss.
		}
		id = decisionPrefix(time.Now()) + rand.Text()
		_, err = tx.ExecContext(ctx, addDecisionSQL, id)
		isTableMissing = IsNoTable(err)
		return err
	}
	err := s.runLoggedTransaction(ctx, write)
	if isTableMissing { // A revocation must not depend on that table.
		err = s.runLoggedTransaction(ctx, write)
	}
	if err == nil && id != "" {
		s.decisions.add(id)
	}
	return err
}

// runDecision is like runLoggedTransaction, for a transaction that is always a decision.
func (s *Store) runDecision(ctx context.Context, f func(*sql.Tx, changeEntry) error) error {
	return s.runPossibleDecision(ctx, func(tx *sql.Tx, entry changeEntry) (bool, error) { return true, f(tx, entry) })
}

// execLoggedDecision is like execLogged. The statement is a decision if it affects a row.
func (s *Store) execLoggedDecision(ctx context.Context, kind ChangeKind, keys []string, text string,
	args ...any) (affected int, err error) {
	err = s.runPossibleDecision(ctx, func(tx *sql.Tx, entry changeEntry) (_ bool, err error) {
		affected, err = execRowsAffected(ctx, tx, text, args...)
		if affected > 0 {
			entry.add(kind, keys...)
		}
		return affected > 0, err
	})
	return affected, err
}

// execDecision is like execLoggedDecision, for rows that the change log does not cover.
func (s *Store) execDecision(ctx context.Context, text string, args ...any) (affected int, err error) {
	return s.execLoggedDecision(ctx, "", nil, text, args...)
}

// hasAllDecisions reports whether the database has the decisions with the given distinct IDs.
func hasAllDecisions(ctx context.Context, db sqlRowQuerier, ids []string) (bool, error) {
	for batch := range slices.Chunk(ids, maxStatementRows) {
		var found int
		query := countDecisionsQuery + inCondition("id", len(batch))
		if err := db.QueryRowContext(ctx, query, toArgs(batch)...).Scan(&found); err != nil {
			return false, fmt.Errorf("cannot check for a database restore: %w", err)
		}
		if found < len(batch) {
			return false, nil
		}
	}
	return true, nil
}

func (s *Store) pruneDecisions(ctx context.Context) {
	oldest := decisionPrefix(time.Now().Add(-decisionRetention))
	_, err := s.db.ExecContext(ctx, pruneDecisionsSQL, oldest, decisionRetention.Milliseconds(), maxUnverifiedDecisions)
	if err != nil {
		s.log.Debug("failed to delete the records of old decisions; will retry", "error", err)
	}
}

// recentDecisions holds the IDs of the decisions that the database must have.
type recentDecisions struct {
	mu sync.Mutex
	// unverified holds this process's decisions since its last mark.
	unverified []string
	// verified holds its last decisions before that mark. A database that has the mark also has these decisions.
	verified []string
	// newest is the last decision of any bridge at that mark. It covers a bridge whose counter is lost too.
	newest string
}

func (r *recentDecisions) add(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unverified = append(r.unverified, id)
}

func (r *recentDecisions) listUnverified() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.unverified)
}

func (r *recentDecisions) listAll() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	ids := slices.Concat(r.verified, r.unverified)
	if r.newest != "" && !slices.Contains(ids, r.newest) {
		ids = append(ids, r.newest)
	}
	return ids
}

// markVerified records that a new mark follows the first count unverified decisions, and the decision newest.
func (r *recentDecisions) markVerified(count int, newest string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.verified = append(r.verified, r.unverified[:count]...)
	r.unverified = r.unverified[count:]
	r.newest = newest

	// The loss of an older decision is too long for a failover, even if the clocks of the bridges differ.
	oldest := decisionPrefix(time.Now().Add(-decisionRetention / 2))
	r.verified = slices.DeleteFunc(r.verified, func(id string) bool { return id < oldest })
	r.verified = r.verified[max(0, len(r.verified)-maxVerifiedDecisions):]
	if r.newest < oldest {
		r.newest = ""
	}
}

func (r *recentDecisions) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unverified = nil
	r.verified = nil
	r.newest = ""
}
