package bridge

import (
	"context"
	"fmt"
	"slices"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/api/respond"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// agents serves the procedures of the admin API that are about agents.
type agents struct {
	version string
	// list lists the agents of all bridges, and those that were turned away.
	list func(context.Context) (all []*adminv1.Agent, warning string)
	// disconnect ends the sessions of an agent, at whichever bridge.
	disconnect func(ctx context.Context, agent string) (sessions int64, err error)
}

// ListAgents implements the service.
func (a agents) ListAgents(ctx context.Context,
	r *connect.Request[adminv1.ListAgentsRequest]) (*connect.Response[adminv1.ListAgentsResponse], error) {
	list, warning := a.list(ctx)
	if r.Msg.GetOutdated() {
		list = slices.DeleteFunc(list, func(agent *adminv1.Agent) bool { return agent.GetOutdated() == "" })
	}
	return connect.NewResponse(&adminv1.ListAgentsResponse{
		Agents:            list,
		Version:           a.version,
		Capability:        uint32(link.Current),
		MinimumCapability: uint32(link.Oldest),
		Warning:           warning,
	}), nil
}

// DisconnectAgent implements the service.
func (a agents) DisconnectAgent(ctx context.Context,
	r *connect.Request[adminv1.DisconnectAgentRequest]) (*connect.Response[adminv1.DisconnectAgentResponse], error) {
	n, err := a.Disconnect(ctx, r.Msg.GetAgent())
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&adminv1.DisconnectAgentResponse{Sessions: n}), nil
}

// Disconnect ends the sessions of an agent; an error if it has none.
func (a agents) Disconnect(ctx context.Context, agent string) (uint32, error) {
	n, err := a.disconnect(ctx, agent)
	if err != nil {
		return 0, respond.Unavailable(err)
	}
	if n == 0 {
		return 0, connect.NewError(connect.CodeNotFound, fmt.Errorf("agent %q is not connected to any bridge", agent))
	}
	return uint32(n), nil
}
