package accounts

import (
	"context"
	"errors"
	"maps"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

const (
	// pollInterval is how soon a bridge learns what another one changed.
	pollInterval = 2 * time.Second
	// removalInterval is how often removals that a dead bridge left unfinished are looked for.
	removalInterval = time.Minute
	// forgetAfter is how long a removed account keeps its row, so that every bridge sees that it was removed.
	tombstoneTTL = 2*pollInterval + time.Second
	// findPatience is how long a command waits for the database to say that its account is not known.
	findTimeout = 3 * time.Second
)

// Run follows the accounts in the database until ctx ends. The tables must be there, and the directory must run.
func (r *Registry) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	follow := r.opts.Directory.Follow
	group.Go(func() error { return follow(ctx, pollInterval, "accounts", r.poll) })
	group.Go(func() error { return follow(ctx, removalInterval, "removals", r.resumeRemovals) })
	group.Go(func() error { return follow(ctx, pollInterval, "removals", r.purgeTombstones) })
	group.Go(func() error { return follow(ctx, expiryInterval, "grace", r.removeExpired) })
	group.Go(func() error { return follow(ctx, armoryPollInterval, "accounts that wait", r.endArmoryWaits) })
	return group.Wait()
}

// poll reads what has changed since the last time.
func (r *Registry) poll(ctx context.Context) error {
	r.pollMu.Lock()
	defer r.pollMu.Unlock()
	return r.pollLocked(ctx)
}

// Find is Get for who may know more than this bridge: another one may have told of the account already. One that is not
// known here is looked for in the database; many that ask at once cause one look after another, not one each.
func (r *Registry) Find(ctx context.Context, name string) (Account, bool) {
	requestedAt := time.Now()
	if a, found := r.Get(name); found || !r.IsComplete() {
		return a, found
	}
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	r.pollMu.Lock()
	if !r.lastPollStart.After(requestedAt) {
		if err := r.pollLocked(ctx); err != nil {
			r.opts.Log.Debug("failed to look up an unknown account", "account", name, "error", err)
		}
	}
	r.pollMu.Unlock()
	return r.Get(name)
}

