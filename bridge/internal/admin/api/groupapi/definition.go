package groupapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func preconditionOf(r *adminv1.SetGroupRequest) registry.Precondition {
	return registry.Precondition{CreateOnly: r.GetCreateOnly(), Revision: r.GetExpectedRevision()}
}

// SetGroup creates or replaces a dynamic group.
func (g *GroupsHandler) SetGroup(ctx context.Context,
	r *connect.Request[adminv1.SetGroupRequest]) (*connect.Response[adminv1.SetGroupResponse], error) {
	if _, err := g.validateDefinition(ctx, r.Msg); err != nil {
		return nil, toConnectError(err)
	}
	actor := admin.CallerFromContext(ctx).Actor()
	name, err := g.Registry.Set(ctx, r.Msg.GetDefinition(), actor, preconditionOf(r.Msg), newGroupAuthorizer(ctx))
	if err != nil {
		return nil, toConnectError(err)
	}
	response := &adminv1.SetGroupResponse{}
	if spec := g.Groups.Directory.FindSpec(name); spec != nil {
		response.Warnings = g.Groups.Directory.DefinitionWarnings(spec)
		response.WaveProblem = g.Groups.Directory.State(spec).WaveProblem.Reason
	}
	return connect.NewResponse(response), nil
}

// validateDefinition checks a request without storing anything.
func (g *GroupsHandler) validateDefinition(ctx context.Context,
	m *adminv1.SetGroupRequest) (registry.DefinitionChange, error) {
	change, err := g.Registry.Validate(ctx, m.GetDefinition(), preconditionOf(m), newGroupAuthorizer(ctx))
	if err != nil {
		return change, err
	}
	return change, g.Groups.Directory.CheckDefinitionOwners(ctx, admin.VisibilityFromContext(ctx), &change.Spec)
}

// CheckTokenOwner returns an error if a new token would expose a group.
func (g *GroupsHandler) CheckTokenOwner(ctx context.Context, patterns []string) error {
	if err := g.Registry.Refresh(ctx); err != nil {
		return toConnectError(err)
	}
	err := g.Groups.Directory.CheckTokenOwner(ctx, admin.VisibilityFromContext(ctx), g.Registry.Specs(), patterns)
	if err != nil {
		return toConnectError(err)
	}
	return nil
}

// DeleteGroup deletes a dynamic group.
func (g *GroupsHandler) DeleteGroup(ctx context.Context,
	r *connect.Request[adminv1.DeleteGroupRequest]) (*connect.Response[adminv1.DeleteGroupResponse], error) {
	if err := g.Registry.Delete(ctx, r.Msg.GetName(), newGroupAuthorizer(ctx)); err != nil {
		return nil, toConnectError(err)
	}
	return connect.NewResponse(&adminv1.DeleteGroupResponse{}), nil
}

// PreviewGroup returns the members and waves that a definition would give a group.
func (g *GroupsHandler) PreviewGroup(ctx context.Context,
	r *connect.Request[adminv1.PreviewGroupRequest]) (*connect.Response[adminv1.PreviewGroupResponse], error) {
	change, err := g.validateDefinition(ctx, r.Msg.GetChange())
	if err != nil {
		return nil, toConnectError(err)
	}
	preview, err := g.Groups.Directory.Preview(admin.VisibilityFromContext(ctx), &change.Spec)
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	preview.Exists = change.Exists
	return connect.NewResponse(preview), nil
}

// GetGroupDefinition returns the settings of a group in canonical form. A stored definition can use any syntax that
// the configuration file accepts, which a client could not edit without losing settings.
func (g *GroupsHandler) GetGroupDefinition(
	ctx context.Context, r *connect.Request[adminv1.GetGroupDefinitionRequest],
) (*connect.Response[adminv1.GetGroupDefinitionResponse], error) {
	spec, row, err := g.Registry.Load(ctx, r.Msg.GetName())
	exists := err == nil || errors.Is(err, registry.ErrUnreadableDefinition)
	if exists && !g.Groups.Directory.IsVisible(admin.VisibilityFromContext(ctx), &spec) {
		err = fmt.Errorf("group %q: %w", r.Msg.GetName(), registry.ErrNoDynamicGroup)
	}
	if err != nil {
		return nil, toConnectError(err)
	}
	definition, err := json.Marshal(spec.Definition())
	if err != nil {
		return nil, connect.NewError(connect.CodeInternal, err)
	}
	response := &adminv1.GetGroupDefinitionResponse{Definition: string(definition), ReadOnly: row == nil}
	if row != nil {
		response.Revision, response.Actor = registry.Revision(*row), row.UpdatedBy
		response.Since = respond.TimestampFromMillis(row.UpdatedAt)
	}
	return connect.NewResponse(response), nil
}

// ListGroupValues returns the values that the members of a group get.
func (g *GroupsHandler) ListGroupValues(ctx context.Context,
	r *connect.Request[adminv1.ListGroupValuesRequest]) (*connect.Response[adminv1.ListGroupValuesResponse], error) {
	list, err := g.Groups.Directory.ListValues(r.Msg.GetGroup())
	if !visibleGroups(ctx, g.Groups)[r.Msg.GetGroup()] {
		err = fmt.Errorf("group %q: %w", r.Msg.GetGroup(), registry.ErrNoGroup)
	}
	if err != nil {
		return nil, toConnectError(err)
	}
	return connect.NewResponse(list), nil
}
