// Package groupapi serves the admin API procedures for groups and their rollouts.
package groupapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/admin/apierror"
	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group"
	"github.com/fairlead/fairlead/bridge/internal/group/compare"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/bridge/internal/group/syncer"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// GroupsHandler serves the admin API procedures for groups.
type GroupsHandler struct {
	Groups   *group.Groups
	Registry *registry.Registry
	Store    *store.Store

	unresolved atomic.Pointer[unresolvedSnapshot]
}

// ListGroups returns the visible groups with their waves and their last rollout.
func (g *GroupsHandler) ListGroups(ctx context.Context,
	_ *connect.Request[adminv1.ListGroupsRequest]) (*connect.Response[adminv1.ListGroupsResponse], error) {
	response := &adminv1.ListGroupsResponse{Stopped: BreakerReason(ctx, g.Groups.Guard.Breaker)}
	databaseAvailable := true
	for _, s := range VisibleStates(ctx, g.Groups) {
		msg := s.ToProto()
		if err := g.addSettings(ctx, msg); err != nil {
			return nil, err
		}
		if row, isDynamic := g.Registry.FindDynamic(s.Name); isDynamic {
			msg.Definition, msg.Actor, msg.Since = row.Definition, row.UpdatedBy,
				respond.TimestampFromMillis(row.UpdatedAt)
		}
		// If the database is unavailable, list the groups without their last rollout. Skip the remaining queries after
		// the first such failure, so that the request waits only once.
		if databaseAvailable {
			var err error
			msg.Last, err = g.lastRollout(ctx, s.Name)
			databaseAvailable = err == nil || !errors.Is(err, context.DeadlineExceeded) && !store.IsUnavailable(err)
		}
		response.Groups = append(response.Groups, msg)
	}
	g.addBehind(ctx, response.GetGroups())
	return connect.NewResponse(response), nil
}

// addSettings adds the definition that is in effect, the freeze and the caller's permission to a group.
func (g *GroupsHandler) addSettings(ctx context.Context, msg *adminv1.Group) error {
	spec := g.Groups.Directory.FindSpec(msg.GetName())
	if spec == nil { // The group was just deleted.
		return nil
	}
	definition, err := json.Marshal(spec.Definition())
	msg.EffectiveDefinition, msg.Freeze = string(definition), g.Groups.Guard.DescribeFreeze(spec.Name)
	msg.CanManage = newGroupAuthorizer(ctx)(*spec) == nil
	return err
}

// ReleaseGroups resets the circuit breaker that stopped changes to groups.
func (g *GroupsHandler) ReleaseGroups(ctx context.Context,
	_ *connect.Request[adminv1.ReleaseGroupsRequest]) (*connect.Response[adminv1.ReleaseGroupsResponse], error) {
	if err := g.Groups.Guard.Breaker.Reset(ctx, truncate.Text(admin.CallerFromContext(ctx).Actor(), 255)); err != nil {
		return nil, respond.Unavailable(err)
	}
	return connect.NewResponse(&adminv1.ReleaseGroupsResponse{}), nil
}

