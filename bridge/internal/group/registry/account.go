package registry

import (
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/accountname"
	"github.com/fairlead/fairlead/internal/permission"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// commonAccess is what all members of a group allow.
type commonAccess struct {
	permissions map[string]*linkv1.Roles
	scope       scope
}

// checkGroup returns the common access to a group's members, or the problem that hides the group from Clouddriver.
func checkGroup(r *groupspec.Spec, members, all []call.Account) (access commonAccess, problem rollout.Problem) {
	nameTaken := slices.ContainsFunc(all, func(a call.Account) bool {
		return accountname.Conflict(a.Declaration.GetName(), r.Name)
	})
	permissions, usable := commonPermissions(members)
	allowed, emptyScope := commonScope(members)
	switch {
	case nameTaken:
		return access, rollout.Problem{ReasonCode: reasoncode.NameConflict,
			Reason: "an account has the same name; rename the group (accounts.groups)"}
	case len(members) == 0:
		return access, rollout.Problem{ReasonCode: reasoncode.NoMembers,
			Reason: "no account matches " + r.DescribeSelector()}
	case !usable:
		return access, rollout.Problem{ReasonCode: reasoncode.NoCommonRole,
			Reason: "no role has permission to use all member accounts; give the accounts a common role"}
	case emptyScope != "":
		return access, rollout.Problem{ReasonCode: reasoncode.NoCommonScope, Reason: emptyScope}
	}
	return commonAccess{permissions: permissions, scope: allowed}, rollout.Problem{}
}

// groupAccount returns the Clouddriver account of a group that has passed checkGroup.
func groupAccount(r *groupspec.Spec, members []call.Account, access commonAccess) call.Account {
	allowed := access.scope
	return call.Account{
		Declaration: &linkv1.Account{
			Name:             r.Name,
			Environment:      commonSetting(members, (*linkv1.Account).GetEnvironment),
			AccountType:      commonSetting(members, (*linkv1.Account).GetAccountType),
			NamingStrategy:   commonSetting(members, (*linkv1.Account).GetNamingStrategy),
			DefaultNamespace: commonSetting(members, (*linkv1.Account).GetDefaultNamespace),
			Permissions:      access.permissions,
			Namespaces:       allowed.namespaces,
			OmitNamespaces:   allowed.omitNamespaces,
			CustomResources: mergeCustomResources(members,
				func(a call.Account) []*linkv1.CustomResource { return a.Declaration.GetCustomResources() }),
		},
		ClusterInfo: mergeClusterInfo(members, allowed),
		IsGroup:     true,
	}
}

// commonSetting returns the value of a setting if all members agree on it. Otherwise it returns "", which selects
// Clouddriver's default. members must not be empty.
func commonSetting(members []call.Account, setting func(*linkv1.Account) string) string {
	value := setting(members[0].Declaration)
	if slices.ContainsFunc(members, func(m call.Account) bool { return setting(m.Declaration) != value }) {
		return ""
	}
	return value
}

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
	for i, m := range members {
		if i > 0 && permission.HaveSameRoles(members[i-1].Declaration, m.Declaration) {
			continue
		}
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

// mergeClusterInfo returns the cluster information of a group. It contains every allowed namespace and every custom
// resource that any member has.
func mergeClusterInfo(members []call.Account, allowed scope) *linkv1.Facts {
	namespaces := map[string]bool{}
	for _, m := range members {
		for _, name := range m.ClusterInfo.GetNamespaces() {
			namespaces[name] = true
		}
	}
	maps.DeleteFunc(namespaces, func(name string, _ bool) bool { return !allowed.allowsNamespace(name) })
	return &linkv1.Facts{
		Namespaces: slices.Sorted(maps.Keys(namespaces)),
		CustomResources: mergeCustomResources(members,
			func(a call.Account) []*linkv1.CustomResource { return a.ClusterInfo.GetCustomResources() }),
	}
}

// mergeCustomResources returns the custom resources of all members. For each kind, the first member wins.
func mergeCustomResources(members []call.Account,
	resourcesOf func(call.Account) []*linkv1.CustomResource) (all []*linkv1.CustomResource) {
	seen := map[string]bool{}
	// Accounts share their equal resources, so comparing pointers skips nearly all of them.
	visited := map[*linkv1.CustomResource]bool{}
	var previous []*linkv1.CustomResource
	for _, m := range members {
		resources := resourcesOf(m)
		if slices.Equal(resources, previous) {
			continue
		}
		previous = resources

		for _, r := range resources {
			if visited[r] {
				continue
			}
			visited[r] = true
			if kind := strings.ToLower(r.GetKubernetesKind()); !seen[kind] {
				seen[kind] = true
				all = append(all, r)
			}
		}
	}
	return all
}
