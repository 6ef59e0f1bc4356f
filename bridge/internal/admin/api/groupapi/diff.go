package groupapi

import (
	"context"
	"errors"
	"fmt"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/admin/apierror"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// DiffManifests returns what a deploy of manifests would change in an account or a group. As with a kubectl command, an
// account takes precedence over a group with the same name.
func (g *GroupsHandler) DiffManifests(ctx context.Context,
	r *connect.Request[adminv1.DiffManifestsRequest]) (*connect.Response[adminv1.DiffManifestsResponse], error) {
	name, compare := r.Msg.GetAccount(), g.Groups.Comparer.DiffAccount
	if name == "" {
		return nil, connect.NewError(connect.CodeInvalidArgument, errors.New("account is required"))
	}
	complete := g.Groups.Directory.Accounts.IsComplete()
	if _, isAccount := g.Groups.Directory.Accounts.Find(ctx, name); !isAccount {
		switch isGroup, err := g.AuthorizeCommand(ctx, name); {
		case err != nil:
			return nil, err
		case !isGroup && complete:
			return nil, apierror.NotFound(reasoncode.AccountNotFound,
				fmt.Errorf(`account or group %q not found; run "fairlead account list" or "fairlead group list"`, name))
		case !isGroup:
			return nil, respond.Unavailable(errors.New("the bridge has not loaded all accounts yet"))
		}
		compare = g.Groups.Comparer.DiffGroup
	}
	report, err := compare(withCaller(ctx), name, r.Msg.GetManifests(), r.Msg.GetNamespace())
	if err != nil {
		return nil, toConnectError(err)
	}
	return connect.NewResponse(&adminv1.DiffManifestsResponse{Diff: report.ToProto()}), nil
}

// GetGroupDrift compares the live resources of a group's members with the group's last deployed state.
func (g *GroupsHandler) GetGroupDrift(ctx context.Context,
	r *connect.Request[adminv1.GetGroupDriftRequest]) (*connect.Response[adminv1.GetGroupDriftResponse], error) {
	if err := g.Authorize(ctx, r.Msg.GetGroup()); err != nil {
		return nil, err
	}
	report, err := g.Groups.Comparer.Drift(withCaller(ctx), admin.VisibilityFromContext(ctx), r.Msg.GetGroup(),
		r.Msg.GetAccounts())
	if err != nil {
		return nil, toConnectError(err)
	}
	return connect.NewResponse(&adminv1.GetGroupDriftResponse{Diff: report.ToProto()}), nil
}

// withCaller returns a context whose operations are recorded for, and impersonate, the caller of the admin API.
func withCaller(ctx context.Context) context.Context {
	caller := admin.CallerFromContext(ctx)
	return call.WithCaller(ctx, call.Caller{User: caller.Name, DisplayName: caller.DisplayName,
		IsTeam: caller.ActsForTeam()})
}
