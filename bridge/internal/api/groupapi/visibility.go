package groupapi

import (
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/api/admin"
	"github.com/fairlead/fairlead/bridge/internal/group"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
)

// visibleGroups returns true for the name of each existing group that the caller can see.
func visibleGroups(ctx context.Context, groups *group.Groups) map[string]bool {
	return groups.Directory.Visibilities(admin.VisibilityFromContext(ctx).Includes)
}

// VisibleStates returns the state of each group that the caller can see.
func VisibleStates(ctx context.Context, groups *group.Groups) []registry.State {
	// Read the states first, so that they cannot have a hidden member that joined after the check.
	states := groups.Directory.States()
	isVisible := visibleGroups(ctx, groups)
	return slices.DeleteFunc(states, func(s registry.State) bool { return !isVisible[s.Name] })
}

// BreakerReason returns why the circuit breaker is open, or "" if it is closed. It omits the account counts for a team
// role.
func BreakerReason(ctx context.Context, breaker *registry.CircuitBreaker) string {
	reason := breaker.OpenReason()
	if reason != "" && admin.VisibilityFromContext(ctx).IsLimited() {
		return "the circuit breaker for groups is open because changes failed in too many accounts (an operator can reset it)"
	}
	return reason
}
