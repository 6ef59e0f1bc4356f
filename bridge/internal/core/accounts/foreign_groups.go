package accounts

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/internal/clusterid"
	"github.com/fairlead/fairlead/internal/glob"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file keeps a manager's clusters and agents out of foreign groups, whose Secrets they would receive. A manager is
// given as the account patterns of its role. A group is foreign unless those patterns cover it.

// managerOwnerPrefix starts the owner of an account that a manager's agent serves, unless a team owns the account. The
// fact is part of the owner, because bridges of every release preserve that text.
const managerOwnerPrefix = "manager "

// ForeignGroupReason is the reason to reject a manager's change of a foreign group. It does not name the group, which a
// team may not see.
const ForeignGroupReason = "a group that the role cannot manage selects the account by its name, labels or zone, " +
	"before or after this change"

// Candidate is what groups select an account by.
type Candidate struct {
	Name, Zone string
	Labels     map[string]string
	// MayHaveAnyZone is true if the account can be assigned to an agent in any zone.
	MayHaveAnyZone bool
}

func (c Candidate) isSelectedBy(spec groupspec.Spec) bool {
	if c.MayHaveAnyZone {
		spec.Zones = nil
	}
	return spec.Selects(c.Name, c.Zone, c.Labels)
}

// HasForeignGroup reports whether a foreign group selects any of the candidates.
func (r *Registry) HasForeignGroup(ctx context.Context, manager []string, candidates ...Candidate) (bool, error) {
	if glob.MatchAny(manager, "*") {
		return false, nil
	}
	specs, err := r.opts.LoadGroups(ctx)
	return hasForeignGroup(specs, manager, candidates...), err
}

func hasForeignGroup(specs []groupspec.Spec, manager []string, candidates ...Candidate) bool {
	return slices.ContainsFunc(specs, func(spec groupspec.Spec) bool {
		isSelected := slices.ContainsFunc(candidates, func(c Candidate) bool { return c.isSelectedBy(spec) })
		return isSelected && IsForeignGroup(manager, spec)
	})
}

// IsForeignGroup reports whether a manager cannot manage a group as a whole.
func IsForeignGroup(manager []string, spec groupspec.Spec) bool {
	isForeign := func(name string) bool { return !glob.MatchAny(manager, name) }
	return isForeign(spec.Name) || slices.ContainsFunc(spec.Accounts, isForeign)
}

// CheckAssignment returns the reason why an agent must not receive the kubeconfig of a dynamic account, or "".
func (r *Registry) CheckAssignment(ctx context.Context, scope Scope, c Candidate) (reason string, err error) {
	if len(scope.ManagerPatterns()) == 0 {
		return "", nil
	}
	if existing := r.findEntry(c.Name); !r.isNewToManagers(scope, existing) {
		// A static declaration, or one from another zone, may have been accepted because no group selected it.
		if d := existing.Declaration; d.GetDynamic() != 0 && d.GetZone() == c.Zone {
			return "", nil
		}
	}
	return r.rejectIfSelected(ctx, scope.ManagerPatterns(), c)
}

// IsLostToForeignGroup reports whether a manager's agent must stop serving an account, because an operator's agent has
// declared it as a member of a foreign group. It reads only memory.
func (r *Registry) IsLostToForeignGroup(scope Scope, dynamicAccounts DynamicAccounts, name string) bool {
	if len(scope.ManagerPatterns()) == 0 {
		return false
	}
	existing := r.findEntry(name)
	if existing == nil || !r.isNewToManagers(scope, existing) {
		return false
	}
	dynamic, err := describeDynamic(dynamicAccounts, name)
	if err != nil {
		return true
	}
	return hasForeignGroup(r.opts.CachedGroups(), scope.ManagerPatterns(), dynamic.candidate(existing.Declaration))
}

func (r *Registry) findEntry(name string) *accountEntry {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.accounts[name]
}

func describeDynamic(dynamicAccounts DynamicAccounts, name string) (DynamicAccountInfo, error) {
	if dynamicAccounts == nil {
		return DynamicAccountInfo{}, nil
	}
	return dynamicAccounts.Describe(name)
}

