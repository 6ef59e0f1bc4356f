package admin

import (
	"context"
	"errors"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/identity"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// VisibilityFromContext returns the accounts and groups that the caller can see. Without a caller, nothing is visible.
func VisibilityFromContext(ctx context.Context) identity.Visibility {
	caller := CallerFromContext(ctx)
	if caller.Role.IsLimited() {
		return caller.visibility
	}
	return identity.FullVisibility()
}

// isScopeAware reports whether the handler of a request reveals nothing about the accounts that the caller cannot see.
func isScopeAware(message any) bool {
	switch message.(type) {
	// These handlers filter their responses.
	case *adminv1.GetStatusRequest, *adminv1.GetActivityRequest, *adminv1.ListAccountsRequest,
		*adminv1.GetAccountRequest, *adminv1.ListDynamicAccountsRequest, *adminv1.ListAgentsRequest,
		*adminv1.ListTokensRequest, *adminv1.ListAuditRequest, *adminv1.ListOperationsRequest,
		*adminv1.ListOperationsModesRequest, *adminv1.ListFreezesRequest, *adminv1.ListReceiptsRequest,
		*adminv1.GetReceiptKeyRequest, *adminv1.ListApplicationsRequest, *adminv1.GetApplicationRequest,
		*adminv1.ListApplicationHealthRequest, *adminv1.GetApplicationVersionsRequest,
		*adminv1.SearchResourcesRequest, *adminv1.GetResourceRequest, *adminv1.ListGroupsRequest,
		*adminv1.ListGroupProblemsRequest, *adminv1.ListGroupValuesRequest, *adminv1.GetGroupDefinitionRequest,
		*adminv1.ListRolloutsRequest:
		return true
	// These requests require permission to manage every account that they concern.
	case *adminv1.RemoveAccountRequest, *adminv1.ReleaseAccountRequest, *adminv1.PauseAccountRequest,
		*adminv1.ResumeAccountRequest, *adminv1.ResyncAccountRequest, *adminv1.PutDynamicAccountsRequest,
		*adminv1.ChangeDynamicAccountsRequest, *adminv1.CreateTokenRequest, *adminv1.RevokeTokenRequest,
		*adminv1.ExecuteRequest, *adminv1.DiffManifestsRequest, *adminv1.SetOperationsModeRequest,
		*adminv1.FreezeAccountsRequest, *adminv1.UnfreezeAccountsRequest, *adminv1.PreviewGroupRequest,
		*adminv1.SetGroupRequest, *adminv1.DeleteGroupRequest, *adminv1.SyncGroupRequest,
		*adminv1.GetGroupDriftRequest, *adminv1.AbortRolloutsRequest, *adminv1.RollBackRolloutRequest:
		return true
	}
	return false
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
