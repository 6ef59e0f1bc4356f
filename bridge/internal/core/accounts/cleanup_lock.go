package accounts

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/wake"
)

const (
	// cleanupLockTTL is how long the lock that BlockNewAccounts takes lasts without renewal. cleanupLockRenewInterval
	// is how
	// often the lock is renewed.
	cleanupLockTTL           = time.Minute
	cleanupLockRenewInterval = 20 * time.Second
)

// BlockNewAccounts takes a lock that protects new accounts while Clouddriver cleans up its cache tables. Until ctx is
// done, the
// lock blocks the first attach of new accounts on all bridges.
//
// BlockNewAccounts calls onHeld once it has the lock and has refreshed the registry. Every account that can have cached
// rows is
// then either in the registry or being removed. onHeld receives the accounts that are being removed.
//
// BlockNewAccounts returns an error if the database or onHeld fails. It also returns an error while an account
// switches to the built-in provider, whose caching agents Clouddriver may not know yet.
//
// If ctx is canceled with a specific cause, such as the shutdown of this bridge, the caller still needs the lock. The
// lock is then left to expire.
func (r *Registry) BlockNewAccounts(ctx context.Context, onHeld func(leaving []Account) error) error {
	holder := rand.Text() // Each call gets its own lock row, because several Clouddrivers can share a bridge.
	if err := r.opts.Store.BlockNewAccounts(ctx, holder, cleanupLockTTL); err != nil {
		return err
	}
	defer func() {
		if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, context.Canceled) {
			return
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*time.Second)
		defer cancel()
		if err := r.opts.Store.UnblockNewAccounts(ctx, holder); err != nil {
			r.opts.Log.Warn("failed to release the cleanup lock; new accounts may be delayed by up to a minute", "error", err)
		}
	}()
	if err := r.poll(ctx); err != nil {
		return err
	}
	for name, ret := range r.copyReturns() {
		if ret.IsPending() && ret.Outcome != store.ReturnWithoutBuiltIn {
			return fmt.Errorf("account %q is moving back to the built-in provider", name)
		}
	}
	leaving, err := r.loadAccountsBeingRemoved(ctx)
	if err != nil {
		return err
	}
	if err := onHeld(leaving); err != nil {
		return err
	}
	for range wake.Every(ctx, cleanupLockRenewInterval) {
		if err := r.opts.Store.BlockNewAccounts(ctx, holder, cleanupLockTTL); err != nil {
			r.opts.Log.Warn("failed to renew the cleanup lock; new accounts may be attached during Clouddriver's cleanup", "error", err)
		}
	}
	return nil
}

// loadAccountsBeingRemoved reads the accounts whose rows any bridge is deleting. List no longer returns these accounts.
func (r *Registry) loadAccountsBeingRemoved(ctx context.Context) ([]Account, error) {
	revisions, err := r.opts.Store.AccountRevisions(ctx)
	if err != nil {
		return nil, err
	}
	var names []string
	for name, revision := range revisions {
		if revision == 0 {
			names = append(names, name)
		}
	}
	rows, err := r.opts.Store.Accounts(ctx, names)
	if err != nil {
		return nil, err
	}
	list := make([]Account, 0, len(rows))
	for _, row := range rows {
		a, err := decodeRow(row)
		if err != nil {
			return nil, err
		}
		list = append(list, a.Account)
	}
	return list, nil
}

// HandoverCachingAgents returns the stored caching agents of the accounts that can have rows of both an agent and the
// built-in provider. Clouddriver's cleanup deletes by ID, so it would delete the new owner's rows with the old owner's.
func (r *Registry) HandoverCachingAgents(ctx context.Context) (map[string][]string, error) {
	if len(r.builtIn.Names()) == 0 && len(r.copyReturns()) == 0 {
		return map[string][]string{}, nil // No account can have a handover, so do not read every table.
	}
	byAccount, err := r.opts.Cache.StoredCachingAgents(ctx)
	maps.DeleteFunc(byAccount, func(name string, _ []string) bool {
		if r.Has(name) {
			return !r.builtIn.IsReported(name)
		}
		return r.returnOf(name).Phase != store.PhaseSweeping
	})
	return byAccount, err
}
