package store

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"sync"
	"time"
)

// This file advances this process's mark, and checks the marks that agents return.

// markTTL is how long a mark can reveal a restore. Counters are kept twice as long, so that pruning never looks like a
// restore.
const markTTL = 30 * 24 * time.Hour

const (
	// advanceCounterSQL uses the primary key. The upper bound keeps a statement that timed out from lowering the value.
	advanceCounterSQL = `UPDATE fairlead_continuity SET mark = ? WHERE id = ? AND mark >= ? AND mark < ?`
	createCounterSQL  = `INSERT INTO fairlead_continuity (id, mark, restored) VALUES (?, ?, 0)`
	// pruneCountersSQL uses the index restored_idx.
	pruneCountersSQL = `DELETE FROM fairlead_continuity WHERE restored = 0 AND id <> 'failover'
 AND mark < ` + nowExpression + ` - ?`
)

// Mark is a value of a counter that the database has committed. Agents return marks to bridges of other releases, so
// the JSON keys must not change.
type Mark struct {
	// Counter is a unique ID. Only one bridge process advances the counter, and never after it has lost a decision.
	Counter string `json:"c"`
	// Value is at least the time of the commit, in Unix milliseconds by that bridge's clock.
	Value int64 `json:"v"`
	// LastRestore is the last restore that was recorded at that time. A later restore explains the loss of the mark.
	LastRestore int64 `json:"r"`
	// LastLoss is the result of Store.LastLoss at that time. Agents do not keep it.
	LastLoss int64 `json:"-"`
}

// markState holds the marks that the database must have.
type markState struct {
	// turn is a semaphore for advanceMark, and guards lastAttempt and awaitingSince.
	turn chan struct{}
	// lastAttempt is the highest value that may have been committed.
	lastAttempt int64
	// awaitingSince is since when every advance has succeeded and has found awaited marks, or zero.
	awaitingSince time.Time

	mu         sync.Mutex
	bridgeName string
	// own is this process's last mark, and firstValue is the value of its first. Both are zero until then.
	own        Mark
	firstValue int64
	// returned holds the highest unchecked mark of each counter.
	returned map[string]Mark
}

func (m *markState) ownMark() Mark {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.own
}

func (m *markState) setOwnMark(mark Mark) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.own = mark
	if m.firstValue == 0 {
		m.firstValue = mark.Value
	}
}

// wasRunningAt reports whether this process was running when a bridge issued mark.
func (m *markState) wasRunningAt(mark Mark) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.firstValue != 0 && m.firstValue < mark.Value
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

// AdvanceMark checks every mark and decision that this bridge knows, and then commits a new mark.
func (s *Store) AdvanceMark(ctx context.Context, bridgeName string) error {
	s.marks.mu.Lock()
	s.marks.bridgeName = bridgeName
	s.marks.mu.Unlock()

	_, err := s.advanceMark(ctx)
	return err
}

// markRollout advances the mark before a rollout or rollback changes a cluster, so that its operations carry a mark
// that no earlier backup has.
func (s *Store) markRollout(ctx context.Context) {
	if s.marks.ownMark().Counter != "" {
		_, _ = s.advanceMark(ctx) // The rollout is already stored, and the mark also advances periodically.
	}
}

func (s *Store) advanceMark(ctx context.Context) (continuityState, error) {
	select {
	case s.marks.turn <- struct{}{}:
		defer func() { <-s.marks.turn }()
	case <-ctx.Done():
		return continuityState{}, ctx.Err()
	}

	state, err := s.commitMark(ctx)
	if err != nil {
		s.marks.awaitingSince = time.Time{} // The other bridges may be unable to write too.
		return continuityState{}, fmt.Errorf("cannot advance the database mark: %w", err)
	}
	if !state.hasAwaitedMarks {
		s.marks.awaitingSince = time.Time{}
		return state, nil
	}
	return state, s.resolveAwaitedMarks(ctx)
}

// commitMark commits this process's next mark. It starts a new counter if there is none, or after a restore.
func (s *Store) commitMark(ctx context.Context) (continuityState, error) {
	if err := s.verifyReturnedMarks(ctx); err != nil {
		return continuityState{}, err
	}

	own := s.marks.ownMark()
	s.marks.lastAttempt = max(s.marks.lastAttempt+1, time.Now().UnixMilli())
	next := Mark{Counter: own.Counter, Value: s.marks.lastAttempt}
	if own.Counter == "" {
		return s.createCounter(ctx, next.Value)
	}
	if len(s.decisions.listUnverified()) > 0 {
		return s.verifyAndAdvance(ctx, own, next)
	}

	// Without new decisions, two statements suffice unless a write is missing.
	if _, err := s.db.ExecContext(ctx, advanceCounterSQL, next.Value, own.Counter, own.Value, next.Value); err != nil {
		return continuityState{}, err
	}
	state, err := readContinuity(ctx, s.db, own.Counter)
	if err != nil {
		return state, err
	}
	if !state.hasMark(next) {
		return s.verifyAndAdvance(ctx, own, next)
	}
	s.rememberMark(next, state, 0)
	return state, nil
}

