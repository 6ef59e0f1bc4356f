package accounts

import (
	"context"
	"maps"
	"time"
)

// Pause has an account's caching stand still: nobody attaches it any more, what is cached stays as it is, operations go
// on. It tells whether the account was there.
func (r *Registry) Pause(ctx context.Context, name string) (found bool, err error) {
	known, err := r.opts.Store.Accounts(ctx, []string{name})
	if err != nil || len(known) == 0 {
		return false, err
	}
	if err := r.opts.Store.Pause(ctx, name); err != nil {
		return true, err
	}
	r.mu.Lock()
	if _, known := r.paused[name]; !known {
		r.paused[name] = time.Now()
	}
	delete(r.waiting, name)
	r.localWrites++
	r.mu.Unlock()
	r.opts.Log.Info("account caching paused", "account", name)
	return true, nil
}

// unpause ends a pause. It tells whether there was one.
func (r *Registry) unpause(ctx context.Context, name string) (found bool, err error) {
	if found, err = r.opts.Store.Unpause(ctx, name); err != nil || !found {
		return found, err
	}
	r.mu.Lock()
	delete(r.paused, name)
	delete(r.waiting, name)
	r.localWrites++
	r.mu.Unlock()
	r.opts.Log.Info("account caching resumed", "account", name)
	return true, nil
}

// Paused returns the accounts that are paused, and since when.
func (r *Registry) Paused() map[string]time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.paused)
}

// Rests says why an account's caching stands still; "": it does not.
func (r *Registry) PauseReason(name string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, isWaiting := r.waiting[name]; isWaiting {
		return "the Armory Scale Agent still serves the account"
	}
	if _, paused := r.paused[name]; paused {
		return "caching is paused for the account"
	}
	return ""
}

func toTimes(ms map[string]int64) map[string]time.Time {
	result := make(map[string]time.Time, len(ms))
	for name, since := range ms {
		result[name] = time.UnixMilli(since)
	}
	return result
}
