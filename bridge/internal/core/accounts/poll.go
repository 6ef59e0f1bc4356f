package accounts

import (
	"context"
	"errors"
	"maps"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/wake"
)

const (
	// pollInterval is how often a bridge polls the database for changes by other bridges.
	pollInterval = 2 * time.Second
	// pollTimeout limits a poll that a change has triggered.
	pollTimeout = 30 * time.Second
	// removalCheckInterval is how often a bridge checks for removals that a dead bridge left unfinished.
	removalCheckInterval = time.Minute
	// tombstoneTTL is how long the row of a removed account is kept, so that every bridge sees the removal.
	tombstoneTTL = 2*pollInterval + time.Second
	// accountLookupTimeout limits the database lookup of an unknown account.
	accountLookupTimeout = 3 * time.Second
)

// Run keeps the registry in sync with the database until ctx is done. The tables must exist, and the directory must be
// running.
func (r *Registry) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	runPeriodically := r.opts.Directory.Poll
	group.Go(func() error { return runPeriodically(ctx, pollInterval, "accounts", r.poll) })
	group.Go(func() error { return runPeriodically(ctx, pollInterval, "built-in accounts", r.removeContested) })
	group.Go(func() error { return runPeriodically(ctx, removalCheckInterval, "removals", r.resumeRemovals) })
	group.Go(func() error { return runPeriodically(ctx, pollInterval, "removals", r.purgeTombstones) })
	group.Go(func() error { return runPeriodically(ctx, expiryInterval, "grace", r.removeExpired) })
	group.Go(func() error {
		return runPeriodically(ctx, armoryPollInterval, "accounts that wait", r.resumeArmoryPausedAccounts)
	})
	group.Go(func() error { return runPeriodically(ctx, pollInterval, "account checks", r.writeObservations) })
	group.Go(func() error { return r.runReturns(ctx) })
	return group.Wait()
}

// poll updates the registry with the changes in the database since the previous poll.
func (r *Registry) poll(ctx context.Context) error {
	r.pollMu.Lock()
	defer r.pollMu.Unlock()
	return r.pollLocked(ctx)
}

// Find is like Get, but polls the database if the account is not in memory, because the caller may already have
// received the account from another bridge. Concurrent callers share polls.
func (r *Registry) Find(ctx context.Context, name string) (Account, bool) {
	requestedAt := time.Now()
	if a, found := r.Get(name); found || !r.IsComplete() {
		return a, found
	}
	ctx, cancel := context.WithTimeout(ctx, accountLookupTimeout)
	defer cancel()
	if err := r.pollAfter(ctx, requestedAt); err != nil {
		r.opts.Log.Debug("failed to look up an unknown account", "account", name, "error", err)
	}
	return r.Get(name)
}

// pollAfter polls unless a successful poll has started after the given time, so that concurrent callers share polls.
func (r *Registry) pollAfter(ctx context.Context, requestedAt time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	r.pollMu.Lock()
	defer r.pollMu.Unlock()
	if r.lastPollStart.After(requestedAt) {
		return nil
	}
	return r.pollLocked(ctx)
}

// pollLocked implements poll. The caller must hold r.pollMu.
func (r *Registry) pollLocked(ctx context.Context) error {
	startedAt := time.Now()
	r.mu.Lock()
	writesBefore := r.writeSeq
	r.mu.Unlock()
	// Read the returns before the accounts, so that an account is not listed again when its return ends.
	suspensions, err := r.opts.Store.AccountSuspensions(ctx)
	if err != nil {
		return err
	}
	r.mu.Lock()
	if !r.loaded { // The first list must already omit the unlisted accounts.
		r.returns = suspensions.Returns
		defer wake.Notify(r.returnsChanged)
	}
	r.mu.Unlock()

	var returned map[string]int64
	r.cursor.Recheck(r.unconfirmed.Take())
	err = r.opts.Store.ApplyChanges(ctx, &r.cursor, func(changes store.Changes) (err error) {
		returned, err = r.reload(ctx, changes, suspensions, writesBefore)
		return err
	})
	if err != nil {
		return err
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.setReturns(suspensions.Returns)
	r.setReturnedAccounts(returned)
	if r.writeSeq == writesBefore {
		r.pausedAt = millisToTimes(suspensions.PausedAt)
		r.waitingForArmory = millisToTimes(suspensions.WaitingForArmory)
	}
	if !r.loaded {
		r.loaded = true
		r.notifyChangedLocked()
	}
	r.lastPollStart = startedAt
	return nil
}

// resumeRemovals completes returns and removals that their bridge left unfinished. If other bridges are running, one
// of them may still be working on a removal. In that case, resumeRemovals completes only the removals that were also
// unfinished in its previous run.
func (r *Registry) resumeRemovals(ctx context.Context) error {
	// The check below needs the current bridges and returned accounts.
	if err := errors.Join(r.opts.Directory.Refresh(ctx), r.poll(ctx)); err != nil {
		return err
	}
	r.mu.Lock()
	previous, onlyBridge := r.unfinishedRemovals, len(r.opts.Directory.OtherBridges()) == 0
	r.unfinishedRemovals = map[string]bool{}
	var due []string
	leaving := maps.Clone(r.removingRows)
	for name := range r.returnedAt {
		if r.accounts[name] != nil {
			leaving[name] = true
		}
	}
	for name := range leaving {
		if _, hasTombstone := r.tombstones[name]; hasTombstone || r.removalsInProgress[name] {
			continue
		}
		r.unfinishedRemovals[name] = true
		if onlyBridge || previous[name] {
			due = append(due, name)
		}
	}
	r.mu.Unlock()
	return forEach(ctx, due, r.finishRemoval)
}

// finishRemoval completes a removal or a return, unless the account has since been declared again or resumed.
func (r *Registry) finishRemoval(ctx context.Context, name string) error {
	needsReturn, err := r.needsReturn(ctx, name)
	if err != nil {
		return err
	}
	if r.Has(name) && !r.IsReturned(name) {
		return nil
	}
	if !r.Has(name) && r.returnOf(name).Phase != "" {
		return nil // The return deletes its own tombstone.
	}
	if needsReturn { // An older bridge started the return.
		return r.opts.Store.BeginReturn(ctx, name, store.CauseExplicitReturn)
	}
	rows, err := r.opts.Store.Accounts(ctx, []string{name})
	if err != nil || len(rows) == 0 {
		return err
	}
	_, _, err = r.removeImmediately(ctx, name)
	return err
}
