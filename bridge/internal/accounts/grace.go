package accounts

import (
	"context"
	"errors"
	"slices"
	"time"
)

const (
	// graceInterval is how often accounts are looked for whose grace is over.
	expiryInterval = time.Minute
	// settle is how long a bridge must have followed the database before it takes out anything: agents and bridges that
	// could reach nobody come back first.
	expiryWarmupPeriod = time.Hour
)

// expire takes out accounts that no agent has served for longer than somebody configured. Without that, absence takes
// out nothing.
func (r *Registry) removeExpired(ctx context.Context) error {
	if r.opts.RemoveAfter <= 0 {
		return nil
	}
	// What is known may be of before this process or its database stood still.
	if err := errors.Join(r.opts.Directory.Look(ctx), r.poll(ctx)); err != nil {
		return err
	}
	// Times are of either clock: what is over by the one that is behind is over.
	clock, err := r.opts.Store.Clock(ctx)
	if err != nil {
		return err
	}
	now := time.Now()
	if database := time.UnixMilli(clock); database.Before(now) {
		now = database
	}
	return forEach(ctx, r.expiredAccounts(now), func(ctx context.Context, name string) error {
		r.opts.Log.Warn("removing account: disconnected for longer than accounts.removeAfter",
			"account", name, "after", r.opts.RemoveAfter.String())
		_, _, err := r.Remove(ctx, name)
		return err
	})
}

// expired lists the accounts whose grace is over.
func (r *Registry) expiredAccounts(now time.Time) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.opts.RemoveAfter <= 0 || !r.complete || now.Sub(r.opts.Directory.Uninterrupted()) < min(expiryWarmupPeriod,
		r.opts.RemoveAfter) {
		return nil
	}
	var names []string
	for name, a := range r.accounts {
		_, released := r.released[name]
		if seen := r.lastSeen(a); r.withSessions(a).Connected() || r.removing[name] || released || seen.IsZero() ||
			now.Sub(seen) <= r.opts.RemoveAfter {
			continue
		}
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}
