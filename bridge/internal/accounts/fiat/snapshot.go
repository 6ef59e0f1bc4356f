package fiat

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// snapshot holds what Fiat reads about each account, by name.
type snapshot map[string]accountAccess

type accountAccess struct {
	// roles is a comparable form of the account's permissions and required groups.
	roles string
	// isReplacement is true if Fiat may know the name with the permissions of a built-in account.
	isReplacement bool
}

// takeSnapshot returns the current accounts. complete is false until they have been loaded.
func (s *Syncer) takeSnapshot() (current snapshot, complete bool) {
	all, _, complete := s.opts.Accounts.List()
	current = make(snapshot, len(all))
	for _, a := range all {
		var roles strings.Builder
		name, permissions := a.Declaration.GetName(), a.Declaration.GetPermissions()
		for _, authorization := range slices.Sorted(maps.Keys(permissions)) {
			_, _ = fmt.Fprintf(&roles, "%s=%q ", authorization, permissions[authorization].GetRoles())
		}
		_, _ = fmt.Fprintf(&roles, "%q", a.Declaration.GetRequiredGroupMembership())
		current[name] = accountAccess{roles: roles.String(), isReplacement: s.opts.MayReplaceBuiltIn(name)}
	}
	return current, complete
}

// mayRevokeAccess reports whether s differs from previous by more than accounts that are new to Fiat.
func (s snapshot) mayRevokeAccess(previous snapshot) bool {
	for name, before := range previous {
		if now, exists := s[name]; !exists || now.roles != before.roles {
			return true
		}
	}
	for name, now := range s {
		if now.isReplacement && !previous[name].isReplacement {
			return true
		}
	}
	return false
}
