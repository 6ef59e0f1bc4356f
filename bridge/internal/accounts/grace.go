package accounts

import (
	"context"
	"errors"
	"slices"
	"time"
)

const (
	// graceInterval is how often accounts are looked for whose grace is over.
	graceInterval = time.Minute
	// settle is how long a bridge must have followed the database before it takes out anything: agents and bridges that
	// could reach nobody come back first.
	settle = time.Hour
)

// expire takes out accounts that no agent has served for longer than somebody configured. Without that, absence takes
// out nothing.
func (r *Registry) expire(ctx context.Context) error {
	if r.o.RemoveAfter <= 0 {
		return nil
	}
	// What is known may be of before this process or its database stood still.
	if err := errors.Join(r.o.Directory.Look(ctx), r.poll(ctx)); err != nil {
		return err
	}
	// Times are of either clock: what is over by the one that is behind is over.
	clock, err := r.o.Store.Clock(ctx)
	if err != nil {
		return err
	}
	now := time.Now()
	if database := time.UnixMilli(clock); database.Before(now) {
		now = database
	}
	return each(ctx, r.expired(now), func(ctx context.Context, name string) error {
		r.o.Log.Warn("removing account: disconnected for longer than accounts.removeAfter",
			"account", name, "after", r.o.RemoveAfter.String())
		_, _, err := r.Remove(ctx, name)
		return err
	})
}

// expired lists the accounts whose grace is over.
func (r *Registry) expired(now time.Time) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.o.RemoveAfter <= 0 || !r.complete || now.Sub(r.o.Directory.Uninterrupted()) < min(settle, r.o.RemoveAfter) {
		return nil
	}
	var names []string
	for name, a := range r.accounts {
		_, released := r.released[name]
		if seen := r.lastSeen(a); r.view(a).Connected() || r.removing[name] || released || seen.IsZero() ||
			now.Sub(seen) <= r.o.RemoveAfter {
			continue
		}
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}
