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
	list, err := g.Groups.Inspector.ListValues(r.Msg.GetGroup())
	if !visibleGroups(ctx, g.Groups)[r.Msg.GetGroup()] {
		err = fmt.Errorf("group %q: %w", r.Msg.GetGroup(), registry.ErrNoGroup)
	}
	if err != nil {
		return nil, rolloutError(err)
	}
	response := &adminv1.ListGroupValuesResponse{Substitute: list.Substitute, Warnings: list.Warnings}
	for _, a := range list.Assignments {
		response.Values = append(response.Values, &adminv1.ListGroupValuesResponse_Value{
			Name: a.Name, Value: a.Text, Type: string(a.Type), Source: a.Source, Accounts: a.Members,
		})
	}
	return connect.NewResponse(response), nil
}
