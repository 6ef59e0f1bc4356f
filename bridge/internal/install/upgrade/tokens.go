package upgrade

import (
	"context"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/migrate/ownership"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// checkTokens reports the tokens that teams and other managers must replace.
func checkTokens(ctx context.Context, s *store.Store, groups []groupspec.Spec,
	pendingMigrations []string) ([]doctor.Finding, error) {
	if len(pendingMigrations) > 0 && slices.Min(pendingMigrations) <= migrationOf040 {
		return nil, nil // Earlier releases have no team roles.
	}
	report, err := ownership.Load(ctx, s)
	if err != nil {
		return nil, err
	}
	managerTokens, err := ownership.LoadManagerTokens(ctx, s)
	if err != nil {
		return nil, err
	}

	findings := checkManagerTokens(managerTokens, groups, pendingMigrations)
	for _, token := range report.TeamTokens {
		f := doctor.DescribeTeamToken(report, token)
		f.Check = "tokens"
		findings = append(findings, f)
	}
	if len(report.UnknownTokens) == 0 {
		return findings, nil
	}

	var names []string
	for _, token := range report.UnknownTokens {
		names = append(names, token.ID+" ("+strings.Join(token.AccountPatterns, ", ")+")")
	}
	return append(findings, doctor.Finding{
		Check: "tokens", Level: doctor.Warning, Code: reasoncode.Unknown,
		Text: "the audit trail does not show whether a team created these enrollment tokens: " + strings.Join(names, ", "),
		Fix:  "if a team did, see docs/reference/access.md#existing-installations",
	}), nil
}
