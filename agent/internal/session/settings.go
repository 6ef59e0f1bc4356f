package session

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/proto/link"
)

// settingsTimeout is how long an operation waits for the bridge to accept its account.
const settingsTimeout = 10 * time.Second

// applySettings applies the settings of an accepted account, and lets its operations start.
func (s *Session) applySettings(action link.Configure) {
	a := s.lookupAccount(action.Account)
	if a == nil {
		return
	}
	if a.ApplySettings != nil {
		a.ApplySettings(action.Settings)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	a.hasSettings = true
	s.broadcastChange()
}

// awaitExecutor returns an account's executor once the account has its settings, which name the cluster that it may
// use. An operation can arrive first, because it uses another stream. The result is nil if the account is not served.
func (s *Session) awaitExecutor(ctx context.Context, account string) Executor {
	ctx, cancel := context.WithTimeout(ctx, settingsTimeout)
	defer cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		a := s.accounts[account]
		if a != nil && a.hasSettings {
			return a.Executor
		}
		if a == nil || ctx.Err() != nil {
			return nil
		}

		changed := s.nextChange()
		s.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		s.mu.Lock()
	}
}
