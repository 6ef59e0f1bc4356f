package doctor

import (
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/migrate/ownership"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// checkTeamTokens returns a note for each of the first tokens that teams have yet to replace.
func checkTeamTokens(env *checkInput) (findings []Finding) {
	report := env.Tokens.Ownership
	if report == nil {
		return nil
	}
	isUsable := map[string]bool{} // The report can be older than the list.
	for _, token := range env.Tokens.List {
		state := identity.StateOfToken(token, env.Now)
		isUsable[token.GetId()] = state != identity.TokenRevoked && state != identity.TokenExpired
	}
	for _, token := range report.TeamTokens {
		if !isUsable[token.ID] {
			continue
		}
		if len(findings) == maxListedNames {
			return append(findings, noteFinding(reasoncode.Outdated, "more tokens lack the limits of their teams",
				`run "fairlead upgrade check" to list all of them`)...)
		}
		findings = append(findings, DescribeTeamToken(report, token))
	}
	return findings
}

// DescribeTeamToken returns a note about one of report.TeamTokens, with the effect of its replacement on each account.
func DescribeTeamToken(report *ownership.Report, token store.TokenGrant) Finding {
	f := Finding{Level: Warning, Code: reasoncode.Outdated, IsNote: true,
		Text: fmt.Sprintf("a team created the enrollment token %s with version 0.4.0, so the team's limits do not apply to it", token.ID),
		Fix:  fmt.Sprintf(`after every bridge is upgraded, have the team give its agents a new token, and run "fairlead token revoke %s"`, token.ID),
	}
	kept, protected := report.AccountsOf(token)
	if len(kept) > 0 {
		f.Text += ". The team's new token can serve: " + strings.Join(kept, ", ")
	}
	if len(protected) > 0 {
		f.Text += ". Only an operator's token can serve: " + strings.Join(protected, ", ")
		f.Fix += ". First, make sure that an agent with an operator's token serves the accounts that need one"
	}
	return f
}
