package dynamic

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// takeAcquiredRemovals returns the accounts whose removal this bridge has acquired, and marks them as in progress. A
// bridge acquires the lease on a removal by applying the TimerExpired event, which only one bridge can do.
func (s *Service) takeAcquiredRemovals() []store.DynamicAccount {
	s.mu.Lock()
	defer s.mu.Unlock()
	var list []store.DynamicAccount
	for name, version := range s.acquiredRemovals {
		if row := s.rows[name]; row.Version == version && !s.removalsInProgress[name] {
			s.removalsInProgress[name] = true
			list = append(list, row)
		}
		delete(s.acquiredRemovals, name)
	}
	return list
}

// startRemoval removes an account from Clouddriver in a new goroutine.
func (s *Service) startRemoval(ctx context.Context, row store.DynamicAccount) {
	s.removalGoroutines.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, RemovalTimeout-2*time.Second)
		defer cancel()
		err := s.opts.Registry.RemoveDynamic(ctx, row.Name)
		if ctx.Err() == nil {
			e := Event{Kind: RemovalCompleted}
			if err != nil {
				e = Event{Kind: RemovalFailed, ReasonCode: reasoncode.RemovalFailed,
					Reason: "failed to remove the account from Clouddriver: " + err.Error()}
			}
			if err := s.applyWithRetry(ctx, row.Name, e); err != nil {
				s.opts.Log.Warn("failed to remove dynamic account from Clouddriver; will retry", "account", row.Name, "error", err)
			}
		} // If ctx is done, no event is applied, and a bridge retries when the row's timer expires.
		s.mu.Lock()
		delete(s.removalsInProgress, row.Name)
		s.mu.Unlock()
		s.triggerReconcile()
	})
}

// applyWithRetry applies an event to the latest version of a row, and retries on conflicts.
func (s *Service) applyWithRetry(ctx context.Context, name string, e Event) error {
	for range maxWriteAttempts {
		row, err := s.reloadRow(ctx, name)
		if err != nil {
			return err
		}
		r, err := Step(accountFromRow(row), e)
		if err != nil || !r.Changed {
			return err
		}
		if done, err := s.applyEvent(ctx, row, e, systemActor); done || err != nil {
			return err
		}
	}
	return nil
}
