package accounts

import (
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/namespaces"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file limits what a team can do with accounts, directly or through an agent whose token it issued. A team is
// given as the account patterns of its team-manager role.

// teamOwnerPrefix starts the owner of an account that only a team's agents have declared.
const teamOwnerPrefix = "team "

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
	if a.hasTeamOwner() || isOlderTeamToken(a.ownerSubject()) {
		return false
	}
	return a.Declaration.GetDynamic() == 0 && namespaces.IsLimited(a.Declaration)
}

func (a *accountEntry) hasTeamOwner() bool { return strings.HasPrefix(a.owner, teamOwnerPrefix) }

func (r *Registry) isTeamOwned(a *accountEntry) bool {
	return a.hasTeamOwner() || r.isOlderTeamToken(a.ownerSubject())
}

func (r *Registry) isOlderTeamToken(subject string) bool {
	return r.opts.IsOlderTeamToken != nil && r.opts.IsOlderTeamToken(subject)
}

// ownerAfter returns the owner of an account after an identity has declared it. existing is nil for a new account. The
// first identity remains the owner, except that a team loses the account to any identity that is not a team's, and
// a manager to any identity that is not a manager's.
func (r *Registry) ownerAfter(existing *accountEntry, scope Scope) string {
	if len(scope.TeamPatterns()) > 0 {
		if existing == nil || r.isOlderTeamToken(existing.ownerSubject()) {
			return teamOwnerPrefix + scope.Subject()
		}
		return existing.owner
	}
	if existing == nil || existing.owner == "" {
		return scope.Subject()
	}
	if r.isOlderTeamToken(scope.Subject()) {
		return existing.owner
	}
	replacesManager := hasManagerPrefix(existing.owner) && len(scope.ManagerPatterns()) == 0
	if r.isTeamOwned(existing) || replacesManager {
		return scope.Subject()
	}
	return existing.owner
}

// checkTeamDeclaration returns the reason to reject a declaration because of the limits of teams, or "".
func (r *Registry) checkTeamDeclaration(scope Scope, dynamicAccounts DynamicAccounts,
	d *linkv1.Account) (reason string, err error) {
	name, team := d.GetName(), scope.TeamPatterns()
	takeover := r.CheckTeamTakeover(name)
	if len(team) == 0 && (takeover == "" || d.GetDynamic() == 0) {
		return "", nil
	}
	dynamic, err := describeDynamic(dynamicAccounts, name)
	if err != nil {
		return "", err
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
	return "", nil
}

// DynamicAccountInfo describes the dynamic account of a name. It is the zero value if there is none.
type DynamicAccountInfo struct {
	Exists bool
	// IsTeamOwned is true if a team supplied the account's kubeconfig.
	IsTeamOwned bool
	Labels      map[string]string
	// Definition has the stored settings as JSON, in the format of the agent configuration.
	Definition string
}
