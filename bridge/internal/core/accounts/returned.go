package accounts

import (
	"context"
	"maps"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// The CLI, the admin API and messages keep their word for a return: "fairlead account release".

// Return is like Remove, but agents that declare the account are then rejected until ResumeAccount is called. It
// returns the number of deleted rows and whether the account existed.
func (r *Registry) Return(ctx context.Context, name string) (deleted int, found bool, err error) {
	deadline := time.Now().Add(returnTimeout)
	if deleted, found, err = r.leaveRegistry(ctx, name, store.CauseExplicitReturn); err != nil {
		return deleted, found, err
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	return deleted, found, r.AwaitFirstPoll(ctx, name)
}

// RollBack returns an account to the built-in provider, and waits until the account has left the registry. The return
// is stored as a removal, so the account's agent waits for another handover even if the caller is interrupted.
func (r *Registry) RollBack(ctx context.Context, name string) error {
	_, _, err := r.leaveRegistry(ctx, name, store.CauseRemoval)
	return err
}

// leaveRegistry waits until an account has left the registry. If that needs no return, it releases the account.
func (r *Registry) leaveRegistry(ctx context.Context, name string, cause store.ReturnCause) (deleted int, found bool,
	err error) {
	needsReturn, err := r.needsReturn(ctx, name)
	if err != nil {
		return 0, false, err
	}
	if needsReturn {
		return 0, true, r.returnAccount(ctx, name, cause)
	}
	if !r.Has(name) { // The account is unknown or already returned. Any cached rows are Clouddriver's.
		return 0, r.IsReturned(name), nil
	}

	if err := r.builtIn.RetainReservation(ctx, name); err != nil {
		return 0, true, err
	}
	if err := r.opts.Store.MarkReturned(ctx, name); err != nil {
		return 0, true, err
	}
	if err := r.pollAfter(ctx, time.Now()); err != nil {
		return 0, true, err
	}
	return r.removeImmediately(ctx, name)
}

// ResumeAccount undoes Return or Pause, or cancels a pending return, so that an agent can cache the account again. It
// reports whether there was anything to undo.
func (r *Registry) ResumeAccount(ctx context.Context, name string) (found bool, err error) {
	wasReturning, err := r.cancelReturn(ctx, name)
	if err != nil {
		return false, err
	}
	wasPaused, err := r.Unpause(ctx, name)
	if err != nil {
		return false, err
	}
	wasReturned, err := r.opts.Store.ResumeAccount(ctx, name)
	if err != nil || !wasReturned {
		return wasReturning || wasPaused, err
	}

	r.opts.Log.Info("account resumed", "account", name)
	return true, r.pollAfter(ctx, time.Now())
}

// ReturnedAccounts returns the accounts that were returned to Clouddriver's built-in provider, with the time of
// each return.
func (r *Registry) ReturnedAccounts() map[string]time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.returnedAt)
}

// IsReturned reports whether an account was returned to Clouddriver's built-in provider.
func (r *Registry) IsReturned(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, returned := r.returnedAt[name]
	return returned
}

// setReturnedAccounts replaces r.returnedAt, and notifies watchers if the set of names has changed. The caller must
// hold r.mu.
func (r *Registry) setReturnedAccounts(returned map[string]int64) {
	next := millisToTimes(returned)
	changed := sets.KeySet(r.returnedAt).SymmetricDifference(sets.KeySet(next))
	r.returnedAt = next
	if len(changed) > 0 {
		r.changedNames.Add(changed.UnsortedList()...)
		r.notifyChangedLocked()
	}
}
