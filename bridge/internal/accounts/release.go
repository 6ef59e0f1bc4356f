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
	// cleanupTimeout is how long Release waits for Clouddriver to finish its cache cleanup, which normally takes
	// seconds. cleanupPollInterval is how often Release checks whether the cleanup has finished.
	cleanupTimeout      = time.Minute
	cleanupPollInterval = 200 * time.Millisecond
	// handoverPeriod is how long Clouddriver can take to start polling an account after Release has handed the account
	// back.
	handoverPeriod = 30 * time.Second
)

// Release hands an account back to Clouddriver's built-in Kubernetes provider. It returns the number of deleted rows
// and whether the account existed.
//
// Release first stops attaches and deletes the cached rows. Only then does it remove the account from the list, so that
// Clouddriver's first poll finds no rows from Fairlead. Agents that declare the account are rejected until
// ResumeAccount is
// called.
func (r *Registry) Release(ctx context.Context, name string) (deleted int, found bool, err error) {
	known, err := r.opts.Store.Accounts(ctx, []string{name})
	if err != nil || len(known) == 0 { // The account is unknown or already released. Any cached rows are Clouddriver's.
		return 0, r.IsReleased(name), err
	}
	if err := r.builtIn.RetainClaim(ctx, name); err != nil {
		return 0, true, err
	}
	if err := r.opts.Store.ReleaseAccount(ctx, name); err != nil {
		return 0, true, err
	}
	r.mu.Lock()
	if _, known := r.releasedAt[name]; !known {
		r.releasedAt[name] = time.Now()
		r.writeSeq++
		r.notifyChangedLocked()
	}
	r.mu.Unlock()
	if deleted, err = r.ClearCache(ctx, name); err != nil {
		return deleted, true, err
	}
	releases, err := r.opts.Store.ReleasedAccounts(ctx)
	if err != nil {
		return deleted, true, err
	}
	if _, ok := releases[name]; !ok {
		return deleted, true, fmt.Errorf("account %q was not released because it was resumed during the release; its agent still serves the account",
			name)
	}
	if err := r.awaitClouddriverCleanup(ctx, name); err != nil {
		return deleted, true, err
	}
	more, _, err := r.Remove(ctx, name)
	r.opts.Log.Info("account released to the built-in Kubernetes provider", "account", name, "rows", deleted+more)
	return deleted + more, true, err
}

// awaitClouddriverCleanup waits until Clouddriver has finished any running cleanup of its cache tables (see
// BlockNewAccounts). A
// cleanup keeps only the rows of the caching agents that existed when it started. A running cleanup would therefore
// delete the rows that Clouddriver writes for the released account. Later cleanups wait until Clouddriver has loaded
// the account.
func (r *Registry) awaitClouddriverCleanup(ctx context.Context, name string) error {
	for start := time.Now(); ; {
		held, err := r.opts.Store.HandOverAccount(ctx, name)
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

// ClearCache deletes the cached rows of an account before Clouddriver starts to poll it. The account's agents continue
// to run operations.
func (r *Registry) ClearCache(ctx context.Context, name string) (int, error) {
	r.mu.Lock()
	r.removalsInProgress[name] = true // The flag stops resumeRemovals from working on the same account.
	r.mu.Unlock()
	defer func() {
		r.mu.Lock()
		delete(r.removalsInProgress, name)
		r.mu.Unlock()
	}()
	return r.opts.Cache.RemoveAccount(ctx, name)
}

// ResumeAccount undoes Release or Pause, so that an agent can cache the account again. It reports whether the account
// was
// released or paused.
func (r *Registry) ResumeAccount(ctx context.Context, name string) (found bool, err error) {
	paused, err := r.Unpause(ctx, name)
	if err != nil {
		return false, err
	}
	if found, err = r.opts.Store.ResumeAccount(ctx, name); err != nil || !found {
		return paused || found, err
	}
	r.mu.Lock()
	delete(r.releasedAt, name)
	r.writeSeq++
	r.notifyChangedLocked()
	r.mu.Unlock()
	r.opts.Log.Info("account resumed", "account", name)
	return true, nil
}

// ReleasedAccounts returns the accounts that Release handed back to Clouddriver's built-in provider, with the time of
// each release.
func (r *Registry) ReleasedAccounts() map[string]time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.releasedAt)
}

// IsReleased reports whether Release has handed an account back to Clouddriver's built-in provider.
func (r *Registry) IsReleased(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, released := r.releasedAt[name]
	return released
}

// checkNotReleased returns the reason to reject an account that was handed back to Clouddriver's built-in provider. It
// returns "" for any other account.
func (r *Registry) checkNotReleased(name string) string {
	if !r.IsReleased(name) {
		return ""
	}
	return fmt.Sprintf(`account %q was released to Clouddriver's built-in Kubernetes provider; run "fairlead account resume %s" to return it to its agent`, name, shell.Quote(name))
}

// setReleasedAccounts replaces r.releasedAt, and notifies watchers if the set of names has changed. The caller must
// hold r.mu.
func (r *Registry) setReleasedAccounts(releases map[string]int64) {
	next := millisToTimes(releases)
	same := maps.EqualFunc(r.releasedAt, next, func(_, _ time.Time) bool { return true })
	if r.releasedAt = next; !same {
		r.notifyChangedLocked()
	}
}
