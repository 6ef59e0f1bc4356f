package builtin

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/inherit"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/permission"
	"github.com/fairlead/fairlead/internal/shell"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Approve allows an agent to replace a built-in account once the two match. It returns the reason if that is not
// possible. stated lists the permissions that the replacement may add, and subjects lists the differences that do not
// block it. current is the agent's stored declaration, or nil.
func (x *Index) Approve(ctx context.Context, name string, stated permission.Set, subjects []string,
	current *linkv1.Account) (reason string, err error) {
	found, err := x.find(ctx, name)
	if err != nil {
		return "", err
	}
	if reason := notReplaceableReason(name, found); reason != "" {
		return reason, nil
	}
	approval, err := x.Approval(ctx, name)
	if err != nil {
		return "", err
	}
	if current != nil && approval.reservation.Reason == "" {
		// A reservation would give the name to the stored declaration without a comparison.
		return fmt.Sprintf("an agent declared %q before Clouddriver reported the built-in account; check that "+
			"Clouddriver is running, and try again in a few seconds", name), nil
	}

	stored := approval.reservation
	approval.extend(stated, subjects)
	r := Request{Name: name}
	if current != nil { // The reservation applies to the stored declaration immediately.
		r.Permissions = permission.FromAccount(current)
	}
	if reason := decide(r, found, approval.grantedReservation()); reason != "" {
		return reason, nil
	}
	if approval.grantedReservation() == stored {
		return "", nil // A write could undo the result of a concurrent comparison.
	}
	return "", x.Grant(ctx, approval)
}

// extend adds approved subjects. It also replaces the stated permissions, unless the operator only added subjects.
func (a *Approval) extend(stated permission.Set, subjects []string) {
	if isStated(stated) || len(subjects) == 0 {
		text, _ := json.Marshal(stated) // A set consists of strings.
		a.reservation.PermissionsJSON = string(text)
		a.Approved = slices.DeleteFunc(a.Approved, func(subject string) bool { return subject == inherit.Permissions })
	}
	if isStated(stated) {
		a.Approved = append(a.Approved, inherit.Permissions)
	}
	a.Approved = append(a.Approved, subjects...)
	slices.Sort(a.Approved)
	a.Approved = slices.Compact(a.Approved)
	a.Blockers = nil // The next comparison finds those that remain.
}

// IsReplaceable reports whether Clouddriver has a Kubernetes account with exactly this name.
func (x *Index) IsReplaceable(ctx context.Context, name string) (bool, error) {
	found, err := x.find(ctx, name)
	return slices.ContainsFunc(found, func(a Account) bool { return a.isReplaceableBy(name) }), err
}

// notReplaceableReason returns why an account with this name can replace none of the found accounts, or "".
func notReplaceableReason(name string, found []Account) string {
	switch {
	case len(found) == 0:
		return fmt.Sprintf("no built-in account is named %q; check the name, and that Clouddriver runs with a "+
			"current plugin", name)
	case slices.ContainsFunc(found, func(a Account) bool { return a.isReplaceableBy(name) }):
		return ""
	case found[0].Provider != kubernetes:
		return fmt.Sprintf("%s cannot be replaced, because agents serve only Kubernetes accounts", found[0])
	}
	return fmt.Sprintf(`name: %q must match %s exactly; run "fairlead account allow-replacement %s"`, name, found[0],
		shell.Quote(found[0].Name))
}

// RetainReservation keeps the reservation of an account that is being returned, so that a user can resume the account.
// An approved replacement must then match again.
func (x *Index) RetainReservation(ctx context.Context, name string) error {
	approval, err := x.Approval(ctx, name)
	if err != nil || approval.reservation.Reason == "" {
		return err
	}
	if approval.IsGranted() {
		approval.Match = nil
		return x.Grant(ctx, approval)
	}
	approval.reservation.Reason = ReasonReturned
	return x.opts.Store.PutReservation(ctx, approval.reservation)
}

// DeleteReservation deletes the reservation of a removed account, or an unused approval. It reports whether there was
// one.
func (x *Index) DeleteReservation(ctx context.Context, name string) (bool, error) {
	key := store.ReservationKey{Name: name}
	if deleted, err := x.opts.Store.DeleteReservation(ctx, key); err != nil || !deleted {
		return false, err
	}
	return true, x.cacheReservation(ctx, key, "")
}

// IsReplacement reports whether removing an account would give its name to a built-in account.
func (x *Index) IsReplacement(ctx context.Context, name string) (bool, error) {
	if isReplaceable, err := x.IsReplaceable(ctx, name); err != nil || !isReplaceable {
		return false, err
	}
	reservation, err := x.opts.Store.AccountReservation(ctx, name)
	return reservation.Reason != "", err
}

// ReplacingGroups returns the groups that own the name of a built-in account. Clouddriver must not serve such a name
// while the group is hidden, for example because it has no members.
func (x *Index) ReplacingGroups() []string {
	return slices.DeleteFunc(x.opts.GroupNames(), func(name string) bool {
		return x.IsTentative(store.ReservationKey{Name: name, IsGroup: true}) || len(x.findReported(name)) == 0
	})
}

// Replacement is a reservation of the name of a built-in account.
type Replacement struct {
	store.ReservationKey

	Reason string
	// IsAmbiguous is true if the built-in account has another provider or another spelling, and so is not replaced.
	IsAmbiguous bool
	// IsUnused is true for an approval that no agent has used yet.
	IsUnused bool
	// IsWider is true if the account grants a permission that the built-in account does not.
	IsWider bool
}

// Replacements lists the reservations of reported names, sorted by name. declarationOf returns nil for an unknown
// account. known is false if no plugin has reported.
func (x *Index) Replacements(ctx context.Context, declarationOf func(string) *linkv1.Account) (list []Replacement,
	known bool, err error) {
	if known, err = x.refreshReports(ctx); err != nil {
		return nil, false, err
	}
	groups := x.opts.GroupNames()
	for key, reason := range x.copyReservations() {
		found, d := x.findReported(key.Name), declarationOf(key.Name)
		r := Replacement{ReservationKey: key, Reason: reason, IsUnused: d == nil}
		if key.IsGroup {
			d, r.IsUnused = nil, !slices.Contains(groups, key.Name)
		}
		if len(found) == 0 || r.IsUnused && reason != ReasonApproved {
			continue
		}
		i := slices.IndexFunc(found, func(a Account) bool { return a.isReplaceableBy(key.Name) })
		r.IsAmbiguous = i < 0
		r.IsWider = i >= 0 && d != nil && permission.FromAccount(d).DescribeExcess(found[i].Permissions) != ""
		if reason == ReasonUpgrade && d.GetDynamic() != 0 {
			rows, err := x.opts.Store.DynamicAccounts(ctx, []string{key.Name})
			if err != nil {
				return nil, false, err
			}
			if slices.ContainsFunc(rows, IsMigrated) {
				r.Reason = ReasonMigrated
			}
		}
		list = append(list, r)
	}
	slices.SortFunc(list, func(a, b Replacement) int { return strings.Compare(a.Name, b.Name) })
	return list, known, nil
}
