package accounts

import (
	"context"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/shell"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file applies the rules of package builtin to the registry's accounts.

// Declaration returns the stored declaration of an account, or nil if there is none.
func (r *Registry) Declaration(name string) *linkv1.Account {
	r.mu.Lock()
	defer r.mu.Unlock()
	if a := r.accounts[name]; a != nil {
		return a.Declaration
	}
	return nil
}

// BuiltIn returns the index of Clouddriver's built-in accounts.
func (r *Registry) BuiltIn() *builtin.Index { return r.builtIn }

// isServedByArmory reports whether the Armory Scale Agent serves an account now.
func (r *Registry) isServedByArmory(ctx context.Context, name string) (bool, error) {
	if r.isPluginActive() {
		return false, nil // The Armory Scale Agent is disabled.
	}
	served, err := r.opts.Store.AccountsServedByArmory(ctx, []string{name})
	return served[name], err
}

// removeContested removes the accounts that were accepted before the bridge learned of a built-in account with the same
// name. The plugin ignores them, but their agents would keep writing to the built-in account's cache.
func (r *Registry) removeContested(ctx context.Context) error {
	if err := r.builtIn.Refresh(ctx); err != nil {
		return err
	}
	return forEach(ctx, r.contestedNames(), func(ctx context.Context, name string) error {
		// Another bridge may have just removed the account and its reservation.
		rows, err := r.opts.Store.Accounts(ctx, []string{name})
		d := r.Declaration(name)
		if err != nil || len(rows) == 0 || rows[0].RemovalInProgress || d == nil {
			return err
		}
		reason, err := r.builtIn.Admit(ctx, "", d, d)
		if err != nil || reason == "" {
			return err
		}
		r.opts.Log.Warn("removing an account that has the name of a built-in account", "account", name, "reason", reason)
		_, _, err = r.removeImmediately(ctx, name)
		return err
	})
}

// contestedNames returns the accounts that lack a reservation of the name of a built-in account. New accounts,
// reservations and reports all change the list's revision, so only the names that changed after an empty result are
// checked.
func (r *Registry) contestedNames() (contested []string) {
	r.mu.Lock()
	revision := r.listRevision
	names, _ := r.namesChangedSinceLocked(r.uncontestedRevision)
	r.mu.Unlock()

	for _, name := range names {
		if r.builtIn.IsContested(store.ReservationKey{Name: name}) && r.Has(name) {
			contested = append(contested, name)
		}
	}
	if len(contested) == 0 {
		r.mu.Lock()
		r.uncontestedRevision = revision
		r.mu.Unlock()
	}
	return contested
}

// RemoveUnlessShared is Remove for a removal that no user of the bridge requested. If a built-in account or a group
// would take over the name, it keeps the account and returns the reason.
func (r *Registry) RemoveUnlessShared(ctx context.Context, name string) (reason string, err error) {
	shared, err := r.builtIn.IsReplacement(ctx, name)
	if err == nil && !shared && r.Has(name) {
		reason, err = r.CheckGroupNameConflict(ctx, name)
	}
	if err != nil {
		return "", err
	}
	if shared || reason != "" {
		return fmt.Sprintf(`a built-in account or a group with the same name would receive its deployments; `+
			`to remove it anyway, run "fairlead account remove %s --yes"`, shell.Quote(name)), nil
	}
	_, _, err = r.removeImmediately(ctx, name)
	return "", err
}
