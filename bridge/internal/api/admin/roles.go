package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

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
}

// These messages describe the permissions that requests require.
const (
	OperatorRequiredMessage          = "this action requires the operator role"
	operatorOrManagerRequiredMessage = "this action requires the operator or account-manager role"
	TokenPermissionMessage           = "this action requires the operator role, or the team-manager or account-manager role for all accounts of the enrollment token"
	GroupPermissionMessage           = "this action requires the operator role, or the team-manager or account-manager role for the group name and all member accounts"
)

// classifyRequest returns the change that a request makes. It returns nil for a read-only request, which needs no
// permission. An unknown request counts as a change that requires the operator role, so new procedures fail closed.
func classifyRequest(caller Caller, procedure string, message any) *AccessDecision {
	account := func(action, name string) *AccessDecision {
		return &AccessDecision{
			Action:             action,
			Target:             name,
			Allowed:            caller.CanManage(name),
			RequiredPermission: fmt.Sprintf("account %q: this action requires the operator role, or the team-manager or account-manager role for the account", name),
		}
	}
	// This checks only the permission on the group's name. The caller also needs permission on the group's members,
	// which the request does not list. The handler checks that with groupapi.GroupsHandler.Authorize.
	group := func(action, name string) *AccessDecision {
		return &AccessDecision{Action: action, Target: name, Allowed: caller.CanManage(name),
			RequiredPermission: GroupPermissionMessage}
	}
	switch m := message.(type) {
	case *adminv1.GetStatusRequest, *adminv1.ListAccountsRequest, *adminv1.ListTokensRequest, *adminv1.ListAuditRequest,
		*adminv1.ListOperationsRequest, *adminv1.ListOperationsModesRequest, *adminv1.GetAccountRequest,
		*adminv1.ListAgentsRequest, *adminv1.DiagnoseRequest, *adminv1.ListDynamicAccountsRequest,
		*adminv1.PlanMigrationRequest, *adminv1.ListWavesRequest, *adminv1.GetActivityRequest,
		*adminv1.ListApplicationsRequest, *adminv1.GetApplicationRequest, *adminv1.ListFreezesRequest,
		*adminv1.ListApplicationHealthRequest, *adminv1.GetApplicationVersionsRequest,
		*adminv1.SearchResourcesRequest, *adminv1.GetResourceRequest,
		*adminv1.ListReceiptsRequest, *adminv1.GetReceiptKeyRequest, *adminv1.ListGroupProblemsRequest,
		*adminv1.ListGroupsRequest, *adminv1.ListGroupValuesRequest, *adminv1.ListRolloutsRequest:
		return nil
	case *adminv1.GetGroupDefinitionRequest, *adminv1.PreviewGroupRequest: // The handler authorizes a preview.
		return nil
	case *adminv1.RemoveAccountRequest:
		return account("account.remove", m.GetName())
	case *adminv1.ReleaseAccountRequest:
		return account("account.release", m.GetName())
	case *adminv1.PauseAccountRequest:
		return account("account.pause", m.GetName())
	case *adminv1.ResumeAccountRequest:
		return account("account.resume", m.GetName())
	case *adminv1.AllowReplacementRequest:
		p := m.GetPermissions()
		return &AccessDecision{Action: "account.approve", Target: m.GetName(), Allowed: caller.IsOperator(),
			RequiredPermission: OperatorRequiredMessage, Detail: fmt.Sprintf("read=%q write=%q unrestricted=%t",
				p.GetRead(), p.GetWrite(), p != nil && len(p.GetRead())+len(p.GetWrite()) == 0)}
	case *adminv1.ResyncAccountRequest:
		c := account("account.resync", m.GetName())
		c.Detail = m.GetKind()
		return c
	case *adminv1.CreateTokenRequest:
		c := &AccessDecision{
			Action:             "token.create",
			Target:             strings.Join(m.GetAccounts(), ","),
			Allowed:            caller.IsOperator(),
			RequiredPermission: OperatorRequiredMessage,
			Detail: fmt.Sprintf("ttl=%s uses=%d role=%s description=%s", time.Duration(m.GetTtlSeconds())*time.Second,
				m.GetUses(), m.GetRole(), m.GetDescription()),
		}
		if m.GetRole() == "" {
			c.Allowed, c.RequiredPermission = caller.CanGrant(m.GetAccounts()),
				"this action requires the operator role, or the team-manager or account-manager role for all selected accounts"
		}
		return c
	case *adminv1.RevokeTokenRequest:
		// An account manager may revoke only tokens for its own accounts, which the RevokeToken handler checks.
		return &AccessDecision{Action: "token.revoke", Target: m.GetId(), Allowed: caller.isOperatorOrManager(),
			RequiredPermission: TokenPermissionMessage}
	case *adminv1.SetOperationsModeRequest:
		return &AccessDecision{
			Action:             "operations.mode",
			Target:             m.GetPattern(),
			Detail:             "mode=" + m.GetMode(),
			Allowed:            caller.CanGrant([]string{m.GetPattern()}),
			RequiredPermission: "this action requires the operator role, or the team-manager or account-manager role for all selected accounts",
		}
	case *adminv1.FreezeAccountsRequest:
		return &AccessDecision{
			Action: "account.freeze",
			Target: strings.Join(m.GetPatterns(), ","),
			Detail: fmt.Sprintf("until=%s reason=%s", m.GetUntil().AsTime().Format(time.RFC3339),
				m.GetReason()),
			Allowed:            caller.CanGrant(m.GetPatterns()),
			RequiredPermission: "this action requires the operator role, or the team-manager or account-manager role for all selected accounts",
		}
	case *adminv1.UnfreezeAccountsRequest:
		return &AccessDecision{
			Action:             "account.unfreeze",
			Target:             strings.Join(m.GetPatterns(), ","),
			Allowed:            caller.CanGrant(m.GetPatterns()),
			RequiredPermission: "this action requires the operator role, or the team-manager or account-manager role for all selected accounts",
		}
	case *adminv1.SetGroupRequest:
		var g struct {
			Name     string
			Accounts []string
		}
		_ = json.Unmarshal([]byte(m.GetDefinition()), &g) // The handler rejects invalid JSON.
		return &AccessDecision{
			Action: "group.set",
			Target: g.Name,
			Detail: m.GetDefinition(),
			Allowed: caller.IsOperator() || len(g.Accounts) > 0 &&
				caller.CanGrant(append(g.Accounts, g.Name)), RequiredPermission: GroupPermissionMessage,
		}
	case *adminv1.DeleteGroupRequest:
		return group("group.delete", m.GetName())
	case *adminv1.SyncGroupRequest:
		c := group("group.sync", m.GetGroup())
		c.Detail = fmt.Sprintf("accounts=%s dryRun=%t", strings.Join(m.GetAccounts(), ","), m.GetDryRun())
		if m.GetNoWait() { // The outcome is then that of the start, not of the rollout.
			c.Detail = "noWait=true " + c.Detail
		}
		return c
	case *adminv1.DiffManifestsRequest: // A diff changes nothing, but it shows the content of resources.
		return account("account.diff", m.GetAccount())
	case *adminv1.GetGroupDriftRequest:
		c := group("group.drift", m.GetGroup())
		c.Detail = "accounts=" + strings.Join(m.GetAccounts(), ",")
		return c
	case *adminv1.AbortRolloutsRequest:
		c := group("group.abort", m.GetGroup())
		c.Detail = m.GetId()
		return c
	case *adminv1.RollBackRolloutRequest:
		c := group("group.rollback", m.GetGroup())
		c.Detail = fmt.Sprintf("rollout=%s dryRun=%t allowPartial=%t", m.GetId(), m.GetDryRun(), m.GetAllowPartial())
		if m.GetNoWait() { // The outcome is then that of the start, not of the rollback.
			c.Detail = "noWait=true " + c.Detail
		}
		return c
	case *adminv1.ReleaseGroupsRequest:
		return &AccessDecision{Action: "group.release", Allowed: caller.IsOperator(),
			RequiredPermission: OperatorRequiredMessage}
	case *adminv1.SetLogLevelRequest:
		return &AccessDecision{
			Action:             "log.level",
			Target:             m.GetLevel(),
			Allowed:            caller.IsOperator(),
			RequiredPermission: OperatorRequiredMessage,
		}
	case *adminv1.GetSupportRequest:
		return &AccessDecision{Action: "support.bundle", Allowed: caller.IsOperator(),
			RequiredPermission: OperatorRequiredMessage}
	case *adminv1.PutDynamicAccountsRequest:
		list := definitionNames(m.GetDefinitions())
		return &AccessDecision{
			Action:             "dynamic.put",
			Target:             strings.Join(list, ","),
			Detail:             markDryRun("", m.GetDryRun()),
			Allowed:            caller.CanGrant(list),
			RequiredPermission: "this action requires the operator role, or the team-manager or account-manager role for all selected accounts",
		}
	case *adminv1.ChangeDynamicAccountsRequest:
		return &AccessDecision{
			Action:             "dynamic.change",
			Target:             strings.Join(m.GetNames(), ","),
			Detail:             markDryRun(m.GetChange(), m.GetDryRun()),
			Allowed:            caller.CanGrant(m.GetNames()),
			RequiredPermission: "this action requires the operator role, or the team-manager or account-manager role for all selected accounts",
		}
	case *adminv1.ApplyMigrationRequest:
		patterns := m.GetScope().GetAccounts()
		return &AccessDecision{
			Action: "migration.apply",
			Target: strings.Join(patterns, ","),
			Detail: fmt.Sprintf("prepare=%t files=%d", m.GetScope().GetPrepare(),
				len(m.GetScope().GetEntries())),
			Allowed:            caller.CanGrant(patterns),
			RequiredPermission: "this action requires the operator role, or the account-manager role for all selected accounts",
		}
	case *adminv1.RollbackMigrationRequest:
		// A wave can contain accounts of several managers, so the handler checks the permission for each account.
		return &AccessDecision{
			Action: "migration.rollback",
			Target: strings.Join(m.GetAccounts(), ","),
			Detail: fmt.Sprintf("wave=%d force=%t", m.GetWave(), m.GetForce()),
			Allowed: caller.IsOperator() || caller.isOperatorOrManager() && m.GetWave() != 0 &&
				len(m.GetAccounts()) == 0 || caller.CanGrant(m.GetAccounts()),
			RequiredPermission: "this action requires the operator role, or the account-manager role for all selected accounts",
		}
	case *adminv1.DisconnectAgentRequest:
		return &AccessDecision{
			Action:             "agent.disconnect",
			Target:             m.GetAgent(),
			Allowed:            caller.IsOperator(),
			RequiredPermission: OperatorRequiredMessage,
		}
	case *adminv1.RotateKeyRequest:
		return &AccessDecision{Action: "key.rotate", Allowed: caller.IsOperator(),
			RequiredPermission: OperatorRequiredMessage}
	case *adminv1.ReplaceAuthorityRequest:
		return &AccessDecision{
			Action:             "authority." + cmp.Or(m.GetStep(), "show"),
			Detail:             fmt.Sprintf("allow-unverified=%t force=%t", m.GetAllowUnverified(), m.GetForce()),
			Allowed:            caller.IsOperator(),
			RequiredPermission: OperatorRequiredMessage,
		}
	case *adminv1.IssuePluginCertificateRequest:
		return &AccessDecision{
			Action:             "plugin.certificate",
			Allowed:            caller.IsOperator(),
			RequiredPermission: OperatorRequiredMessage,
			Detail: fmt.Sprintf("ttl=%s description=%s", time.Duration(m.GetTtlSeconds())*time.Second,
				m.GetDescription()),
		}
	case *adminv1.ExecuteRequest:
		return account("account.execute", m.GetAccount())
	}
	return &AccessDecision{Action: procedure, Allowed: caller.IsOperator(), RequiredPermission: OperatorRequiredMessage}
}

