package admin

import (
	"context"
	"errors"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
)

// VisibilityFromContext returns the accounts and groups that the caller can see. Without a caller, nothing is visible.
func VisibilityFromContext(ctx context.Context) identity.Visibility {
	caller := CallerFromContext(ctx)
	if caller.Role.IsLimited() {
		return caller.visibility
	}
	return identity.FullVisibility()
}

// CanViewTarget reports whether the caller may see which resource of a visible account a record concerns. A team role
// sees the resources in the account's namespaces, and those that it has named itself.
func CanViewTarget(ctx context.Context, account, actor, target string) bool {
	return actor == CallerFromContext(ctx).Actor() || VisibilityFromContext(ctx).IncludesTarget(account, target)
}

// authorizeScope returns an error if the caller has a team role and the handler of action cannot limit its response.
func (a *Auditor) authorizeScope(ctx context.Context, action string, isScopeAware bool) error {
	caller := CallerFromContext(ctx)
	if isScopeAware && caller.isVisibilityUnknown {
		return connect.NewError(connect.CodeUnavailable,
			errors.New("accounts are not loaded yet: the bridge is starting or cannot reach its database"))
	}
	return a.Authorize(ctx, &AccessDecision{Action: action, Allowed: isScopeAware || !caller.Role.IsLimited(),
		RequiredPermission: "this action covers the whole installation, and requires a role that sees all accounts"})
}
