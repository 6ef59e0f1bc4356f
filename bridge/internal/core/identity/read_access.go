package identity

import (
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/permission"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// ReadAccess selects accounts that a user can see, but not change. Console sessions store it as JSON.
type ReadAccess struct {
	Patterns []string `json:"patterns,omitempty"`
	// ByRoles is true if the accounts' Spinnaker permissions apply. Roles are then the user's roles, sorted and in
	// lowercase.
	ByRoles bool     `json:"byRoles,omitempty"`
	Roles   []string `json:"roles,omitempty"`
}

func (r *ReadAccess) addRoles(roles []string) {
	for _, role := range roles {
		r.Roles = append(r.Roles, strings.ToLower(role))
	}
	r.ByRoles, r.Roles = true, sortedUnion(r.Roles)
}

// hasReadPermission reports whether Fiat would let the user's roles read an account.
func (r *ReadAccess) hasReadPermission(account *linkv1.Account) bool {
	return r.ByRoles && permission.FromAccount(account).Allows(permission.Read, r.Roles...)
}

func (r *ReadAccess) hasRole(role string) bool {
	_, found := slices.BinarySearch(r.Roles, role)
	return found
}

// DropUnusedRoles removes the roles that have no READ permission on any of the accounts.
func (r *ReadAccess) DropUnusedRoles(accounts []*linkv1.Account) {
	var used []string
	for _, account := range accounts {
		roles := permission.FromAccount(account).Roles[permission.Read]
		used = append(used, slices.DeleteFunc(roles, func(role string) bool { return !r.hasRole(role) })...)
	}
	r.Roles = sortedUnion(used)
}

func sortedUnion(lists ...[]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}
