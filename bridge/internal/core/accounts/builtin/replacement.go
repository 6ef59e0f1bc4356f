package builtin

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/inherit"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/permission"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Extend returns a granted approval with more approved subjects. stated lists the permissions that the replacement may
// add. It replaces the earlier ones, unless the operator only added subjects. isChanged is false if a has all of that.
func (a Approval) Extend(stated permission.Set, subjects []string) (next Approval, isChanged bool) {
	next = a
	next.Approved = slices.Clone(a.Approved)
	if isStated(stated) || len(subjects) == 0 {
		text, _ := json.Marshal(stated) // A set consists of strings.
		next.reservation.PermissionsJSON = string(text)
		next.Approved = slices.DeleteFunc(next.Approved, func(s string) bool { return s == inherit.Permissions })
	}
	if isStated(stated) {
		next.Approved = append(next.Approved, inherit.Permissions)
	}
	next.Approved = append(next.Approved, subjects...)
	slices.Sort(next.Approved)
	next.Approved = slices.Compact(next.Approved)
	next.Blockers = nil // The next comparison finds those that remain.

	next.reservation = next.grantedReservation()
	return next, next.reservation != a.reservation
}

// IsReplaceable reports whether Clouddriver has a Kubernetes account with exactly this name.
func (x *Index) IsReplaceable(ctx context.Context, name string) (bool, error) {
	found, err := x.find(ctx, name)
	return slices.ContainsFunc(found, func(a Account) bool { return a.isReplaceableBy(name) }), err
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
