package dynamic

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/permission"
)

// decideName returns an error if a definition may not use its name. needsComparison is true if the definition may
// replace a built-in account after checkHandover. current is nil for a new account.
func (s *Service) decideName(ctx context.Context, req ChangeRequest, d Definition,
	current *store.DynamicAccount) (needsComparison bool, err error) {
	declaration := decision.Declaration{Source: sourceOf(req), Name: d.Name,
		Permissions: permission.Parse([]byte(d.AgentConfigJSON))}
	if current != nil {
		declaration.Source = decision.FromUser
		declaration.Replaces = accounts.DescribeDefinition(*current)
	}
	verdict, err := s.opts.Registry.Decide(ctx, declaration)
	if err != nil || verdict.Outcome != decision.Rejected {
		return verdict.Outcome == decision.Waiting, err
	}

	// The %.0w verb wraps an error without printing its message.
	if verdict.Rule == decision.RuleStaticAccount {
		return false, fmt.Errorf("%s%.0w", verdict.Reason, ErrStaticAccount)
	}
	return false, fmt.Errorf("%s%.0w", verdict.Reason, ErrNameInUse)
}

// CheckNewName returns the reason why Add would reject a definition because of its name, or "". It stores nothing.
func (s *Service) CheckNewName(ctx context.Context, req ChangeRequest, d Definition) (reason string, err error) {
	_, err = s.decideName(ctx, req, d, nil)
	if errors.Is(err, ErrNameInUse) || errors.Is(err, ErrStaticAccount) {
		return err.Error(), nil
	}
	return "", err
}

// sourceOf returns the entrance of a new account.
func sourceOf(req ChangeRequest) decision.Source {
	if req.Source == builtin.SourceMigration {
		return decision.FromArmory
	}
	if req.Origin != "" || req.Source == builtin.SourceCopy {
		return decision.FromBuiltIn
	}
	return decision.FromUser
}

// checkHandover returns ErrNameInUse if a definition does not match the built-in account that it would replace. It
// returns the placement that was checked.
func (s *Service) checkHandover(ctx context.Context, req ChangeRequest, d *Definition,
	row store.DynamicAccount) (placement string, err error) {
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
