package accounts

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/operations/namespaces"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/glob"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file limits what a team can do with accounts, directly or through an agent whose token it issued. A team is
// given as the account patterns of its team-manager role.

// teamOwnerPrefix starts the owner of an account that only a team's agents have declared.
const teamOwnerPrefix = "team "

// ForeignGroupReason is the reason to reject a team's change of a group that it cannot manage. It does not name the
// group, which the team may not see.
const ForeignGroupReason = "a group that the team cannot manage selects the account by its name, labels or zone, " +
	"before or after this change"

// Candidate is what groups select an account by.
type Candidate struct {
	Name, Zone string
	Labels     map[string]string
	// MayHaveAnyZone is true if the account can be assigned to an agent in any zone.
	MayHaveAnyZone bool
}

// HasForeignGroup reports whether a group that the team cannot manage as a whole selects any of the candidates.
func (r *Registry) HasForeignGroup(ctx context.Context, team []string, candidates ...Candidate) (bool, error) {
	specs, err := r.opts.LoadGroups(ctx)
	isForeign := func(name string) bool { return !glob.MatchAny(team, name) }
	return slices.ContainsFunc(specs, func(spec groupspec.Spec) bool {
		return (isForeign(spec.Name) || slices.ContainsFunc(spec.Accounts, isForeign)) &&
			slices.ContainsFunc(candidates, func(c Candidate) bool { return c.isSelectedBy(spec) })
	}), err
}

func (c Candidate) isSelectedBy(spec groupspec.Spec) bool {
	if c.MayHaveAnyZone {
		spec.Zones = nil
	}
	return spec.Selects(c.Name, c.Zone, c.Labels)
}

// CheckTeamTakeover returns the reason why a team must not remove or declare an account, or "". Either would lift a
// limit on namespaces that applies to the credentials of someone else's agent.
func (r *Registry) CheckTeamTakeover(name string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.accounts[name]
	if a == nil || !a.isProtectedFromTeams(r.isOlderTeamToken) {
		return ""
	}
	return fmt.Sprintf("account %q is limited to some namespaces by an agent whose token no team issued, "+
		"so a team cannot replace or remove it; ask an operator", name)
}

// IsProtectedFromTeams reports whether CheckTeamTakeover rejects a stored account. See Options.IsOlderTeamToken.
func IsProtectedFromTeams(row store.Account, isOlderTeamToken func(subject string) bool) bool {
	a, err := decodeRow(row)
	return err != nil || a.isProtectedFromTeams(isOlderTeamToken)
}

func (a *accountEntry) isProtectedFromTeams(isOlderTeamToken func(subject string) bool) bool {
	if a.hasTeamOwner() || isOlderTeamToken(a.owner) {
		return false
	}
	return a.Declaration.GetDynamic() == 0 && namespaces.IsLimited(a.Declaration)
}

func (a *accountEntry) hasTeamOwner() bool { return strings.HasPrefix(a.owner, teamOwnerPrefix) }

func (r *Registry) isTeamOwned(a *accountEntry) bool {
	return a.hasTeamOwner() || r.isOlderTeamToken(a.owner)
}

func (r *Registry) isOlderTeamToken(subject string) bool {
	return r.opts.IsOlderTeamToken != nil && r.opts.IsOlderTeamToken(subject)
}

// ownerAfter returns the owner of an account after an identity has declared it. existing is nil for a new account. The
// first identity remains the owner, except that a team loses the account to any identity that is not a team's.
func (r *Registry) ownerAfter(existing *accountEntry, scope Scope) string {
	if len(scope.TeamPatterns()) > 0 {
		if existing == nil || r.isOlderTeamToken(existing.owner) {
			return teamOwnerPrefix + scope.Subject()
		}
		return existing.owner
	}
	if existing == nil || existing.owner == "" {
		return scope.Subject()
	}
	if r.isTeamOwned(existing) && !r.isOlderTeamToken(scope.Subject()) {
		return scope.Subject()
	}
	return existing.owner
}

// checkTeamDeclaration returns the reason to reject a declaration because of the limits of teams, or "".
func (r *Registry) checkTeamDeclaration(ctx context.Context, scope Scope, dynamicAccounts DynamicAccounts,
	d *linkv1.Account) (reason string, err error) {
	name, team := d.GetName(), scope.TeamPatterns()
	takeover := r.CheckTeamTakeover(name)
	if len(team) == 0 && (takeover == "" || d.GetDynamic() == 0) {
		return "", nil
	}
	var dynamic DynamicAccountInfo
	if dynamicAccounts != nil {
		if dynamic, err = dynamicAccounts.Describe(name); err != nil {
			return "", err
		}
	}
	existing := r.Declaration(name)
	switch {
	case len(team) == 0 && !dynamic.IsTeamOwned: // A team writes the declaration of its dynamic account for any agent.
		return "", nil
	case takeover != "":
		return takeover, nil
	case (dynamic.Exists || d.GetDynamic() != 0 || existing.GetDynamic() != 0) && !dynamic.IsTeamOwned:
		return fmt.Sprintf("a team issued this agent's token, but did not supply the kubeconfig of dynamic account %q",
			name), nil
	}
	candidates := []Candidate{dynamic.candidate(d)}
	if existing != nil {
		before := dynamic.candidate(existing)
		if maps.Equal(before.Labels, candidates[0].Labels) && proto.Equal(groupSettings(existing), groupSettings(d)) {
			return "", nil
		}
		candidates = append(candidates, before)
	}
	if isSelected, err := r.HasForeignGroup(ctx, team, candidates...); !isSelected || err != nil {
		return "", err
	}
	return fmt.Sprintf("account %q: a team issued this agent's token, and %s; undo the change, "+
		"or ask an operator for a token", name, ForeignGroupReason), nil
}

// DynamicAccountInfo describes the dynamic account of a name. It is the zero value if there is none.
type DynamicAccountInfo struct {
	Exists bool
	// IsTeamOwned is true if a team supplied the account's kubeconfig.
	IsTeamOwned bool
	Labels      map[string]string
}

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
