package fiat

import (
	"github.com/fairlead/fairlead/internal/permission"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// snapshot holds what Fiat reads about each account, by name.
type snapshot map[string]accountAccess

type accountAccess struct {
	// declaration is shared with the registry, which replaces a declaration instead of modifying it.
	declaration *linkv1.Account
	// isReplacement is true if Fiat may know the name with the permissions of a built-in account.
	isReplacement bool
}

// takeSnapshot returns the current accounts. complete is false until they have been loaded.
func (s *Syncer) takeSnapshot() (current snapshot, complete bool) {
	all, _, complete := s.opts.Accounts.List()
	current = make(snapshot, len(all))
	for _, a := range all {
		name := a.Declaration.GetName()
		current[name] = accountAccess{declaration: a.Declaration, isReplacement: s.opts.MayReplaceBuiltIn(name)}
	}
	return current, complete
}

// mayRevokeAccess reports whether s differs from previous by more than accounts that are new to Fiat.
func (s snapshot) mayRevokeAccess(previous snapshot) bool {
	for name, before := range previous {
		if now, exists := s[name]; !exists || !permission.HaveSameRoles(now.declaration, before.declaration) {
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
