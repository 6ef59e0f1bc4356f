package admin

import (
	"context"
	"fmt"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/identity"
)

// Caller is the person or program that calls.
type Caller struct {
	identity.Identity

	remote string
}

type callerKey struct{}

// WithCaller is a context of a call of somebody.
func WithCaller(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// CallerOf is who makes the call of a context. The guard has put it there; nobody may do anything without.
func CallerOf(ctx context.Context) Caller {
	c, _ := ctx.Value(callerKey{}).(Caller)
	return c
}

// IsOperator tells whether somebody may do everything.
func (c Caller) IsOperator() bool { return c.Role == identity.RoleOperator }

// manages tells whether somebody may change accounts, if not all.
func (c Caller) isOperatorOrManager() bool {
	return c.IsOperator() || c.Role == identity.RoleAccountManager
}

// Lacks is the error of a caller who may not do something; right says what that needs.
func (c Caller) PermissionError(requirement string) error {
	return connect.NewError(connect.CodePermissionDenied, fmt.Errorf("%s; %s has the %s role", requirement, c.Name,
		c.Role))
}
