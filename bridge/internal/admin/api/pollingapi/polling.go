// Package pollingapi adapts the admin API to polling mode, in which the bridge has no cache.
//
// Procedures that need the cache fail with FailedPrecondition, because an empty result would look like a healthy fleet.
// They never reach their handlers, so they neither read Clouddriver's tables nor load the inventory index.
package pollingapi

import (
	"context"
	"errors"

	"connectrpc.com/connect"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

// Handler wraps the admin API of a bridge in polling mode.
type Handler struct {
	adminv1connect.AdminServiceHandler
}

// noCacheError returns the error for a feature that needs the cache. alternative is what the user can do instead.
func noCacheError(feature, alternative string) error {
	return connect.NewError(connect.CodeFailedPrecondition, errors.New(feature+
		" in polling mode, because the bridge has no cache; "+alternative+
		`, or enable Clouddriver's SQL cache and set the bridge's cache.mode to "sql"`))
}

func noViewsError() error {
	return noCacheError("applications and search are not available", `use Spinnaker's UI or "fairlead kubectl"`)
}

// ListAccounts marks the accounts, so that clients do not wait for cached kinds.
func (h Handler) ListAccounts(ctx context.Context,
	r *connect.Request[adminv1.ListAccountsRequest]) (*connect.Response[adminv1.ListAccountsResponse], error) {
	r.Msg.KindsOf = nil // Other bridges have no kinds either.
	response, err := h.AdminServiceHandler.ListAccounts(ctx, r)
	if err != nil {
		return nil, err
	}
	for _, a := range response.Msg.GetAccounts() {
		a.Polling = true
	}
	return response, nil
}

// GetAccount marks the account, as ListAccounts does.
func (h Handler) GetAccount(ctx context.Context,
	r *connect.Request[adminv1.GetAccountRequest]) (*connect.Response[adminv1.GetAccountResponse], error) {
	response, err := h.AdminServiceHandler.GetAccount(ctx, r)
	if err != nil {
		return nil, err
	}
	response.Msg.GetAccount().Polling = true
	return response, nil
}

// ResyncAccount always fails.
func (Handler) ResyncAccount(context.Context,
	*connect.Request[adminv1.ResyncAccountRequest]) (*connect.Response[adminv1.ResyncAccountResponse], error) {
	return nil, noCacheError("resync is not available", "wait for Clouddriver's next poll (every 30s by default)")
}

// ListApplications always fails.
func (Handler) ListApplications(context.Context,
	*connect.Request[adminv1.ListApplicationsRequest]) (*connect.Response[adminv1.ListApplicationsResponse], error) {
	return nil, noViewsError()
}

// GetApplication always fails.
func (Handler) GetApplication(context.Context,
	*connect.Request[adminv1.GetApplicationRequest]) (*connect.Response[adminv1.GetApplicationResponse], error) {
	return nil, noViewsError()
}

// ListApplicationHealth always fails.
func (Handler) ListApplicationHealth(context.Context,
	*connect.Request[adminv1.ListApplicationHealthRequest],
) (*connect.Response[adminv1.ListApplicationHealthResponse], error) {
	return nil, noViewsError()
}

// GetApplicationVersions always fails.
func (Handler) GetApplicationVersions(context.Context,
	*connect.Request[adminv1.GetApplicationVersionsRequest],
) (*connect.Response[adminv1.GetApplicationVersionsResponse], error) {
	return nil, noViewsError()
}

// SearchResources always fails.
func (Handler) SearchResources(context.Context,
	*connect.Request[adminv1.SearchResourcesRequest]) (*connect.Response[adminv1.SearchResourcesResponse], error) {
	return nil, noViewsError()
}

// GetResource always fails.
func (Handler) GetResource(context.Context,
	*connect.Request[adminv1.GetResourceRequest]) (*connect.Response[adminv1.GetResourceResponse], error) {
	return nil, noViewsError()
}
