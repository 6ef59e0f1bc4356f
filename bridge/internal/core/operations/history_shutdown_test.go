package operations

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/logbuffer"
)

// slowHistoryStore is a fake that delays its first write. Like a database, it completes a write even if the caller has
// stopped waiting for it.
type slowHistoryStore struct {
	HistoryStore

	mu        sync.Mutex
	nextDelay time.Duration
	outcome   string // of the row that was written last
}

func (s *slowHistoryStore) PutOperations(ctx context.Context, rows []store.Operation) error {
	s.mu.Lock()
	delay := s.nextDelay
	s.nextDelay = 0
	s.mu.Unlock()

	written := make(chan struct{})
	time.AfterFunc(delay, func() {
		defer close(written)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.outcome = rows[len(rows)-1].Outcome
	})
	select {
	case <-written:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *slowHistoryStore) lastOutcome() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.outcome
}

// stopDuringWrite finishes a mutation and stops the history while database is still writing the mutation's start. It
// returns how long the history took to stop.
func stopDuringWrite(t *testing.T, database *slowHistoryStore) time.Duration {
	t.Helper()
	h := NewHistory(database, "bridge", time.Hour, (&logbuffer.Buffer{}).Logger())
	stop := runInBackground(t, h.Run)
	change := operationRecord{id: "change", verb: "apply", mutation: true, outcome: doneOutcome(), ctx: t.Context()}
	h.recordStart(change)
	time.Sleep(2 * mutationBatchDelay)
	h.recordEnd(change)

	start := time.Now()
	stop()
	return time.Since(start)
}

func TestHistory_KeepsOutcomeIfShutdownInterruptsWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const delay = flushTimeout / 2
		database := &slowHistoryStore{nextDelay: delay}

		stopDuringWrite(t, database)

		time.Sleep(delay)
		if got := database.lastOutcome(); got != "succeeded" {
			t.Errorf("the stored outcome is %q, want succeeded", got)
		}
	})
}

func TestHistory_StopsInTimeIfDatabaseHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if took := stopDuringWrite(t, &slowHistoryStore{nextDelay: time.Hour}); took > flushTimeout {
			t.Errorf("stopped after %s, want at most %s", took, flushTimeout)
		}
	})
}
