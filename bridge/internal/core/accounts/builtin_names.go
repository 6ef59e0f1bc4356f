package accounts

import (
	"context"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/permission"
	"github.com/fairlead/fairlead/internal/shell"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file handles the names that Clouddriver's built-in accounts also use.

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
		if err != nil || len(rows) == 0 || rows[0].RemovalInProgress || !r.Has(name) {
			return err
		}
		verdict, err := r.Decide(ctx, decision.Declaration{Source: decision.FromRegistry, Name: name})
		if err != nil {
			return err
		}
		if verdict.Outcome == decision.Accepted {
			return r.changeReservation(ctx, name, verdict.Reservation)
		}
		r.opts.Log.Warn("removing an account that has the name of a built-in account", "account", name,
			"reason", verdict.Reason)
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
	var group string
	if err == nil && !shared && r.Has(name) {
		group, err = r.findGroup(ctx, name)
	}
	if err != nil {
		return "", err
	}
	if shared || group != "" {
		return fmt.Sprintf(`a built-in account or a group with the same name would receive its deployments; `+
			`to remove it anyway, run "fairlead account remove %s --yes"`, shell.Quote(name)), nil
	}
	_, _, err = r.removeImmediately(ctx, name)
	return "", err
}

// AllowReplacement allows an agent to replace a built-in account once the two match. It returns the reason if that is
// not possible. stated lists the permissions that the replacement may add, and subjects lists the differences that do
// not block it.
func (r *Registry) AllowReplacement(ctx context.Context, name string, stated permission.Set,
	subjects []string) (reason string, err error) {
	r.Find(ctx, name) // Another bridge may have just stored the account.
	current, err := r.builtIn.Approval(ctx, name)
	if err != nil {
		return "", err
	}
	next, isChanged := current.Extend(stated, subjects)
	verdict, err := r.Decide(ctx, decision.Declaration{Source: decision.FromApproval, Name: name, Approval: next})
	if err != nil || verdict.Outcome != decision.Accepted {
		return verdict.Reason, err
	}
	if !isChanged {
		return "", nil // A write could undo the result of a concurrent comparison.
	}
	return "", r.builtIn.Grant(ctx, next)
}

func (r *Registry) changeReservation(ctx context.Context, name string, change decision.ReservationChange) error {
	switch change {
	case decision.ReserveAsMigrated:
		return r.builtIn.ReserveAsMigrated(ctx, name)
	case decision.DeleteReservation:
		_, err := r.builtIn.DeleteReservation(ctx, name)
		return err
	default:
		return nil
	}
}

// AwaitsHandover reports whether a built-in account has the name, and no agent's configuration has replaced it.
func (r *Registry) AwaitsHandover(name string) bool {
	return r.builtIn.IsReported(name) && !r.isInAgentConfiguration(name)
}
