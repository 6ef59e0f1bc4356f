package accounts

import (
	"context"
	"maps"
	"slices"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file pauses accounts that were not migrated while the Armory Scale Agent serves them, because Spinnaker would
// show every resource twice. Like the accounts of a migration wave, they are paused before their first attach. The wait
// ends for all accounts once Clouddriver calls a bridge, because the Fairlead plugin is inactive while the Armory
// plugin is enabled. It ends for one account when the Armory Scale Agent stops serving the account, or when a user
// resumes it.

// armoryPollInterval is how often a bridge checks whether accounts must keep waiting.
const armoryPollInterval = 5 * time.Second

// pauseIfServedByArmory pauses a new account if the Armory Scale Agent still serves it.
func (r *Registry) pauseIfServedByArmory(ctx context.Context, d *linkv1.Account) error {
	name := d.GetName()
	if r.isPluginActive() {
		return nil // The Armory Scale Agent is disabled.
	}
	served, err := r.opts.Store.ServedByArmory(ctx, []string{name})
	if err != nil || !served[name] {
		return err
	}
	isWaiting, err := r.opts.Store.PauseForArmory(ctx, name)
	if err != nil || !isWaiting {
		return err
	}
	r.mu.Lock()
	r.paused[name] = time.Now()
	r.waitingForArmory[name] = r.paused[name]
	r.writeSeq++
	r.mu.Unlock()
	r.opts.Log.Warn("account is not cached yet because the Armory Scale Agent still serves it", "account", name)
	return nil
}

// endArmoryWaits resumes the accounts that the Armory Scale Agent no longer serves.
func (r *Registry) resumeArmoryPausedAccounts(ctx context.Context) error {
	names := slices.Sorted(maps.Keys(r.WaitingForArmory()))
	if len(names) == 0 {
		return nil
	}
	if !r.isPluginActive() {
		served, err := r.opts.Store.ServedByArmory(ctx, names)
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
		if _, isWaiting := r.waitingForArmory[name]; isWaiting { // False if a user has paused the account since.
			delete(r.waitingForArmory, name)
			delete(r.paused, name)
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
