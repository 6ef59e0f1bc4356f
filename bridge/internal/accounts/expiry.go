package accounts

import (
	"context"
	"errors"
	"slices"
	"time"
)

const (
	// expiryInterval is how often a bridge checks for expired accounts.
	expiryInterval = time.Minute
	// expiryWarmupPeriod is how long a bridge must have polled the database without interruption before it removes
	// expired accounts. It gives agents and other bridges time to reconnect after an outage.
	expiryWarmupPeriod = time.Hour
)

// removeExpired removes accounts that have been disconnected for longer than Options.RemoveAfter. Without that option,
// disconnected accounts are never removed.
func (r *Registry) removeExpired(ctx context.Context) error {
	if r.opts.DisconnectedRetention <= 0 {
		return nil
	}
	// Reload the sessions and accounts first. The in-memory copy may be stale if this process or the database was
	// suspended.
	if err := errors.Join(r.opts.Directory.Refresh(ctx), r.poll(ctx)); err != nil {
		return err
	}
	// The last-seen timestamps come from both the local clock and the database clock. Compare them with whichever clock
	// is behind, so that no account expires early.
	clock, err := r.opts.Store.NowMillis(ctx)
	if err != nil {
		return err
	}
	now := time.Now()
	if database := time.UnixMilli(clock); database.Before(now) {
		now = database
	}
	expired := slices.DeleteFunc(r.expiredAccounts(now), r.isAwaitingApproval)
	return forEach(ctx, expired, func(ctx context.Context, name string) error {
		keptReason, err := r.RemoveUnlessShared(ctx, name)
		if keptReason == "" && err == nil {
			r.opts.Log.Warn("removed account: disconnected for longer than accounts.removeAfter",
				"account", name, "after", r.opts.DisconnectedRetention.String())
		}
		return err
	})
}

// expiredAccounts returns the sorted names of the accounts that have been disconnected for longer than
// Options.RemoveAfter.
func (r *Registry) expiredAccounts(now time.Time) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.opts.DisconnectedRetention <= 0 || !r.loaded ||
		now.Sub(r.opts.Directory.PollingSince()) < min(expiryWarmupPeriod,
			r.opts.DisconnectedRetention) {
		return nil
	}
	var names []string
	for name, a := range r.accounts {
		_, released := r.releasedAt[name]
		if seen := r.lastSeen(a); r.accountWithSessions(a).IsConnected() || r.removalsInProgress[name] || released ||
			seen.IsZero() || now.Sub(seen) <= r.opts.DisconnectedRetention {
			continue
		}
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}