// SyncGroup syncs members to the group's desired state, or only reports what is out of sync in a dry run.
func (g *GroupsHandler) SyncGroup(ctx context.Context,
	r *connect.Request[adminv1.SyncGroupRequest]) (*connect.Response[adminv1.SyncGroupResponse], error) {
	m := r.Msg
	if err := g.Authorize(ctx, m.GetGroup()); err != nil {
		return nil, err
	}
	caller := admin.CallerFromContext(ctx)
	ctx = withCaller(ctx)
	request := syncer.Request{Group: m.GetGroup(), Accounts: m.GetAccounts(), DryRun: m.GetDryRun(),
		Overwrite: m.GetOverwrite()}
	var rolloutID string
	var result syncer.Result
	var err error
	switch {
	case m.GetNoWait() && m.GetDryRun():
		return nil, connect.NewError(connect.CodeInvalidArgument, errors.New("no_wait cannot be combined with dry_run"))
	case m.GetNoWait():
		rolloutID, result, err = g.Groups.Syncer.Start(ctx, admin.VisibilityFromContext(ctx), request,
			caller.Invalidated)
	default:
		result, err = g.Groups.Syncer.Sync(ctx, admin.VisibilityFromContext(ctx), request)
	}
	if err != nil {
		return nil, toConnectError(err)
	}
	response := &adminv1.SyncGroupResponse{
		Objects: uint32(result.ObjectCount), Outdated: result.OutdatedKeys, Error: result.Error,
		OutdatedCauses: result.OutdatedCauses, RolloutId: rolloutID, ErrorCode: string(result.ErrorCode),
		OutdatedCodes: map[string]string{},
	}
	for _, key := range result.OutdatedKeys {
		response.OutdatedCodes[key] = string(reasoncode.Outdated)
	}
	for _, s := range result.Accounts {
		msg := &adminv1.SyncGroupResponse_Account{Name: s.Account}
		for _, l := range s.OutOfSyncObjects {
			msg.Lacked = append(msg.Lacked, &adminv1.SyncGroupResponse_Lacking{Object: l.Key, Missing: l.Missing,
				Differs: l.Differs, Unverified: l.Unverified, Problem: l.Problem, ProblemCode: string(l.ProblemCode)})
		}
		response.Accounts = append(response.Accounts, msg)
	}
	return connect.NewResponse(response), nil
}

// toConnectError maps the errors of the group packages to Connect errors.
func toConnectError(err error) error {
	switch {
	case connect.CodeOf(err) == connect.CodePermissionDenied:
		return err
	case errors.Is(err, registry.ErrGroupExists):
		return connect.NewError(connect.CodeAlreadyExists, err)
	case errors.Is(err, store.ErrGroupChanged), errors.Is(err, registry.ErrStaleRevision):
		return connect.NewError(connect.CodeAborted, err)
	case errors.Is(err, registry.ErrInvalidDefinition):
		if invalid, ok := errors.AsType[*groupspec.FieldError](err); ok {
			return apierror.New(connect.CodeInvalidArgument, err, &adminv1.ErrorDetail{
				ReasonCode: string(reasoncode.InvalidField), Field: invalid.Field, Description: invalid.Description})
		}
		return connect.NewError(connect.CodeInvalidArgument, err)
	case errors.Is(err, registry.ErrUnnamedOwners):
		return apierror.New(connect.CodeFailedPrecondition, err,
			&adminv1.ErrorDetail{ReasonCode: string(reasoncode.UnnamedOwners)})
	case errors.Is(err, compare.ErrInvalidManifests):
		return connect.NewError(connect.CodeInvalidArgument, err)
	case errors.Is(err, registry.ErrDefinedInConfig), errors.Is(err, registry.ErrUnreadableDefinition),
		errors.Is(err, compare.ErrNothingDeployed), errors.Is(err, compare.ErrEmptyGroup),
		errors.Is(err, revert.ErrCannotRollBack):
		return connect.NewError(connect.CodeFailedPrecondition, err)
	case errors.Is(err, store.ErrRolloutRunning), errors.Is(err, store.ErrRollbackWaiting):
		return connect.NewError(connect.CodeFailedPrecondition,
			fmt.Errorf(`%w; wait for it to finish, or stop it with "fairlead group abort"`, err))
	case errors.Is(err, journal.ErrNoRollout):
		return apierror.NotFound(reasoncode.RolloutNotFound, err)
	case errors.Is(err, registry.ErrNoMember):
		return apierror.NotFound(reasoncode.MemberNotFound, err)
	case errors.Is(err, registry.ErrNoGroup), errors.Is(err, registry.ErrNoDynamicGroup):
		return apierror.NotFound(reasoncode.GroupNotFound, err)
	}
	return respond.Unavailable(err)
}
