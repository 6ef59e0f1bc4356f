// Package agentsapi serves the admin API procedures that list, disconnect and upgrade the agents of all bridges. If the
// database is unavailable, the list contains the last known agents and a warning.
package agentsapi

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin/agentupgrade"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/admin/apierror"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// AgentsHandler serves the admin API procedures for agents.
type AgentsHandler struct {
	// BridgeName and Version are the name and version of this bridge.
	BridgeName, Version string
	Directory           *directory.Directory
	Sessions            *session.Service
	Upgrader            *agentupgrade.Upgrader
	Log                 *slog.Logger
}

// ListAgents returns the agents of all bridges, or only the outdated ones.
func (s *AgentsHandler) ListAgents(ctx context.Context,
	r *connect.Request[adminv1.ListAgentsRequest]) (*connect.Response[adminv1.ListAgentsResponse], error) {
	list, warning := s.listAgents(ctx)
	if r.Msg.GetOutdated() {
		list = slices.DeleteFunc(list, func(agent *adminv1.Agent) bool { return agent.GetOutdated() == "" })
	}
	return connect.NewResponse(&adminv1.ListAgentsResponse{
		Agents:            list,
		Version:           s.Version,
		Capability:        uint32(link.Current),
		MinimumCapability: uint32(link.Oldest),
		Warning:           warning,
	}), nil
}

// DisconnectAgent closes the sessions of an agent.
func (s *AgentsHandler) DisconnectAgent(ctx context.Context,
	r *connect.Request[adminv1.DisconnectAgentRequest]) (*connect.Response[adminv1.DisconnectAgentResponse], error) {
	n, err := s.Disconnect(ctx, r.Msg.GetAgent())
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&adminv1.DisconnectAgentResponse{Sessions: n}), nil
}

// Disconnect closes the sessions of an agent and returns their number. It returns NotFound if the agent has none.
func (s *AgentsHandler) Disconnect(ctx context.Context, agent string) (uint32, error) {
	n, err := s.Directory.Disconnect(ctx, agent)
	if err != nil {
		return 0, respond.Unavailable(err)
	}
	if n == 0 {
		return 0, apierror.NotFound(reasoncode.AgentNotFound,
			fmt.Errorf("agent %q is not connected to any bridge", agent))
	}
	return uint32(n), nil
}
