package migration

import (
	"context"
	"errors"

	"github.com/fairlead/fairlead/bridge/internal/migrate/scan"
)

// sourceDescriptions holds the display name of each account source in Clouddriver.
var sourceDescriptions = map[scan.Source]string{
	scan.StoredSource:     "Clouddriver's storage",
	scan.ConfiguredSource: "Clouddriver's configuration",
}

const joinFix = `install an agent in the cluster with "fairlead agent join --account NAME", ` +
	`and wait until "fairlead account list" shows it as Waiting`

// clouddriverEntries returns Clouddriver's own accounts as input for a plan.
func (s *Service) clouddriverEntries(ctx context.Context, scope Scope) ([]AccountEntry, error) {
	found, err := s.opts.ListClouddriverAccounts(ctx)
	if errors.Is(err, scan.ErrNoPlugin) && len(s.opts.Handover.WaitingAgents()) > 0 {
		return s.reportedEntries(err), nil
	}
	if err != nil {
		return nil, err
	}
	var entries []AccountEntry
	for _, a := range found {
		e := AccountEntry{File: sourceDescriptions[a.Source], Name: a.Name, Definition: string(a.Definition),
			Origin: a.Origin}
		if a.Problem != nil {
			e.Problem = a.Problem.Error()
			e.Fix = "fix the account in Clouddriver, or " + joinFix
		}
		if scope.WithoutDynamicAccounts {
			e.Problem = "no agent is waiting for the account, and accounts.dynamic.disabled is set"
			e.Fix = joinFix
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// reportedEntries returns the accounts that plugins have reported to other bridges. They have no credentials, which a
// waiting agent does not need.
func (s *Service) reportedEntries(problem error) []AccountEntry {
	var entries []AccountEntry
	for _, name := range s.opts.Registry.BuiltIn().Names() {
		entries = append(entries, AccountEntry{File: "Clouddriver", Name: name, Problem: problem.Error(), Fix: joinFix})
	}
	return entries
}
