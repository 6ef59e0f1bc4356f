package accounts

import (
	"context"
	"maps"
	"time"
)

// Pause pauses caching for an account. The account is no longer attached, its cached rows are kept, and operations
// continue. Pause reports whether the account exists.
func (r *Registry) Pause(ctx context.Context, name string) (found bool, err error) {
	known, err := r.opts.Store.Accounts(ctx, []string{name})
	if err != nil || len(known) == 0 {
		return false, err
	}
	if err := r.opts.Store.PauseCaching(ctx, name); err != nil {
		return true, err
	}
	r.mu.Lock()
	if _, known := r.pausedAt[name]; !known {
		r.pausedAt[name] = time.Now()
	}
	delete(r.waitingForArmory, name)
	r.writeSeq++
	r.mu.Unlock()
	r.opts.Log.Info("account caching paused", "account", name)
	return true, nil
}

// Unpause resumes caching for an account. It reports whether the account was paused.
func (r *Registry) Unpause(ctx context.Context, name string) (found bool, err error) {
	if found, err = r.opts.Store.UnpauseCaching(ctx, name); err != nil || !found {
		return found, err
	}
	r.mu.Lock()
	delete(r.pausedAt, name)
	delete(r.waitingForArmory, name)
	r.writeSeq++
	r.mu.Unlock()
	r.opts.Log.Info("account caching resumed", "account", name)
	return true, nil
}

// PausedAccounts returns the paused accounts and the time at which each was paused.
func (r *Registry) PausedAccounts() map[string]time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.pausedAt)
}

// PauseReason returns the reason why caching is paused for an account, or "" if it is not paused.
func (r *Registry) PauseReason(name string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.returns[name].IsPending() {
		return "the account is being released or removed"
	}
	if _, isWaiting := r.waitingForArmory[name]; isWaiting {
		return "the Armory Scale Agent still serves the account"
	}
	if _, paused := r.pausedAt[name]; paused {
		return "caching is paused for the account"
	}
	return ""
}

func millisToTimes(ms map[string]int64) map[string]time.Time {
	result := make(map[string]time.Time, len(ms))
	for name, since := range ms {
		result[name] = time.UnixMilli(since)
	}
	return result
}