// markDryRun returns the detail of an audit log entry, with a marker if the request is a dry run.
func markDryRun(detail string, isDryRun bool) string {
	if isDryRun {
		return strings.TrimSpace(detail + " dryRun=true")
	}
	return detail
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
		response, err := next(ctx, r)
		if created, ok := response.(*connect.Response[adminv1.CreateTokenResponse]); ok && err == nil {
			c.Detail = "id=" + created.Msg.GetId() + " " + c.Detail
		}
		if created, ok := response.(*connect.Response[adminv1.IssuePluginCertificateResponse]); ok && err == nil {
			c.Target = created.Msg.GetId()
		}
		outcome := err
		if put, ok := response.(*connect.Response[adminv1.PutDynamicAccountsResponse]); ok && err == nil {
			outcome = joinResultErrors(put.Msg.GetResults())
		}
		if result, ok := response.(*connect.Response[adminv1.RollBackRolloutResponse]); ok && err == nil {
			outcome = incompleteRollbackError(r.Any(), result.Msg.GetRollout().GetRollback())
		}
		i.audit.Record(ctx, c, outcome)
		return response, err
	}
}

// WrapStreamingHandler implements connect.Interceptor. An interceptor cannot see the request of a stream. The handler
// of Execute, the only streaming procedure, therefore authorizes its own request. Any other stream requires the
// operator role.
func (i authzInterceptor) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return func(ctx context.Context, conn connect.StreamingHandlerConn) error {
		if conn.Spec().Procedure != adminv1connect.AdminServiceExecuteProcedure {
			if err := i.audit.Authorize(ctx, &AccessDecision{
				Action:             conn.Spec().Procedure,
				Allowed:            CallerFromContext(ctx).IsOperator(),
				RequiredPermission: OperatorRequiredMessage,
			}); err != nil {
				return err
			}
		}
		return next(ctx, conn)
	}
}

// incompleteRollbackError returns an error if request waited for a rollback that did not restore everything.
func incompleteRollbackError(request any, report *adminv1.Rollback) error {
	m, _ := request.(*adminv1.RollBackRolloutRequest)
	if m.GetDryRun() || m.GetNoWait() || report.GetState() != "incomplete" {
		return nil
	}
	return errors.New(report.GetSummary())
}

// joinResultErrors returns an error that lists the accounts that were not stored, or nil if all were stored.
func joinResultErrors(results []*adminv1.DynamicResult) error {
	var problems []error
	for _, r := range results {
		if r.GetReason() != "" {
			problems = append(problems, fmt.Errorf("%s: %s: %s", r.GetName(), r.GetCode(), r.GetReason()))
		}
	}
	return errors.Join(problems...)
}

// WrapStreamingClient implements connect.Interceptor.
func (authzInterceptor) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}

// definitionNames returns the name in each account definition, or "" for a definition without one.
func definitionNames(definitions []string) (list []string) {
	for _, d := range definitions {
		var named struct{ Name string }
		if json.Unmarshal([]byte(d), &named) != nil {
			named.Name = ""
		}
		list = append(list, named.Name)
	}
	return list
}
