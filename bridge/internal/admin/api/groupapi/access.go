package groupapi

import (
	"context"
	"fmt"
	"slices"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/apierror"
	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// Authorize returns nil if the caller may manage the named group, and a Connect error otherwise. An operator may
// manage every group, even one that no longer exists. An account-manager needs permission on the group's name and on
// all its account patterns, because a group's stored manifests can hold Secrets of any member.
func (g *GroupsHandler) Authorize(ctx context.Context, name string) error {
	caller := admin.CallerFromContext(ctx)
	if caller.IsOperator() {
		return nil
	}
	spec := g.Groups.Directory.FindSpec(name)
	if spec == nil || !g.Groups.Directory.IsVisible(admin.VisibilityFromContext(ctx), spec) {
		return apierror.NotFound(reasoncode.GroupNotFound, fmt.Errorf("group %q not found", name))
	}
	return newGroupAuthorizer(ctx)(*spec)
}

// AuthorizeCommand reports whether name is a group. If it is, the error explains why the caller cannot run a kubectl
// command on the group.
func (g *GroupsHandler) AuthorizeCommand(ctx context.Context, name string) (isGroup bool, err error) {
	for _, state := range VisibleStates(ctx, g.Groups) {
		if state.Name != name {
			continue
		}
		if err := g.Authorize(ctx, name); err != nil {
			return true, err
		}
		if state.HiddenProblem.Reason != "" {
			return true, connect.NewError(connect.CodeFailedPrecondition,
				fmt.Errorf("group %q is unavailable: %s", name, state.HiddenProblem.Reason))
		}
		return true, nil
	}
	return false, nil
}

// AuthorizeFreeze returns an error if pattern is the name of a group that the caller may not manage. A pattern that
// names an account or has a wildcard needs only the usual permission on the pattern.
func (g *GroupsHandler) AuthorizeFreeze(ctx context.Context, pattern string) error {
	if g.Groups.Directory.FindSpec(pattern) == nil {
		return nil
	}
	if _, isAccount := g.Groups.Directory.Accounts.Find(ctx, pattern); isAccount {
		return nil
	}
	return g.Authorize(ctx, pattern)
}

// newGroupAuthorizer returns a function that checks a group definition against the caller's permissions. The function
// ignores the except, zones and labels fields, because they only narrow a group, and agents partly control them.
func newGroupAuthorizer(ctx context.Context) registry.Authorizer {
	caller := admin.CallerFromContext(ctx)
	return func(spec groupspec.Spec) error {
		if caller.CanManage(spec.Name) && caller.CanGrant(spec.Accounts) {
			return nil
		}
		return caller.PermissionError(fmt.Sprintf("group %q: %s", spec.Name, admin.GroupPermissionMessage))
	}
}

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
