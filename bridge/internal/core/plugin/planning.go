package plugin

import (
	"context"
	"errors"
	"io"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Planner runs the reads that Clouddriver makes while the plugin plans an operation instead of running it.
type Planner interface {
	PlanningRead(ctx context.Context, name string, planning *clouddriverv1.Planning, op *linkv1.Operation,
		output io.Writer) (*linkv1.Outcome, call.ReadScope, error)
}

// planningRead handles a command that Clouddriver runs while the plugin plans a rollout. It rejects mutations.
func (s *Server) planningRead(ctx context.Context, m *clouddriverv1.ExecuteRequest, op *linkv1.Operation, mutation bool,
	output io.Writer) commandResult {
	if mutation {
		return commandResult{op: op, isMutation: true, err: errors.New("cannot run a command that changes a cluster while planning a rollout")}
	}
	outcome, scope, err := s.opts.Planner.PlanningRead(ctx, m.GetAccount(), m.GetPlanning(), op, output)
	return commandResult{op: op, outcome: outcome, err: err, readScope: scope}
}
