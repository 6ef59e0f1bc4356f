package groupapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/api/admin"
	"github.com/fairlead/fairlead/bridge/internal/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func preconditionOf(r *adminv1.SetGroupRequest) registry.Precondition {
	return registry.Precondition{CreateOnly: r.GetCreateOnly(), Revision: r.GetExpectedRevision()}
}

// PreviewGroup returns the members and waves that a definition would give a group. It is a separate procedure instead
// of a field of SetGroup, because an older bridge would ignore the field and save the definition.
func (g *GroupsHandler) PreviewGroup(ctx context.Context,
	r *connect.Request[adminv1.PreviewGroupRequest]) (*connect.Response[adminv1.PreviewGroupResponse], error) {
	m := r.Msg.GetChange()
	change, err := g.Registry.Validate(ctx, m.GetDefinition(), preconditionOf(m), newGroupAuthorizer(ctx))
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
