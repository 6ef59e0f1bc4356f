package accounts

import (
	"context"
	"maps"
	"slices"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file has accounts that no wave has moved wait while the Armory Scale Agent serves them, because Spinnaker would
// show everything twice. They are paused from before their first attach on, as those are that a wave prepares (package
// wave). The wait ends for all of them once a Clouddriver calls a bridge: our plugin does nothing beside the Armory
// Scale Agent's. It ends for one account when the Armory Scale Agent gives it up, or when a person resumes it.

// waitInterval is how often it is looked whether accounts have to wait still.
const armoryPollInterval = 5 * time.Second

// wait pauses an account that is new here, if it has to wait.
func (r *Registry) pauseIfServedByArmory(ctx context.Context, d *linkv1.Account) error {
	name := d.GetName()
	if r.isPluginActive() {
		return nil // the Armory Scale Agent is off
	}
	served, err := r.opts.Store.ServedByArmory(ctx, []string{name})
	if err != nil || !served[name] {
		return err
	}
	isWaiting, err := r.opts.Store.WaitForArmory(ctx, name)
	if err != nil || !isWaiting {
		return err
	}
	r.mu.Lock()
	r.paused[name] = time.Now()
	r.waiting[name] = r.paused[name]
	r.localWrites++
	r.mu.Unlock()
	r.opts.Log.Warn("account is not cached yet because the Armory Scale Agent still serves it", "account", name)
	return nil
}

// endWaits lets accounts go that have to wait no longer.
func (r *Registry) endArmoryWaits(ctx context.Context) error {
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
	if err := r.opts.Store.EndWaits(ctx, names); err != nil || len(names) == 0 {
		return err
	}
	r.mu.Lock()
	for _, name := range names {
		if _, isWaiting := r.waiting[name]; isWaiting { // and nobody has paused it since
			delete(r.waiting, name)
			delete(r.paused, name)
		}
	}
	r.localWrites++
	r.mu.Unlock()
	r.opts.Log.Info("starting to cache accounts that the Armory Scale Agent no longer serves",
		"accounts", len(names))
	return nil
}

func (r *Registry) isPluginActive() bool {
	return r.opts.IsPluginActive != nil && r.opts.IsPluginActive()
}

// Waiting returns those of the paused accounts that wait for the end of the Armory Scale Agent, and since when.
func (r *Registry) WaitingForArmory() map[string]time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.waiting)
}
