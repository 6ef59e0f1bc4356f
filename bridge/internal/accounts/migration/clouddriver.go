package migration

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/accounts/scan"
)

// places says in words where Clouddriver has an account.
var sourceDescriptions = map[scan.Source]string{
	scan.Stored:     "Clouddriver's storage",
	scan.Configured: "Clouddriver's configuration",
}

// clouddrivers are the accounts that Clouddriver has by itself, as entries of a plan.
func (s *Service) clouddriverEntries(ctx context.Context) ([]Entry, error) {
	found, err := s.opts.ListClouddriverAccounts(ctx)
	if err != nil {
		return nil, err
	}
	var entries []Entry
	for _, a := range found {
		e := Entry{File: sourceDescriptions[a.Source], Name: a.Name, Definition: string(a.Definition), Origin: a.Origin}
		if a.Problem != nil {
			e.Problem, e.Fix = a.Problem.Error(),
				"fix the account in Clouddriver, or define it in an agent configuration, which takes precedence"
		}
		entries = append(entries, e)
	}
	return entries, nil
}
