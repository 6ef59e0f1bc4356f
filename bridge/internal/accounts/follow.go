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
	forgetAfter = 2*pollInterval + time.Second
	// findPatience is how long a command waits for the database to say that its account is not known.
	findPatience = 3 * time.Second
)

// Run follows the accounts in the database until ctx ends. The tables must be there, and the directory must run.
func (r *Registry) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	follow := r.o.Directory.Follow
	group.Go(func() error { return follow(ctx, pollInterval, "accounts", r.poll) })
	group.Go(func() error { return follow(ctx, removalInterval, "removals", r.resumeRemovals) })
	group.Go(func() error { return follow(ctx, pollInterval, "removals", r.forget) })
	group.Go(func() error { return follow(ctx, graceInterval, "grace", r.expire) })
	group.Go(func() error { return follow(ctx, waitInterval, "accounts that wait", r.endWaits) })
	return group.Wait()
}

// poll reads what has changed since the last time.
func (r *Registry) poll(ctx context.Context) error {
	r.polling.Lock()
	defer r.polling.Unlock()
	return r.look(ctx)
}

// Find is Get for who may know more than this bridge: another one may have told of the account already. One that is not
// known here is looked for in the database; many that ask at once cause one look after another, not one each.
func (r *Registry) Find(ctx context.Context, name string) (Account, bool) {
	asked := time.Now()
	if a, known := r.Get(name); known || !r.IsComplete() {
		return a, known
	}
	ctx, cancel := context.WithTimeout(ctx, findPatience)
	defer cancel()
	r.polling.Lock()
	if !r.looked.After(asked) {
		if err := r.look(ctx); err != nil {
			r.o.Log.Debug("failed to look up an unknown account", "account", name, "error", err)
		}
	}
	r.polling.Unlock()
	return r.Get(name)
}

// look is poll with the lock held.
func (r *Registry) look(ctx context.Context) error {
	began := time.Now()
	r.mu.Lock()
	before, edits, unfamiliar := r.stored, r.edits, !r.complete
	r.mu.Unlock()
	// Before the accounts: one that has gone because it was released is known as released then.
	releases, err := r.o.Store.Released(ctx)
	if err != nil {
		return err
	}
	paused, waiting, err := r.o.Store.Paused(ctx)
	if err != nil {
		return err
	}
	revisions, err := r.readRevisions(ctx)
	if err != nil {
		return err
	}
	// Nothing changes for hours, and there are thousands.
	same := !unfamiliar && r.merged.digest == r.digest && r.merged.stored == before && r.merged.edits == edits &&
		maps.Equal(r.merged.releases, releases)
	if !same {
		if edits, err = r.merge(ctx, before, unfamiliar, revisions, releases); err != nil {
			return err
		}
		r.merged = merged{r.digest, before, edits, releases}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stored == before {
		r.takeReleases(releases)
		r.paused, r.waiting = times(paused), times(waiting)
	}
	r.looked = began
	return nil
}

// merged is what the registry was brought up to date with last.
type merged struct {
	digest string
	// As the registry's were then.
	stored, edits uint64
	releases      map[string]int64
}

// merge brings the registry up to date with what the database has, and returns its edits after that. The lock is held.
func (r *Registry) merge(ctx context.Context, before uint64, unfamiliar bool, revisions map[string]uint64,
	releases map[string]int64) (edits uint64, err error) {
	var news []string
	r.mu.Lock()
	for name, revision := range revisions {
		if known := r.accounts[name]; revision != 0 && (known == nil || known.revision < revision) {
			news, unfamiliar = append(news, name), unfamiliar || known == nil
		}
	}
	r.mu.Unlock()
	rows, err := r.o.Store.Accounts(ctx, news)
	if err != nil {
		return 0, err
	}
	if unfamiliar { // a new account without its agents would look as if these had been away for long
		if err := r.o.Directory.Look(ctx); err != nil {
			return 0, err
		}
	}
	r.letGo(before, revisions, releases)
	return r.take(before, revisions, rows), nil
}

// readRevisions asks for the revisions of all accounts, unless they are those of the last time. The lock is held.
func (r *Registry) readRevisions(ctx context.Context) (map[string]uint64, error) {
	digest, err := r.o.Store.AccountsDigest(ctx)
	if err != nil || digest == r.digest {
		return r.revisions, err
	}
	revisions, err := r.o.Store.AccountRevisions(ctx)
	if err == nil {
		r.revisions, r.digest = revisions, digest
	}
	return revisions, err
}

// letGo tells sessions of accounts that another bridge removes, before they are forgotten here. Those that are released
// stay declared.
func (r *Registry) letGo(before uint64, revisions map[string]uint64, releases map[string]int64) {
	var leaving []string
	r.mu.Lock()
	for name, known := range r.accounts {
		revision, there := revisions[name]
		if _, released := releases[name]; there && revision == 0 && !released && known.stored <= before {
			leaving = append(leaving, name)
		}
	}
	r.mu.Unlock()
	for _, name := range leaving {
		r.leave(name)
	}
}

// take merges what poll read when Registry.stored was before. What this bridge stored in the meantime is newer and
// stays.
func (r *Registry) take(before uint64, revisions map[string]uint64, rows []store.Account) (edits uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, known := range r.accounts {
		if revisions[name] == 0 && known.stored <= before {
			r.drop(name)
		}
	}
	for _, row := range rows {
		if known := r.accounts[row.Name]; row.Removing || known != nil && known.revision >= row.Revision {
			continue
		}
		a, err := fromRow(row)
		if err != nil {
			r.o.Log.Error("failed to decode an account from the database", "account", row.Name, "error", err)
			continue
		}
		r.put(row.Name, a)
	}
	if !r.complete {
		r.complete = true
		r.announce()
	}
	return r.edits
}

// resumeRemovals ends removals and releases whose bridge did not. While other bridges live, one of them may be at it
// still: then only what was not ended a pass ago either.
func (r *Registry) resumeRemovals(ctx context.Context) error {
	if err := errors.Join(r.o.Directory.Look(ctx), r.poll(ctx)); err != nil { // who lives, and what is released
		return err
	}
	revisions, err := r.o.Store.AccountRevisions(ctx)
	if err != nil {
		return err
	}
	r.mu.Lock()
	before, alone := r.unfinished, len(r.o.Directory.Others()) == 0
	r.unfinished = map[string]bool{}
	var due []string
	for name, revision := range revisions {
		_, released := r.released[name]
		if _, forgotten := r.forgotten[name]; revision != 0 && !released || r.removing[name] || forgotten {
			continue
		}
		r.unfinished[name] = true
		if alone || before[name] {
			due = append(due, name)
		}
	}
	r.mu.Unlock()
	return each(ctx, due, r.finish)
}

// finish ends a removal or a release, unless the account was declared or resumed again meanwhile.
func (r *Registry) finish(ctx context.Context, name string) error {
	released, err := r.o.Store.Released(ctx)
	if err != nil {
		return err
	}
	if _, still := released[name]; still {
		_, _, err = r.Release(ctx, name)
		return err
	}
	rows, err := r.o.Store.Accounts(ctx, []string{name})
	if err != nil || len(rows) == 0 || !rows[0].Removing {
		return err
	}
	_, _, err = r.Remove(ctx, name)
	return err
}
