package builtin

import (
	"context"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/permission"
	"github.com/fairlead/fairlead/internal/shell"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// The sources of dynamic accounts that may replace a built-in account without being synced from it.
const (
	// SourceMigration marks an account that was migrated from the Armory Scale Agent.
	SourceMigration = "migration"
	// SourceCopy marks a copy of a built-in account that was requested through the Armory Scale Agent's API.
	SourceCopy = "copy"
)

// IsMigrated reports whether a dynamic account was adopted, imported, copied or migrated.
func IsMigrated(row store.DynamicAccount) bool {
	return row.ImportedFrom != "" || row.Source == SourceMigration || row.Source == SourceCopy
}

// Request describes an account that is about to be created or changed.
type Request struct {
	Name        string
	Permissions permission.Set
	// Granted lists the permissions that the account may have regardless of the built-in account.
	Granted []permission.Set
	// Exists is true if Fairlead already has the account.
	Exists bool
	// IsMigration is true if a user asked to move the account to an agent.
	IsMigration bool
	// isTakeover is true if an agent's configuration would replace a dynamic account.
	isTakeover bool
}

// outlivesAccount reports whether a reservation applies to a new account. Any other reservation without an account is
// left over from an interrupted change.
func outlivesAccount(reason string) bool { return reason == ReasonApproved || reason == ReasonReturned }

// decide returns the reason to reject a request, or "". found lists the built-in accounts that conflict with the name.
func decide(r Request, found []Account, reservation store.Reservation) string {
	isOwner := r.Exists && !r.isTakeover && reservation.Reason != ""
	replaced := slices.DeleteFunc(slices.Clone(found), func(a Account) bool { return !a.isReplaceableBy(r.Name) })
	command := "fairlead account allow-replacement " + shell.Quote(r.Name)
	switch {
	case len(found) == 0 || isOwner:
	case len(replaced) == 0:
		return fmt.Sprintf("name: %q is already used by %s; choose another name", r.Name, found[0])
	case !r.IsMigration && !outlivesAccount(reservation.Reason):
		return fmt.Sprintf(`name: %q is already used by %s; an operator can move it with "fairlead adopt" or "%s"`,
			r.Name, replaced[0], command)
	}
	approval := newApproval(reservation)
	if !isOwner && approval.approvesAnyPermissions() {
		return ""
	}
	for _, a := range replaced {
		limits := append([]permission.Set{a.Permissions, approval.statedPermissions()}, r.Granted...)
		if excess := r.Permissions.DescribeExcess(limits...); excess != "" {
			return fmt.Sprintf(`permissions: account %q would grant %s, which the built-in account that it replaces `+
				`is not known to grant; restrict the account, or ask an operator to run "%s" with --read and --write, `+
				`or with --unrestricted`, r.Name, excess, command)
		}
	}
	return ""
}

// Check returns the reason to reject a request, or "". It stores nothing.
func (x *Index) Check(ctx context.Context, r Request) (reason string, err error) {
	found, err := x.find(ctx, r.Name)
	if err != nil || len(found) == 0 {
		return "", err
	}
	return x.checkConflicts(ctx, r, found)
}

// IsFree reports whether no built-in account conflicts with a name.
func (x *Index) IsFree(ctx context.Context, name string) (bool, error) {
	found, err := x.find(ctx, name)
	return err == nil && len(found) == 0, err
}

// checkConflicts is like Check for a name that conflicts with the found accounts.
func (x *Index) checkConflicts(ctx context.Context, r Request, found []Account) (reason string, err error) {
	if r.IsMigration { // Cached rows show no permissions, so the migrated definition is the only record of them.
		if found, err = x.findDefined(ctx, r.Name); err != nil {
			return "", err
		}
	}
	reservation, err := x.opts.Store.AccountReservation(ctx, r.Name)
	if err != nil {
		return "", err
	}
	return decide(r, found, reservation), nil
}

// NewRequest returns the request for an account whose stored declaration is current, or nil for a new account.
func NewRequest(name string, permissions permission.Set, current *linkv1.Account) Request {
	r := Request{Name: name, Permissions: permissions, Exists: current != nil}
	if r.Exists {
		r.Granted = []permission.Set{permission.FromAccount(current)}
	}
	return r
}

// Admit returns the reason to reject an agent's declaration, or "". identity is the subject of the agent's identity,
// and current is the stored declaration, or nil. An account that is being migrated gets its reservation here, so that
// the name changes hands only when an agent serves it.
func (x *Index) Admit(ctx context.Context, identity string, d, current *linkv1.Account) (reason string, err error) {
	r, key := NewRequest(d.GetName(), permission.FromAccount(d), current), store.ReservationKey{Name: d.GetName()}
	r.isTakeover = current.GetDynamic() != 0 && d.GetDynamic() == 0
	if d.GetDynamic() != 0 {
		rows, err := x.opts.Store.DynamicAccounts(ctx, []string{r.Name})
		if err != nil {
			return "", err
		}
		if r.IsMigration = len(rows) == 1 && IsMigrated(rows[0]); r.IsMigration {
			r.Granted = append(r.Granted, permission.Parse([]byte(rows[0].Definition)))
		}
	}
	if !r.IsMigration && !r.Exists {
		if r.IsMigration, err = x.opts.IsServedByArmory(ctx, r.Name); err != nil {
			return "", err
		}
	}
	check := func() (string, error) {
		found, err := x.find(ctx, r.Name)
		if err != nil || len(found) == 0 {
			return "", err
		}
		if reason, err := x.checkConflicts(ctx, r, found); reason != "" || err != nil {
			return reason, err
		}
		return x.checkHandover(ctx, r, identity, d, current)
	}
	if reason, err = check(); reason != "" {
		// Check again after setting the flag, because a change during the first check did not see the flag.
		x.hasRejected.Store(true)
		reason, err = check()
	}
	switch {
	case reason != "" || err != nil:
		return reason, err
	case r.IsMigration && (!r.Exists || x.IsTentative(key)):
		if err := x.opts.Store.AddReservations(ctx, []store.ReservationKey{key}, ReasonMigrated); err != nil {
			return "", err
		}
		return "", x.cacheReservation(ctx, key, ReasonMigrated)
	case !r.Exists && !x.IsTentative(key):
		reservation, err := x.opts.Store.AccountReservation(ctx, r.Name)
		if err == nil && !outlivesAccount(reservation.Reason) {
			_, err = x.DeleteReservation(ctx, r.Name)
		}
		return "", err
	}
	return "", nil
}

// CheckGroup returns the reason to reject a new group, or "".
func (x *Index) CheckGroup(ctx context.Context, name string) (reason string, err error) {
	found, err := x.find(ctx, name)
	if err != nil || len(found) == 0 {
		return "", err
	}
	return fmt.Sprintf("name %q is already used by %s; choose another name", name, found[0]), nil
}
