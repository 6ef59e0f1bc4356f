package accounts

import (
	"context"
	"maps"
	"slices"
	"time"
)

// This file pauses the caching of an account that was not migrated and that the Armory Scale Agent still serves.
// Otherwise Spinnaker would show every resource twice. The account is paused before its first attach, like an account
// in a migration wave.
//
// The pause ends for one account when the Armory Scale Agent stops serving the account, or when a user resumes it. The
// pause ends for all accounts when Clouddriver calls a bridge, because the Fairlead plugin makes no calls while the
// Armory plugin is enabled.

// armoryPollInterval is how often a bridge checks whether the Armory Scale Agent still serves the accounts that were
// paused for that reason.
const armoryPollInterval = 5 * time.Second

// pauseForArmory pauses a new account that the Armory Scale Agent still serves.
func (r *Registry) pauseForArmory(ctx context.Context, name string) error {
	isWaiting, err := r.opts.Store.PauseForArmory(ctx, name)
	if err != nil || !isWaiting {
		return err
	}
	r.mu.Lock()
	r.pausedAt[name] = time.Now()
	r.waitingForArmory[name] = r.pausedAt[name]
	r.writeSeq++
	r.mu.Unlock()
	r.opts.Log.Warn("account is not cached yet because the Armory Scale Agent still serves it", "account", name)
	return nil
}

// resumeArmoryPausedAccounts resumes the accounts that the Armory Scale Agent no longer serves.
func (r *Registry) resumeArmoryPausedAccounts(ctx context.Context) error {
	names := slices.Sorted(maps.Keys(r.WaitingForArmory()))
	if len(names) == 0 {
		return nil
	}
	if !r.isPluginActive() {
		served, err := r.opts.Store.AccountsServedByArmory(ctx, names)
		if err != nil {
			return err
		}
		names = slices.DeleteFunc(names, func(name string) bool { return served[name] })
	}
	if err := r.opts.Store.EndArmoryPauses(ctx, names); err != nil || len(names) == 0 {
		return err
	}
	r.mu.Lock()
	for _, name := range names {
		// Skip an account that a user has paused in the meantime. Pause removes the account from waitingForArmory, and
		// the user's pause must stay in effect.
		if _, isWaiting := r.waitingForArmory[name]; isWaiting {
			delete(r.waitingForArmory, name)
			delete(r.pausedAt, name)
		}
	}
	r.writeSeq++
	r.mu.Unlock()
	r.opts.Log.Info("starting to cache accounts that the Armory Scale Agent no longer serves",
		"accounts", len(names))
	return nil
}

func (r *Registry) isPluginActive() bool {
	return r.opts.IsPluginActive != nil && r.opts.IsPluginActive()
}

// WaitingForArmory returns the accounts that are paused because the Armory Scale Agent serves them, and the start of
// each pause.
func (r *Registry) WaitingForArmory() map[string]time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.waitingForArmory)
}
