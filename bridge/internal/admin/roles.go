package admin

import (
	"context"

	"connectrpc.com/connect"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

// AccessDecision describes a mutating request and whether the caller may make it.
type AccessDecision struct {
	// Action, Target and Detail are recorded in the audit log.
	Action, Target, Detail string
	Allowed                bool
	// RequiredPermission describes the permission that the change needs. It is used in the error message if Allowed is
	// false.
	RequiredPermission string

	// These are the structured fields of the audit log entry.
	dryRun, noWait bool
	rolloutID      string
}

// decideAccess applies a procedure's rule to a request. It returns nil for a read that requires no permission, which is
// not audited.
func decideAccess(caller Caller, procedure string, request any) *AccessDecision {
	allowed, requirement := findAccessRule(procedure).check(caller, request)
	if allowed && requirement == "" {
		return nil
	}
	d := &AccessDecision{Allowed: allowed, RequiredPermission: requirement}
	d.setAuditFields(procedure, request)
	return d
}

// authzInterceptor authorizes requests and records changes in the audit log.
type authzInterceptor struct{ audit *Auditor }

// WrapUnary implements connect.Interceptor.
func (i authzInterceptor) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		c, err := i.audit.AuthorizeRequest(ctx, r.Spec().Procedure, r.Any())
		if err != nil {
			return nil, err
		}
		if _, ok := r.Any().(*adminv1.UpgradeAgentRequest); ok { // A crash must not hide the upgrade.
			start := *c
			start.Action = "agent.upgrade.start"
			i.audit.Record(ctx, &start, nil)
		}
		response, err := next(ctx, r)
		outcome := err
		if c != nil && err == nil {
			c.addResult(r, response.Any())
			outcome = c.resultError(response.Any())
		}
		i.audit.Record(ctx, c, outcome)
		return response, err
	}
}

// WrapStreamingHandler implements connect.Interceptor. An interceptor cannot see the request of a stream. The handler
// of Execute, the only streaming procedure, therefore authorizes its own request. Any other stream is denied, unless
// it has a rule that does not depend on the request.
func (i authzInterceptor) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return func(ctx context.Context, conn connect.StreamingHandlerConn) error {
		if conn.Spec().Procedure != adminv1connect.AdminServiceExecuteProcedure {
			if _, err := i.audit.AuthorizeRequest(ctx, conn.Spec().Procedure, nil); err != nil {
				return err
			}
		}
		return next(ctx, conn)
	}
}

// WrapStreamingClient implements connect.Interceptor.
func (authzInterceptor) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}