// verifyAndAdvance commits next if the primary has lost no decision, and otherwise records a restore.
func (s *Store) verifyAndAdvance(ctx context.Context, own, next Mark) (state continuityState, err error) {
	var unverified []string
	var canContinue, isNewFailover bool
	err = s.runOnPrimary(ctx, func(tx *sql.Tx) (err error) {
		unverified = s.decisions.listUnverified()
		if state, err = readContinuity(ctx, tx, own.Counter); err != nil {
			return err
		}
		canContinue, err = s.canContinueCounter(ctx, tx, own, state, unverified)
		if err != nil || !canContinue {
			return err
		}

		if isNewFailover, err = s.recordFailover(ctx, tx, own, state); err != nil {
			return err
		}
		if _, err := tx.ExecContext(ctx, advanceCounterSQL, next.Value, own.Counter, 0, next.Value); err != nil {
			return err
		}
		state, err = readContinuity(ctx, tx, own.Counter)
		return err
	})
	if err != nil {
		return state, err
	}
	if !canContinue {
		if err := s.recordRestore(ctx, own, state); err != nil {
			return state, err
		}
		return s.createCounter(ctx, next.Value)
	}

	s.rememberMark(next, state, len(unverified))
	if isNewFailover {
		s.log.Warn("the database has lost recent writes, as it does in a failover; repairing the cache")
		s.logAuditEntry(s.newLossEntry(failoverAction, own))
	}
	if len(unverified) > 0 {
		s.pruneDecisions(ctx)
	}
	return state, nil
}

// canContinueCounter reports whether the database has certainly kept every decision that this process knows.
func (s *Store) canContinueCounter(ctx context.Context, tx *sql.Tx, own Mark, state continuityState,
	unverified []string) (bool, error) {
	if state.hasMark(own) {
		return hasAllDecisions(ctx, tx, unverified)
	}
	if !state.mayBeFailover(own) {
		return false, nil
	}
	return hasAllDecisions(ctx, tx, s.decisions.listAll())
}

func (s *Store) createCounter(ctx context.Context, value int64) (state continuityState, err error) {
	if _, err := s.db.ExecContext(ctx, pruneCountersSQL, 2*markTTL.Milliseconds()); err != nil {
		return state, err
	}

	// A database that loses one of the earlier decisions also loses the new counter.
	s.decisions.reset()
	mark := Mark{Counter: newCounterID(value), Value: value}
	err = s.runTransactionWithRetry(ctx, func(tx *sql.Tx) (err error) {
		if _, err := tx.ExecContext(ctx, createCounterSQL, mark.Counter, mark.Value); err != nil {
			return err
		}
		state, err = readContinuity(ctx, tx, mark.Counter)
		return err
	})
	if err != nil {
		return state, err
	}
	s.rememberMark(mark, state, 0)
	return state, nil
}

// rememberMark keeps a committed mark, whose transaction has found the given number of unverified decisions.
func (s *Store) rememberMark(mark Mark, state continuityState, verifiedCount int) {
	mark.LastRestore = state.lastRestore
	mark.LastLoss = state.lastLoss
	s.marks.setOwnMark(mark)
	s.decisions.markVerified(verifiedCount, state.newestDecision)
}

func (s *Store) verifyReturnedMarks(ctx context.Context) error {
	s.marks.mu.Lock()
	returned := maps.Clone(s.marks.returned)
	s.marks.mu.Unlock()

	for counter, mark := range returned {
		if err := s.verifyReturnedMark(ctx, mark); err != nil {
			return err
		}
		s.marks.mu.Lock()
		if s.marks.returned[counter] == mark {
			delete(s.marks.returned, counter)
		}
		s.marks.mu.Unlock()
	}
	return nil
}

// verifyReturnedMark records a restore if the database has lost a mark, unless the mark's bridge may still confirm that
// it has lost no decision. A mark from a copy of the database has no effect.
func (s *Store) verifyReturnedMark(ctx context.Context, mark Mark) error {
	if time.Since(time.UnixMilli(mark.Value)) >= markTTL {
		return nil
	}
	state, err := readContinuity(ctx, s.db, mark.Counter)
	if err != nil || state.hasMark(mark) || state.hasRestoreAfter(mark) {
		return err
	}

	var isRestore, isFromCopy bool
	err = s.runOnPrimary(ctx, func(tx *sql.Tx) (err error) {
		isRestore = false
		if state, err = readContinuity(ctx, tx, mark.Counter); err != nil || state.hasMark(mark) {
			return err
		}
		if isFromCopy, err = s.isFromCopy(ctx, tx, mark, state); err != nil || isFromCopy {
			return err
		}
		hasSurvivingBridge := s.marks.wasRunningAt(mark) || state.hasAwaitedMarks
		if hasSurvivingBridge && state.mayBeFailover(mark) {
			return s.awaitMark(ctx, tx, mark)
		}
		isRestore = true
		return nil
	})
	if err != nil {
		return err
	}
	if isFromCopy {
		s.log.Warn("an agent was connected to a bridge on a copy of the database; changes that were made there are "+
			"not in this database", "at", time.UnixMilli(mark.Value).UTC())
	}
	if !isRestore {
		return nil
	}
	return s.recordRestore(ctx, mark, state)
}
