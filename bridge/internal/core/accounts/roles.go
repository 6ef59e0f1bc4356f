package accounts

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
)

// This file applies the limits of managers and teams to requests that declare no account. Package decision has the
// rules.

// HasForeignGroup reports whether a group that a manager cannot manage selects any of the candidates.
func (r *Registry) HasForeignGroup(ctx context.Context, manager []string,
	candidates ...decision.Candidate) (bool, error) {
	if !decision.CanHaveForeignGroups(manager) {
		return false, nil
	}
	groups, err := r.opts.LoadGroups(ctx)
	return decision.HasForeignGroup(groups, manager, candidates...), err
}

// CheckAssignment returns the reason why an agent must not receive the kubeconfig of a dynamic account, or "".
func (r *Registry) CheckAssignment(ctx context.Context, scope Scope, c decision.Candidate) (reason string, err error) {
	if len(scope.ManagerPatterns()) == 0 {
		return "", nil
	}
	stored := r.findEntry(c.Name).toStored()
	if !decision.IsNewToManagers(stored, r.describeIdentity(scope, c.Name)) {
		// A static declaration, or one from another zone, may have been accepted because no group selected it.
		if d := stored.Declaration; d.GetDynamic() != 0 && d.GetZone() == c.Zone {
			return "", nil
		}
	}
	if isSelected, err := r.HasForeignGroup(ctx, scope.ManagerPatterns(), c); !isSelected || err != nil {
		return "", err
	}
	return decision.ForeignAgentReason(c.Name), nil
}

// CheckTeamTakeover returns the reason why a team must not remove an account, or "".
func (r *Registry) CheckTeamTakeover(name string) string {
	return decision.TeamTakeoverReason(r.findEntry(name).toStored())
}
