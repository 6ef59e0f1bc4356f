package group

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
)

// This file implements the account registry and the circuit breaker's store with the fixture.

func (w *fixture) CountFailingAccounts(context.Context, time.Duration) (changed, failing int, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.changedAccounts, w.failingAccounts, nil
}

func (w *fixture) ResetCircuitBreaker(context.Context, string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.changedAccounts, w.failingAccounts, w.breakerResets = 0, 0, w.breakerResets+1
	return nil
}

// currentSpecs returns a copy, so that a test can change a group while a rollout runs.
func (w *fixture) currentSpecs() (specs []groupspec.Spec) {
	w.withLock(func() { specs = slices.Clone(w.specs) })
	return specs
}

func (w *fixture) List() (accounts []call.Account, complete bool) {
	w.withLock(func() { accounts, complete = slices.Clone(w.accounts), !w.loading })
	return accounts, complete
}

func (w *fixture) IsComplete() bool { return !w.loading }

func (w *fixture) Find(_ context.Context, name string) (call.Account, bool) {
	accounts, _ := w.List()
	i := slices.IndexFunc(accounts, func(a call.Account) bool { return a.Declaration.GetName() == name })
	if i < 0 {
		return call.Account{}, false
	}
	return accounts[i], true
}

func (w *fixture) BlockNewAccounts(context.Context, func([]call.Account) error) error { return nil }

func (w *fixture) ListChanges(uint64) call.AccountChanges { panic("rollouts do not list changes") }

func (w *fixture) Changed() <-chan struct{} { return nil }
