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
func commonPermissions(members []call.Account) (permissions map[string]*linkv1.Roles, usable bool) {
	for _, m := range members {
		memberPermissions := effectivePermissions(m.Declared)
		switch {
		case memberPermissions == nil:
		case permissions == nil:
			permissions = memberPermissions
		default:
			for authorization, roles := range permissions {
				roles.Roles = intersectRoles(roles.GetRoles(), memberPermissions[authorization].GetRoles())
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
func effectivePermissions(a *linkv1.Account) map[string]*linkv1.Roles {
	permissions := map[string]*linkv1.Roles{}
	for authorization, roles := range a.GetPermissions() {
		if len(roles.GetRoles()) > 0 {
			permissions[strings.ToUpper(authorization)] = &linkv1.Roles{Roles: slices.Clone(roles.GetRoles())}
		}
	}
	if required := a.GetRequiredGroupMembership(); len(permissions) == 0 && len(required) > 0 {
		for _, authorization := range []string{"READ", "WRITE"} {
			permissions[authorization] = &linkv1.Roles{Roles: slices.Clone(required)}
		}
	}
	if len(permissions) == 0 {
		return nil
	}
	return permissions
}

// common are the roles of both lists. Fiat compares them without regard to case.
func intersectRoles(a, b []string) (shared []string) {
	for _, role := range a {
		if slices.ContainsFunc(b, func(o string) bool { return strings.EqualFold(o, role) }) {
			shared = append(shared, role)
		}
	}
	return shared
}