// look is poll with the lock held.
func (r *Registry) pollLocked(ctx context.Context) error {
	startedAt := time.Now()
	r.mu.Lock()
	writesBefore, edits, needsDirectory := r.localWrites, r.edits, !r.complete
	r.mu.Unlock()
	// Before the accounts: one that has gone because it was released is known as released then.
	releases, err := r.opts.Store.Released(ctx)
	if err != nil {
		return err
	}
	paused, waiting, err := r.opts.Store.Paused(ctx)
	if err != nil {
		return err
	}
	revisions, err := r.readRevisions(ctx)
	if err != nil {
		return err
	}
	// Nothing changes for hours, and there are thousands.
	unchanged := !needsDirectory && r.lastMerge.digest == r.digest && r.lastMerge.localWrites == writesBefore &&
		r.lastMerge.edits == edits && maps.Equal(r.lastMerge.releases, releases)
	if !unchanged {
		if edits, err = r.merge(ctx, writesBefore, needsDirectory, revisions, releases); err != nil {
			return err
		}
		r.lastMerge = mergeState{r.digest, writesBefore, edits, releases}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.localWrites == writesBefore {
		r.setReleases(releases)
		r.paused, r.waiting = toTimes(paused), toTimes(waiting)
	}
	r.lastPollStart = startedAt
	return nil
}

// merged is what the registry was brought up to date with last.
type mergeState struct {
	digest string
	// As the registry's were then.
	localWrites, edits uint64
	releases           map[string]int64
}

// merge brings the registry up to date with what the database has, and returns its edits after that. The lock is held.
func (r *Registry) merge(ctx context.Context, writesBefore uint64, needsDirectory bool, revisions map[string]uint64,
	releases map[string]int64) (edits uint64, err error) {
	var changedNames []string
	r.mu.Lock()
	for name, revision := range revisions {
		if existing := r.accounts[name]; revision != 0 && (existing == nil || existing.revision < revision) {
			changedNames, needsDirectory = append(changedNames, name), needsDirectory || existing == nil
		}
	}
	r.mu.Unlock()
	rows, err := r.opts.Store.Accounts(ctx, changedNames)
	if err != nil {
		return 0, err
	}
	if needsDirectory { // a new account without its agents would look as if these had been away for long
		if err := r.opts.Directory.Look(ctx); err != nil {
			return 0, err
		}
	}
	r.notifyRemovals(writesBefore, revisions, releases)
	return r.applyRows(writesBefore, revisions, rows), nil
}

// readRevisions asks for the revisions of all accounts, unless they are those of the last time. The lock is held.
func (r *Registry) readRevisions(ctx context.Context) (map[string]uint64, error) {
	digest, err := r.opts.Store.AccountsDigest(ctx)
	if err != nil || digest == r.digest {
		return r.revisions, err
	}
	revisions, err := r.opts.Store.AccountRevisions(ctx)
	if err == nil {
		r.revisions, r.digest = revisions, digest
	}
	return revisions, err
}

// letGo tells sessions of accounts that another bridge removes, before they are forgotten here. Those that are released
// stay declared.
func (r *Registry) notifyRemovals(writesBefore uint64, revisions map[string]uint64, releases map[string]int64) {
	var leaving []string
	r.mu.Lock()
	for name, existing := range r.accounts {
		revision, exists := revisions[name]
		if _, released := releases[name]; exists && revision == 0 && !released && existing.lastWrite <= writesBefore {
			leaving = append(leaving, name)
		}
	}
	r.mu.Unlock()
	for _, name := range leaving {
		r.notifyLeaving(name)
	}
}

// take merges what poll read when Registry.stored was before. What this bridge stored in the meantime is newer and
// stays.
func (r *Registry) applyRows(writesBefore uint64, revisions map[string]uint64, rows []store.Account) (edits uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, existing := range r.accounts {
		if revisions[name] == 0 && existing.lastWrite <= writesBefore {
			r.drop(name)
		}
	}
	for _, row := range rows {
		if existing := r.accounts[row.Name]; row.Removing || existing != nil && existing.revision >= row.Revision {
			continue
		}
		a, err := decodeRow(row)
		if err != nil {
			r.opts.Log.Error("failed to decode an account from the database", "account", row.Name, "error", err)
			continue
		}
		r.put(row.Name, a)
	}
	if !r.complete {
		r.complete = true
		r.notifyChangedLocked()
	}
	return r.edits
}

// resumeRemovals ends removals and releases whose bridge did not. While other bridges live, one of them may be at it
// still: then only what was not ended a pass ago either.
func (r *Registry) resumeRemovals(ctx context.Context) error {
	if err := errors.Join(r.opts.Directory.Look(ctx), r.poll(ctx)); err != nil { // who lives, and what is released
		return err
	}
	revisions, err := r.opts.Store.AccountRevisions(ctx)
	if err != nil {
		return err
	}
	r.mu.Lock()
	previous, onlyBridge := r.unfinished, len(r.opts.Directory.Others()) == 0
	r.unfinished = map[string]bool{}
	var due []string
	for name, revision := range revisions {
		_, released := r.released[name]
		if _, hasTombstone := r.tombstones[name]; revision != 0 && !released || r.removing[name] || hasTombstone {
			continue
		}
		r.unfinished[name] = true
		if onlyBridge || previous[name] {
			due = append(due, name)
		}
	}
	r.mu.Unlock()
	return forEach(ctx, due, r.finishRemoval)
}

// finish ends a removal or a release, unless the account was declared or resumed again meanwhile.
func (r *Registry) finishRemoval(ctx context.Context, name string) error {
	released, err := r.opts.Store.Released(ctx)
	if err != nil {
		return err
	}
	if _, isReleased := released[name]; isReleased {
		_, _, err = r.Release(ctx, name)
		return err
	}
	rows, err := r.opts.Store.Accounts(ctx, []string{name})
	if err != nil || len(rows) == 0 || !rows[0].Removing {
		return err
	}
	_, _, err = r.Remove(ctx, name)
	return err
}
