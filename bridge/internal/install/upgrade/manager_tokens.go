package upgrade

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/migrate/ownership"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// migrationAfter050 is pending while the limits of account-managers are new to the installation.
const migrationAfter050 = "00052_claim_handover.sql"

// checkManagerTokens reports the tokens of managers whose accounts a foreign group can select.
func checkManagerTokens(tokens []ownership.ManagerToken, groups []groupspec.Spec,
	pendingMigrations []string) (findings []doctor.Finding) {
	for _, token := range tokens {
		names := strings.Join(foreignGroupsOf(token, groups), ", ")
		if names == "" {
			continue
		}

		f := doctor.Finding{Check: "tokens", Level: doctor.Warning, Code: reasoncode.Outdated}
		label := token.ID + " (" + strings.Join(token.AccountPatterns, ", ") + ")"
		if token.Role == "" {
			f.Text = fmt.Sprintf("a manager created the enrollment token %s with version 0.5.0 or earlier, "+
				"so its agents can still receive the Secrets of these groups: %s", label, names)
			f.Fix = "unless you trust that manager with the groups, replace the token after the upgrade, " +
				"with an operator's token for members that should stay"
			f.Command = "fairlead token list"
			findings = append(findings, f)
		} else if slices.Contains(pendingMigrations, migrationAfter050) {
			f.Text = fmt.Sprintf("after the upgrade, the account-manager token %s can no longer add or change "+
				"members of these groups: %s", label, names)
			f.Fix = "if it needs to, replace it with a token that also covers the groups' names and account patterns"
			f.Command = "fairlead group list"
			findings = append(findings, f)
		}
	}
	return findings
}

// foreignGroupsOf returns the sorted groups that can select an account of a token, and that its manager cannot manage.
func foreignGroupsOf(token ownership.ManagerToken, groups []groupspec.Spec) (names []string) {
	for _, g := range groups {
		isReachable := slices.ContainsFunc(token.AccountPatterns, func(p string) bool { return canSelect(g, p) })
		if isReachable && decision.IsForeignGroup(token.RolePatterns, g) {
			names = append(names, g.Name)
		}
	}
	slices.Sort(names)
	return names
}

// canSelect reports whether a group can select an account that matches a pattern, given the right labels and zone.
func canSelect(g groupspec.Spec, pattern string) bool {
	if glob.MatchAny(g.Except, pattern) {
		return false
	}
	return slices.ContainsFunc(g.Accounts, func(other string) bool { return haveCommonMatch(pattern, other) })
}

// haveCommonMatch reports whether some name matches both patterns.
func haveCommonMatch(a, b string) bool {
	if !strings.Contains(a, "*") || !strings.Contains(b, "*") {
		return glob.Match(a, b) || glob.Match(b, a)
	}
	// Each pattern's wildcard can match the middle of the other pattern, so only the ends can conflict.
	startA, endA := literalEnds(a)
	startB, endB := literalEnds(b)
	hasCommonStart := strings.HasPrefix(startA, startB) || strings.HasPrefix(startB, startA)
	hasCommonEnd := strings.HasSuffix(endA, endB) || strings.HasSuffix(endB, endA)
	return hasCommonStart && hasCommonEnd
}

func literalEnds(pattern string) (start, end string) {
	parts := strings.Split(pattern, "*")
	return parts[0], parts[len(parts)-1]
}
