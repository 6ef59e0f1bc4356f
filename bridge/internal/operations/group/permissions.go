package group

import (
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// The permissions that Clouddriver checks on an account.
const (
	permissionRead  = "READ"
	permissionWrite = "WRITE"
)

// permissionProblem returns why no role can run a stage on a visible group with these members, or "".
func permissionProblem(members []call.Account) string {
	permissions, _ := commonPermissions(members)
	for _, name := range []string{permissionWrite, permissionRead} {
		if len(permissions) > 0 && permissions[name] == nil {
			return "no role has " + name + " permission on every member, so Spinnaker denies stages to all users " +
				"except its administrators; give the members a common " + name + " role"
		}
	}
	return ""
}

// commonPermissions returns the intersection of the members' permissions. A role has a permission on the group only if
// it has that permission on every member. The permissions are nil if all members are unrestricted.
//
// usable is false if no role has any permission. Such a group must be hidden from Clouddriver, which treats empty
// permissions as unrestricted.
func commonPermissions(members []call.Account) (permissions map[string]*linkv1.Roles, usable bool) {
	for _, m := range members {
		memberPermissions := effectivePermissions(m.Declaration)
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

// effectivePermissions returns an account's permissions with uppercase authorizations, or nil if the account is
// unrestricted. If there are no permissions, the legacy requiredGroupMembership applies, as in Clouddriver's
// KubernetesNamedAccountCredentials.
func effectivePermissions(a *linkv1.Account) map[string]*linkv1.Roles {
	permissions := map[string]*linkv1.Roles{}
	for authorization, roles := range a.GetPermissions() {
		if len(roles.GetRoles()) > 0 {
			permissions[strings.ToUpper(authorization)] = &linkv1.Roles{Roles: slices.Clone(roles.GetRoles())}
		}
	}
	if required := a.GetRequiredGroupMembership(); len(permissions) == 0 && len(required) > 0 {
		for _, authorization := range []string{permissionRead, permissionWrite} {
			permissions[authorization] = &linkv1.Roles{Roles: slices.Clone(required)}
		}
	}
	if len(permissions) == 0 {
		return nil
	}
	return permissions
}

// intersectRoles returns the roles that are in both lists. Like Fiat, it ignores case and surrounding spaces.
func intersectRoles(a, b []string) (shared []string) {
	for _, role := range a {
		if slices.ContainsFunc(b, func(o string) bool {
			return strings.EqualFold(strings.TrimSpace(o), strings.TrimSpace(role))
		}) {
			shared = append(shared, role)
		}
	}
	return shared
}
