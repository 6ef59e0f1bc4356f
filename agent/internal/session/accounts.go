package session

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
	"github.com/fairlead/fairlead/proto/link"
)

// SetAccounts replaces the served accounts, and may be called before or during Run. An account whose Inventory pointer
// is unchanged keeps its watches, and only its Declaration and Executor are updated. All other accounts are stopped or
// started.
//
// removed names the accounts that the user deleted. They are also removed from Clouddriver.
func (s *Session) SetAccounts(accounts []Account, removed []string) error {
	s.mu.Lock()
	next, served, err := s.buildAccounts(accounts)
	if err != nil {
		s.mu.Unlock()
		return err
	}
	previous := s.accounts
	s.accounts = next
	s.stateMachine.SetAccounts(time.Now(), served, removed)
	for name, a := range previous {
		if next[name] == a {
			continue
		}
		a.removed = true
		if a.cancelWatches != nil {
			a.cancelWatches()
		}
		delete(s.state.RejectedAccounts, name)
	}
	for _, a := range next {
		s.startAccountWatches(a)
	}
	s.collectActions()
	s.broadcastChange()
	s.mu.Unlock()
	wake.Notify(s.wakeSessionWriter)
	wake.Notify(s.wakeInventoryWriter)
	wake.Notify(s.wakeOperationWriter)
	wake.Notify(s.wakeActionLoop)
	return nil
}

// buildAccounts builds the new account map. It reuses the existing entry of an account whose Inventory pointer is
// unchanged. The caller must hold s.mu.
func (s *Session) buildAccounts(accounts []Account) (map[string]*accountSink, []link.Served, error) {
	next := make(map[string]*accountSink, len(accounts))
	served := make([]link.Served, 0, len(accounts))
	for _, a := range accounts {
		name := a.Declaration.GetName()
		if next[name] != nil {
			return nil, nil, fmt.Errorf("duplicate account %q", name)
		}
		next[name] = &accountSink{
			Account:      a,
			session:      s,
			name:         name,
			syncedKinds:  map[cats.Type]bool{},
			droppedKinds: map[cats.Type]bool{},

			mayRestart: len(a.Declaration.GetUnsetSettings()) > 0,
		}
		served = append(served, s.toServed(a))
	}
	for name, existing := range s.accounts {
		if a := next[name]; a != nil && a.Inventory == existing.Inventory {
			existing.Declaration, existing.Executor = a.Declaration, a.Executor
			next[name] = existing
		}
	}
	return next, served, nil
}

// startAccountWatches starts watching an account's cluster, unless Run has not started yet. The caller must hold s.mu.
func (s *Session) startAccountWatches(a *accountSink) {
	if s.watchCtx == nil || a.cancelWatches != nil {
		return
	}
	ctx, cancel := context.WithCancel(s.watchCtx)
	a.watchCtx, a.cancelWatches = ctx, cancel
	s.watchWG.Go(func() {
		if err := a.Cluster.Run(ctx, a); err != nil && ctx.Err() == nil {
			s.cfg.Log.Error("stopped serving account", "account", a.name, "error", err.Error())
		}
	})
}

// startAllWatches starts the watches of the current accounts. Until ctx is canceled, the watches of accounts that are
// added later start immediately.
func (s *Session) startAllWatches(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.watchCtx = ctx
	for _, a := range s.accounts {
		s.startAccountWatches(a)
	}
}

// waitForWatches waits until all watches have stopped. The context passed to startAllWatches must already be canceled.
func (s *Session) waitForWatches() {
	s.mu.Lock()
	s.watchCtx = nil
	s.mu.Unlock()
	s.watchWG.Wait()
}

// lookupAccount returns the named account, or nil if it is not served.
func (s *Session) lookupAccount(name string) *accountSink {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.accounts[name]
}

// listAccounts returns a snapshot of the served accounts.
func (s *Session) listAccounts() []*accountSink {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.accounts))
}

// errAccountRemoved aborts pending work for an account that is no longer served.
var errAccountRemoved = errors.New("the agent no longer serves the account")
