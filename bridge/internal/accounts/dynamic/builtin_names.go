package dynamic

import (
	"context"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/store"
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
