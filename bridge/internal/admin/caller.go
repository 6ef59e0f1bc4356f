package admin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
)

// Caller is the authenticated user or program that makes a request.
type Caller struct {
	identity.Identity

	remoteHost string
	// visibility is computed for each request, so that a change of an account's permissions applies at once.
	visibility          identity.Visibility
	isVisibilityUnknown bool
}

// newCaller returns the caller of a request.
func (s *Server) newCaller(r *http.Request, id identity.Identity) Caller {
	remote, _, _ := net.SplitHostPort(r.RemoteAddr)
	visibility, isKnown := id.Visibility(s.opts.Fleet)
	return Caller{Identity: id, remoteHost: remote, visibility: visibility, isVisibilityUnknown: !isKnown}
}

type callerKey struct{}

// WithCaller returns a copy of ctx that carries the caller.
func WithCaller(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// CallerFromContext returns the caller that authentication stored in ctx. If ctx has no caller, it returns the zero
// Caller, which has no permissions.
func CallerFromContext(ctx context.Context) Caller {
	c, _ := ctx.Value(callerKey{}).(Caller)
	return c
}

// IsOperator reports whether the caller has the operator role, which allows everything.
func (c Caller) IsOperator() bool { return c.Role == identity.RoleOperator }

// isOperatorOrManager reports whether the caller has a role that can change at least some accounts.
func (c Caller) isOperatorOrManager() bool {
	return c.IsOperator() || c.Role.IsManager()
}

// PermissionError returns a PermissionDenied error for the caller. requirement describes the permission that is needed.
func (c Caller) PermissionError(requirement string) error {
	message := fmt.Sprintf("%s; %s has the %s role", requirement, c.Actor(), c.Role)
	if c.RoleHint != "" {
		message += ". A rule was skipped: " + c.RoleHint
	}
	return connect.NewError(connect.CodePermissionDenied, errors.New(message))
}
