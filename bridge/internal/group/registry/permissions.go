package registry

import (
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/internal/permission"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// permissionProblem returns why no role can run a stage on a visible group with these members, if that is so.
func permissionProblem(members []call.Account) rollout.Problem {
	permissions, _ := commonPermissions(members)
	for _, name := range []string{permission.Write, permission.Read} {
		if len(permissions) > 0 && permissions[name] == nil {
			return rollout.Problemf(reasoncode.NoCommonRole, "no role has %s permission on every member, so Spinnaker "+
				"denies stages to all users except its administrators; give the members a common %[1]s role", name)
		}
	}
	return rollout.Problem{}
}

// commonPermissions returns the intersection of the members' permissions. A role has a permission on the group only if
// it has that permission on every member. The permissions are nil if all members are unrestricted.
//
// usable is false if no role has any permission. Such a group must be hidden from Clouddriver, which treats empty
// permissions as unrestricted.
func commonPermissions(members []call.Account) (permissions map[string]*linkv1.Roles, usable bool) {
	common := permission.Set{Unrestricted: true}
	for _, m := range members {
		common = common.Intersect(permission.FromAccount(m.Declaration))
	}
	if common.Unrestricted {
		return nil, true
	}
	permissions = map[string]*linkv1.Roles{}
	for authorization, roles := range common.Roles {
		permissions[authorization] = &linkv1.Roles{Roles: roles}
	}
	return permissions, len(permissions) > 0
}
