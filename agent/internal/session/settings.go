package session

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// settingsTimeout is how long an operation waits for the bridge to accept its account.
const settingsTimeout = 10 * time.Second

// ErrRestarting means that a call of SetAccounts will replace the account, which the bridge then accepts again.
var ErrRestarting = errors.New("the account is restarting with new settings")

// applySettings applies the settings of an accepted account, and lets its operations start.
func (s *Session) applySettings(action link.Configure) {
	a := s.lookupAccount(action.Account)
	if a == nil {
		return
	}
	var err error
	if a.ApplySettings != nil {
		err = a.ApplySettings(action.Settings, action.Inherited)
	}

	a.feedStateMachine(func(time.Time) {
		a.hasSettings = err == nil
		a.settingsError = err
		if a.mayRestart && !errors.Is(err, ErrRestarting) {
			a.mayRestart = false
			a.sendClusterInfo()
		}
	})
}

// applyCachePolicy starts or changes the watches of an account, unless its settings are not in effect.
func (s *Session) applyCachePolicy(action link.CacheBy) {
	s.mu.Lock()
	a := s.accounts[action.Account]
	if a == nil || !a.hasSettings {
		s.mu.Unlock()
		return // The next verdict brings the policy again.
	}
	if action.Policy.GetPostgresql() {
		a.Inventory.SetDialect(cats.PostgreSQL)
	}
	s.mu.Unlock()
	a.Cluster.SetCachePolicy(action.Policy)
}

// recordAcceptance passes an accepted account to the startup gate, once it is known whether the account can be served.
func (s *Session) recordAcceptance(account string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.state.RejectedAccounts, account)
	a := s.accounts[account]
	if a == nil {
		return
	}
	if a.hasSettings {
		s.startupGate.recordVerdict(&linkv1.AccountVerdict{Account: account, Accepted: true})
	}
	if a.hasInvalidSettings() {
		s.startupGate.recordVerdict(&linkv1.AccountVerdict{Account: account, Reason: a.settingsError.Error()})
	}
}

func (a *accountSink) hasInvalidSettings() bool {
	return a.settingsError != nil && !errors.Is(a.settingsError, ErrRestarting)
}

// rejectingExecutor starts no operation, for the reason that it holds.
type rejectingExecutor struct{ reason error }

// Run implements Executor.
func (e rejectingExecutor) Run(context.Context, *linkv1.Operation, io.Writer) *linkv1.Outcome {
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_NOT_STARTED, Reason: e.reason.Error()}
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
		if a != nil && a.hasInvalidSettings() {
			return rejectingExecutor{a.settingsError}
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
