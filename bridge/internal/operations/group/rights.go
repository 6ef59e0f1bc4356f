package group

import (
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// rights are the permissions that no member is narrower than: a role has a right to the group that it has to each
// member. Nil with somebody: everybody may use all members. Without somebody nobody may; Clouddriver would take empty
// permissions for open ones, so that such a group must not be shown to it.
func rights(members []call.Account) (permissions map[string]*linkv1.Roles, somebody bool) {
	for _, m := range members {
		own := restrictions(m.Declared)
		switch {
		case own == nil:
		case permissions == nil:
			permissions = own
		default:
			for authorization, roles := range permissions {
				roles.Roles = common(roles.GetRoles(), own[authorization].GetRoles())
			}
		}
	}
	if permissions == nil {
		return nil, true
	}
	for authorization, roles := range permissions {
		if len(roles.GetRoles()) == 0 {
			delete(permissions, authorization)
		}
	}
	return permissions, len(permissions) > 0
}

// restrictions are an account's permissions, with authorizations in upper case; nil: it is open to everybody. The older
// requiredGroupMembership counts where there are none, as in Clouddriver (KubernetesNamedAccountCredentials).
func restrictions(a *linkv1.Account) map[string]*linkv1.Roles {
	own := map[string]*linkv1.Roles{}
	for authorization, roles := range a.GetPermissions() {
		if len(roles.GetRoles()) > 0 {
			own[strings.ToUpper(authorization)] = &linkv1.Roles{Roles: slices.Clone(roles.GetRoles())}
		}
	}
	if members := a.GetRequiredGroupMembership(); len(own) == 0 && len(members) > 0 {
		for _, authorization := range []string{"READ", "WRITE"} {
			own[authorization] = &linkv1.Roles{Roles: slices.Clone(members)}
		}
	}
	if len(own) == 0 {
		return nil
	}
	return own
}

// common are the roles of both lists. Fiat compares them without regard to case.
func common(one, other []string) (both []string) {
	for _, role := range one {
		if slices.ContainsFunc(other, func(o string) bool { return strings.EqualFold(o, role) }) {
			both = append(both, role)
		}
	}
	return both
}
