package dynamic

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

// letGo is how long agents have to let go of an account before it is taken out in any case.
const withdrawTimeout = DrainPeriod + 5*time.Second

// claimed lists the accounts on their way out that this bridge shall work on: it moved their due time by Due, or a
// person has just begun them. Of several bridges that saw one due, one could.
func (s *Service) takeClaims() []store.Dynamic {
	s.mu.Lock()
	defer s.mu.Unlock()
	var list []store.Dynamic
	for name, version := range s.claims {
		if row := s.rows[name]; row.Version == version && !s.removing[name] {
			s.removing[name] = true
			list = append(list, row)
		}
		delete(s.claims, name)
	}
	return list
}

// leave takes an account out of Clouddriver, beside Run.
func (s *Service) startRemoval(ctx context.Context, row store.Dynamic) {
	s.removals.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, RemovalTimeout-2*time.Second)
		defer cancel()
		err := s.removeFromRegistry(ctx, row.Name)
		if ctx.Err() == nil {
			e := Event{Kind: Removed}
			if err != nil {
				e = Event{Kind: RemovalFailed, Reason: "failed to remove the account from Clouddriver: " + err.Error()}
			}
			if err := s.applyWithRetry(ctx, row.Name, e); err != nil {
				s.opts.Log.Warn("failed to remove dynamic account from Clouddriver; will retry", "account", row.Name, "error", err)
			}
		} // else a bridge goes on when the time is over
		s.mu.Lock()
		delete(s.removing, row.Name)
		s.mu.Unlock()
		s.triggerReconcile()
	})
}

// insist lets an event happen to a row as it is now, whoever changes it at the same time.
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

// takeOut deletes what is cached of the account before Clouddriver polls it by itself, waits until no agent serves it,
// for a while, and takes it out. Rows, links and the list of accounts need no agent. One that an agent has in its own
// file by now is that agent's, and stays.
func (s *Service) removeFromRegistry(ctx context.Context, name string) error {
	if registered, exists := s.opts.Registry.Get(name); exists && registered.Declared.GetDynamic() != 0 {
		if _, err := s.opts.Registry.Clear(ctx, name); err != nil {
			return err
		}
	}
	timeout := time.NewTimer(withdrawTimeout)
	defer timeout.Stop()
	for waiting := true; waiting; {
		poll := time.After(100 * time.Millisecond) // sessions that end are no change of the registry's
		registered, exists := s.opts.Registry.Get(name)
		if exists && registered.Declared.GetDynamic() == 0 {
			return nil
		}
		if !exists || !registered.Connected() {
			break
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-timeout.C:
			waiting = false
		case <-poll:
		}
	}
	_, _, err := s.opts.Registry.Remove(ctx, name)
	return err
}