// checkForeignGroups returns the reason to reject a declaration that would change a foreign group, or "". existing is
// nil for a new account.
func (r *Registry) checkForeignGroups(ctx context.Context, scope Scope, dynamicAccounts DynamicAccounts,
	existing *accountEntry, d *linkv1.Account) (reason string, err error) {
	manager := scope.ManagerPatterns()
	if len(manager) == 0 {
		manager = scope.TeamPatterns() // A team's token from 0.5.0 has only these.
	}
	if len(manager) == 0 {
		return "", nil
	}

	dynamic, err := describeDynamic(dynamicAccounts, d.GetName())
	if err != nil {
		return "", err
	}
	after := dynamic.candidate(d)
	if existing == nil {
		return r.rejectIfSelected(ctx, manager, after)
	}

	before := dynamic.candidate(existing.Declaration)
	isUnchanged := maps.Equal(before.Labels, after.Labels) && isSameMember(existing.Declaration, d, dynamic)
	if isUnchanged && !r.isNewToManagers(scope, existing) {
		return "", nil
	}
	return r.rejectIfSelected(ctx, manager, after, before)
}

func (r *Registry) rejectIfSelected(ctx context.Context, manager []string, candidates ...Candidate) (string, error) {
	if isSelected, err := r.HasForeignGroup(ctx, manager, candidates...); !isSelected || err != nil {
		return "", err
	}
	return fmt.Sprintf("account %q: a manager role issued this agent's token, and %s; undo the change, "+
		"or ask an operator for a token", candidates[0].Name, ForeignGroupReason), nil
}

// isSameMember reports whether a declaration has the same cluster or an approved one, and changes the settings that
// affect a group only as the account's dynamic definition does.
func isSameMember(before, after *linkv1.Account, dynamic DynamicAccountInfo) bool {
	keepsSettings := proto.Equal(groupSettings(before), groupSettings(after))
	if !keepsSettings && !dynamic.definesChange(before, after) {
		return false
	}
	return clusterid.IsSame(before.GetCluster(), after.GetCluster()) || isMoveApproved(before, after)
}

// isNewToManagers reports whether a manager's agent would start to serve an account that no such agent serves. An agent
// can report any cluster, so an unchanged declaration does not prove that operations reach the same place.
func (r *Registry) isNewToManagers(scope Scope, existing *accountEntry) bool {
	if len(scope.ManagerPatterns()) == 0 {
		return false
	}
	if existing == nil {
		return true
	}
	if existing.owner == scope.Subject() {
		return false // An older bridge stored the account without the prefix.
	}
	return !r.isServedByManager(existing)
}

func (r *Registry) isServedByManager(a *accountEntry) bool {
	return hasManagerPrefix(a.owner) || r.isTeamOwned(a)
}

// changesManager reports whether a new owner must be stored, although the declaration is unchanged.
func (r *Registry) changesManager(existing *accountEntry, owner string) bool {
	if existing.owner == owner {
		return false
	}
	return r.isServedByManager(existing) || hasManagerPrefix(owner)
}

// withManagerPrefix returns the owner to store for an account that an identity has declared.
func withManagerPrefix(owner string, scope Scope) string {
	isMarked := hasManagerPrefix(owner) || strings.HasPrefix(owner, teamOwnerPrefix)
	if isMarked || len(scope.ManagerPatterns()) == 0 {
		return owner
	}
	return managerOwnerPrefix + owner
}

func hasManagerPrefix(owner string) bool { return strings.HasPrefix(owner, managerOwnerPrefix) }

func (a *accountEntry) ownerSubject() string { return strings.TrimPrefix(a.owner, managerOwnerPrefix) }

func (i DynamicAccountInfo) candidate(d *linkv1.Account) Candidate {
	if d.GetDynamic() != 0 {
		return Candidate{Name: d.GetName(), Zone: d.GetZone(), Labels: i.Labels}
	}
	return Candidate{Name: d.GetName(), Zone: d.GetZone(), Labels: d.GetLabels()}
}

// groupSettings returns the settings of a member, other than its labels, that affect its whole group.
func groupSettings(d *linkv1.Account) *linkv1.Account {
	return &linkv1.Account{Zone: d.GetZone(), Permissions: d.GetPermissions(),
		RequiredGroupMembership: d.GetRequiredGroupMembership(), NamingStrategy: d.GetNamingStrategy(),
		Namespaces: d.GetNamespaces(), OmitNamespaces: d.GetOmitNamespaces(),
		Kinds: d.GetKinds(), OmitKinds: d.GetOmitKinds()}
}
