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
const waitInterval = 5 * time.Second

// wait pauses an account that is new here, if it has to wait.
func (r *Registry) wait(ctx context.Context, d *linkv1.Account) error {
	name := d.GetName()
	if r.isCalled() {
		return nil // the Armory Scale Agent is off
	}
	served, err := r.o.Store.ServedByArmory(ctx, []string{name})
	if err != nil || !served[name] {
		return err
	}
	waits, err := r.o.Store.WaitForArmory(ctx, name)
	if err != nil || !waits {
		return err
	}
	r.mu.Lock()
	r.paused[name] = time.Now()
	r.waiting[name] = r.paused[name]
	r.stored++
	r.mu.Unlock()
	r.o.Log.Warn("account is not cached yet because the Armory Scale Agent still serves it", "account", name)
	return nil
}

// endWaits lets accounts go that have to wait no longer.
func (r *Registry) endWaits(ctx context.Context) error {
	names := slices.Sorted(maps.Keys(r.Waiting()))
	if len(names) == 0 {
		return nil
	}
	if !r.isCalled() {
		served, err := r.o.Store.ServedByArmory(ctx, names)
		if err != nil {
			return err
		}
		names = slices.DeleteFunc(names, func(name string) bool { return served[name] })
	}
	if err := r.o.Store.EndWaits(ctx, names); err != nil || len(names) == 0 {
		return err
	}
	r.mu.Lock()
	for _, name := range names {
		if _, waits := r.waiting[name]; waits { // and nobody has paused it since
			delete(r.waiting, name)
			delete(r.paused, name)
		}
	}
	r.stored++
	r.mu.Unlock()
	r.o.Log.Info("starting to cache accounts that the Armory Scale Agent no longer serves",
		"accounts", len(names))
	return nil
}

func (r *Registry) isCalled() bool { return r.o.Called != nil && r.o.Called() }

// Waiting returns those of the paused accounts that wait for the end of the Armory Scale Agent, and since when.
func (r *Registry) Waiting() map[string]time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.waiting)
}
