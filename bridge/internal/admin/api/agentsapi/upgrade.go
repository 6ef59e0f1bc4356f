package agentsapi

import (
	"context"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/admin/apierror"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// PlanAgentUpgrade returns what an upgrade would do with each selected agent.
func (s *AgentsHandler) PlanAgentUpgrade(ctx context.Context,
	r *connect.Request[adminv1.PlanAgentUpgradeRequest]) (*connect.Response[adminv1.PlanAgentUpgradeResponse], error) {
	plan, err := s.Upgrader.Plan(withOperationCaller(ctx), r.Msg)
	if err != nil {
		return nil, upgradeError(err)
	}
	return connect.NewResponse(plan), nil
}

// UpgradeAgent upgrades one agent Deployment.
func (s *AgentsHandler) UpgradeAgent(ctx context.Context,
	r *connect.Request[adminv1.UpgradeAgentRequest]) (*connect.Response[adminv1.UpgradeAgentResponse], error) {
	result, err := s.Upgrader.Upgrade(withOperationCaller(ctx), r.Msg)
	if err != nil {
		return nil, upgradeError(err)
	}
	return connect.NewResponse(&adminv1.UpgradeAgentResponse{Agent: result}), nil
}

func withOperationCaller(ctx context.Context) context.Context {
	caller := admin.CallerFromContext(ctx)
	return call.WithCaller(ctx, call.Caller{User: caller.Name, DisplayName: caller.DisplayName})
}

func upgradeError(err error) error {
	switch code := reasoncode.FromError(err); code {
	case reasoncode.InvalidField:
		return connect.NewError(connect.CodeInvalidArgument, err)
	case reasoncode.AccountNotFound:
		return apierror.NotFound(code, err)
	}
	return respond.Unavailable(err)
}
