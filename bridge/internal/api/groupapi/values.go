package groupapi

import (
	"context"
	"fmt"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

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
