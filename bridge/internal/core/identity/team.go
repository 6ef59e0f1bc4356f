package identity

import (
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/glob"
)

// TeamPatterns returns the account patterns of the team for which a manager or an agent acts, or nil if the limits of
// team roles do not apply. Those limits keep a team within its accounts' namespaces, out of other groups, and away
// from credentials that it did not supply.
func (i Identity) TeamPatterns() []string {
	if i.Role == RoleTeamManager || i.HasTeamLimits {
		return i.Patterns
	}
	return i.IssuerPatterns
}

// ActsForTeam reports whether the limits of team roles apply. See TeamPatterns.
func (i Identity) ActsForTeam() bool { return len(i.TeamPatterns()) > 0 }

// ManagerPatterns returns the account patterns of a manager of either role, or of the manager that created an agent's
// token, or nil. The identity cannot add a cluster to a group that these patterns do not cover.
func (i Identity) ManagerPatterns() []string {
	if i.Role.IsManager() {
		return i.Patterns
	}
	return i.creatorPatterns
}

// ActsForManager reports whether the limits of any manager role apply.
func (i Identity) ActsForManager() bool { return len(i.ManagerPatterns()) > 0 || i.ActsForTeam() }

// TeamTokenPatterns returns the account patterns of the token with the given Identity.Subject, or nil unless a team
// issued that token. It reads only the cache.
func (t *TokenManager) TeamTokenPatterns(subject string) []string {
	id, isToken := strings.CutPrefix(subject, tokenSubjectPrefix)
	token, _ := t.copyCachedToken(func() *cachedToken { return t.byID[id] })
	if !isToken || len(token.IssuerPatterns) == 0 {
		return nil
	}
	return token.AccountPatterns
}

// managesOnlyAsTeam reports whether a team-manager rule grants a pattern that no account-manager rule covers.
func managesOnlyAsTeam(rules []*TokenRule) bool {
	patterns := map[Role][]string{}
	for _, r := range rules {
		patterns[r.Role] = append(patterns[r.Role], r.Accounts...)
	}
	return slices.ContainsFunc(patterns[RoleTeamManager], func(pattern string) bool {
		return !glob.MatchAny(patterns[RoleAccountManager], pattern)
	})
}
