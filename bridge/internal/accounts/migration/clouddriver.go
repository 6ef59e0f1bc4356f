package migration

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/accounts/scan"
)

// sourceDescriptions holds the display name of each account source in Clouddriver.
var sourceDescriptions = map[scan.Source]string{
	scan.StoredSource:     "Clouddriver's storage",
	scan.ConfiguredSource: "Clouddriver's configuration",
}

// clouddriverEntries returns Clouddriver's own accounts as input for a plan.
func (s *Service) clouddriverEntries(ctx context.Context) ([]AccountEntry, error) {
	found, err := s.opts.ListClouddriverAccounts(ctx)
	if err != nil {
		return nil, err
	}
	var entries []AccountEntry
	for _, a := range found {
		e := AccountEntry{File: sourceDescriptions[a.Source], Name: a.Name, Definition: string(a.Definition),
			Origin: a.Origin}
		if a.Problem != nil {
			e.Problem, e.Fix = a.Problem.Error(),
				`fix the account in Clouddriver, or run "fairlead account allow-replacement" and define it in an agent configuration`
		}
		entries = append(entries, e)
	}
	return entries, nil
}
