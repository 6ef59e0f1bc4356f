package accounts

import (
	"context"
	"errors"
	"time"
)

// disconnectedSince returns when an account without a session last had an agent, or zero if that is unknown.
func (r *Registry) disconnectedSince(a *accountEntry) time.Time {
	if a.agent.SinceMillis == 0 {
		return r.lastSeen(a)
	}
	return latest(r.lastSeen(a), time.UnixMilli(a.agent.SinceMillis))
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// refreshLiveness reloads the sessions and accounts, and returns the time to compare their last-seen times with. Those
// come from both the local clock and the database clock, so it returns whichever is behind.
func (r *Registry) refreshLiveness(ctx context.Context) (time.Time, error) {
	if err := errors.Join(r.opts.Directory.Refresh(ctx), r.poll(ctx)); err != nil {
		return time.Time{}, err
	}
	clock, err := r.opts.Store.NowMillis(ctx)
	if err != nil {
		return time.Time{}, err
	}
	now := time.Now()
	if database := time.UnixMilli(clock); database.Before(now) {
		return database, nil
	}
	return now, nil
}
