package dynamic

import (
	"cmp"
	"context"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/permission"
)

// checkBuiltInName returns ErrNameInUse if a definition may not replace the built-in account with its name. current is
// nil for a new account.
func (s *Service) checkBuiltInName(ctx context.Context, req ChangeRequest, d Definition,
	current *store.DynamicAccount) error {
	r := builtin.Request{Name: d.Name, Permissions: permission.Parse([]byte(d.AgentConfigJSON))}
	switch {
	case current != nil:
		r.Exists, r.IsMigration = true, builtin.IsMigrated(*current)
		r.Granted = []permission.Set{permission.Parse([]byte(current.Definition))}
	case req.Source == builtin.SourceMigration:
		r.IsMigration = true
	case req.Origin != "" || req.Source == builtin.SourceCopy:
		return nil // The definition is the built-in account's own.
	}
	reason, err := s.opts.Registry.BuiltIn().Check(ctx, r)
	if reason != "" {
		return fmt.Errorf("%s%.0w", reason, ErrNameInUse)
	}
	return err
}

// checkHandover returns ErrNameInUse if a user's own definition would replace a built-in account that it does not
// match. It returns the placement that was checked, if any.
func (s *Service) checkHandover(ctx context.Context, req ChangeRequest, d *Definition,
	row store.DynamicAccount) (placement string, err error) {
	if _, isServed := s.opts.Registry.Get(d.Name); isServed || builtin.IsMigrated(row) {
		return "", nil
	}
	if isReplaceable, err := s.opts.Registry.BuiltIn().IsReplaceable(ctx, d.Name); err != nil || !isReplaceable {
		return "", err
	}
	// The comparison sends the kubeconfig to an agent, so the limits of teams apply first.
	if err := checkTeamCredentials(req, *d); err != nil {
		return "", err
	}

	d.Zone = cmp.Or(d.Zone, row.Zone)
	placement, reason, err := s.opts.CheckHandover(ctx, req, d)
	if reason != "" {
		return "", fmt.Errorf("%s%.0w", reason, ErrNameInUse)
	}
	return placement, err
}
