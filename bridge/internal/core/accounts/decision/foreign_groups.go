package decision

import (
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/internal/glob"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file keeps a manager's clusters and agents out of foreign groups, whose Secrets they would receive. A manager is
// given as the account patterns of its role. A group is foreign unless those patterns cover it.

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

// CanHaveForeignGroups reports whether a manager's patterns are limited at all.
func CanHaveForeignGroups(manager []string) bool {
	return len(manager) > 0 && !glob.MatchAny(manager, "*")
}

// HasForeignGroup reports whether a foreign group selects any of the candidates.
func HasForeignGroup(groups []groupspec.Spec, manager []string, candidates ...Candidate) bool {
	return slices.ContainsFunc(groups, func(spec groupspec.Spec) bool {
		isSelected := slices.ContainsFunc(candidates, func(c Candidate) bool { return c.isSelectedBy(spec) })
		return isSelected && IsForeignGroup(manager, spec)
	})
}

// IsForeignGroup reports whether a manager cannot manage a group as a whole.
func IsForeignGroup(manager []string, spec groupspec.Spec) bool {
	isForeign := func(name string) bool { return !glob.MatchAny(manager, name) }
	return isForeign(spec.Name) || slices.ContainsFunc(spec.Accounts, isForeign)
}

// ForeignAgentReason returns the reason to keep a manager's agent from an account of a foreign group.
func ForeignAgentReason(name string) string {
	return fmt.Sprintf("account %q: a manager role issued this agent's token, and %s; undo the change, "+
		"or ask an operator for a token", name, ForeignGroupReason)
}

// IssuerPatterns returns the account patterns of the manager or team that issued the agent's token, or nil.
func (i Identity) IssuerPatterns() []string {
	if i.isManager() {
		return i.Manager
	}
	return i.Team
}

// checkForeignGroups rejects a declaration that would change a foreign group.
func checkForeignGroups(d *decider) *Verdict {
	manager := d.identity.IssuerPatterns()
	if len(manager) == 0 {
		return nil
	}
	if d.name.IsDynamicUnknown {
		return undecided(NeedsDynamicAccount)
	}
	candidates := d.changedCandidates()
	if len(candidates) == 0 || !CanHaveForeignGroups(manager) {
		return nil
	}

	if d.name.Lookup == nil {
		return undecided(NeedsLookup)
	}
	if HasForeignGroup(d.name.Lookup.Groups, manager, candidates...) {
		return rejectFor(RuleForeignGroup, ForeignAgentReason(d.declaration.Name))
	}
	return nil
}

// changedCandidates returns the account before and after the declaration, or nil if no group would notice a change.
func (d *decider) changedCandidates() []Candidate {
	dynamic, next := d.name.Dynamic, d.accepted.Account.Declaration
	after := dynamic.candidate(next)
	if d.name.Account == nil {
		return []Candidate{after}
	}

	before := dynamic.candidate(d.stored())
	isUnchanged := maps.Equal(before.Labels, after.Labels) && isSameMember(d.stored(), next, dynamic)
	if isUnchanged && !IsNewToManagers(d.name.Account, d.identity) {
		return nil
	}
	return []Candidate{after, before}
}

// isSameMember reports whether a declaration has the same cluster or an approved one, and changes the settings that
// affect a group only as the account's dynamic definition does.
func isSameMember(before, after *linkv1.Account, dynamic DynamicAccount) bool {
	keepsSettings := proto.Equal(groupSettings(before), groupSettings(after))
	if !keepsSettings && !dynamic.definesChange(before, after) {
		return false
	}
	return IsSameCluster(before, after) || IsMoveApproved(before, after)
}

// IsNewToManagers reports whether a manager's agent would start to serve an account that no such agent serves. An agent
// can report any cluster, so an unchanged declaration does not prove that operations reach the same place. stored may
// be nil.
func IsNewToManagers(stored *Account, i Identity) bool {
	if !i.isManager() {
		return false
	}
	if stored == nil {
		return true
	}
	if stored.Owner.Text == i.Subject {
		return false // The token declared the account before it got its limits.
	}
	return !stored.Owner.isManager()
}

func (a DynamicAccount) candidate(d *linkv1.Account) Candidate {
	if isDynamic(d) {
		return Candidate{Name: d.GetName(), Zone: d.GetZone(), Labels: a.Labels}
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
