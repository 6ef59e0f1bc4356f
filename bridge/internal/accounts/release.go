package accounts

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/shell"
)

const (
	// cleanupPatience is how long a release waits for a cleanup, which takes seconds, and cleanupPause how often it
	// looks.
	cleanupTimeout      = time.Minute
	cleanupPollInterval = 200 * time.Millisecond
	// handOver is how long Clouddrivers may take to know that an account is theirs.
	handoverPeriod = 30 * time.Second
)

// Release hands an account back to Clouddriver's own polling: nobody attaches it any more, then everything that is
// cached of it goes, and only then does it leave the list, so that the first poll finds nothing of ours. Agents that
// declare it are refused until Resume. It returns how many rows were deleted, and whether the account was there.
func (r *Registry) Release(ctx context.Context, name string) (deleted int, found bool, err error) {
	known, err := r.opts.Store.Accounts(ctx, []string{name})
	if err != nil || len(known) == 0 { // it was released already: what there is now is of Clouddriver's polling
		return 0, r.IsReleased(name), err
	}
	if err := r.opts.Store.Release(ctx, name); err != nil {
		return 0, true, err
	}
	r.mu.Lock()
	if _, known := r.released[name]; !known {
		r.released[name] = time.Now()
		r.localWrites++
		r.notifyChangedLocked()
	}
	r.mu.Unlock()
	if deleted, err = r.Clear(ctx, name); err != nil {
		return deleted, true, err
	}
	releases, err := r.opts.Store.Released(ctx)
	if err != nil {
		return deleted, true, err
	}
	if _, ok := releases[name]; !ok {
		return deleted, true, fmt.Errorf("account %q was not released because it was resumed during the release; its agent still serves the account",
			name)
	}
	if err := r.awaitCleanup(ctx, name); err != nil {
		return deleted, true, err
	}
	more, _, err := r.Remove(ctx, name)
	r.opts.Log.Info("account released to the built-in Kubernetes provider", "account", name, "rows", deleted+more)
	return deleted + more, true, err
}

// awaitCleanup lets a cleanup of Clouddriver's end (HoldNew): it knows the caching agents that there were when it
// began, and would delete the rows of those that poll the account from now on. The next one waits until they are known.
func (r *Registry) awaitCleanup(ctx context.Context, name string) error {
	for start := time.Now(); ; {
		held, err := r.opts.Store.HandOver(ctx, name)
		if err != nil || !held {
			return err
		}
		if time.Since(start) > cleanupTimeout {
			r.opts.Log.Warn("Clouddriver's cleanup is still running and may delete the results of the first poll; the next poll restores them",
				"account", name)
			return nil
		}
		if err := backoff.Sleep(ctx, cleanupPollInterval); err != nil {
			return err
		}
	}
}

// Clear deletes what is cached of an account that is handed back, before Clouddriver polls it. Its agents go on with
// operations.
func (r *Registry) Clear(ctx context.Context, name string) (int, error) {
	r.mu.Lock()
	r.removing[name] = true // the minute's pass leaves it to us
	r.mu.Unlock()
	defer func() {
		r.mu.Lock()
		delete(r.removing, name)
		r.mu.Unlock()
	}()
	return r.opts.Cache.Remove(ctx, name)
}

// Resume takes a released account back, or ends its pause: the agent that declares it may attach again. It tells
// whether it was either.
func (r *Registry) Resume(ctx context.Context, name string) (found bool, err error) {
	paused, err := r.unpause(ctx, name)
	if err != nil {
		return false, err
	}
	if found, err = r.opts.Store.Resume(ctx, name); err != nil || !found {
		return paused || found, err
	}
	r.mu.Lock()
	delete(r.released, name)
	r.localWrites++
	r.notifyChangedLocked()
	r.mu.Unlock()
	r.opts.Log.Info("account resumed", "account", name)
	return true, nil
}

// Released returns the accounts that are released, and since when.
func (r *Registry) Released() map[string]time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.released)
}

// IsReleased tells whether an account is released.
func (r *Registry) IsReleased(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, released := r.released[name]
	return released
}

// refuseReleased says why an account is not taken; "" if it is.
func (r *Registry) checkNotReleased(name string) string {
	if !r.IsReleased(name) {
		return ""
	}
	return fmt.Sprintf(`account %q was released to Clouddriver's built-in Kubernetes provider; run "fairlead account resume %s" to return it to its agent`, name, shell.Word(name))
}

// takeReleases replaces what is known of releases. The lock is held.
func (r *Registry) setReleases(releases map[string]int64) {
	next := toTimes(releases)
	same := maps.EqualFunc(r.released, next, func(_, _ time.Time) bool { return true })
	if r.released = next; !same {
		r.notifyChangedLocked()
	}
}
