package plugin

import (
	"context"
	"fmt"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/base/stagetimeout"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// ListOverdueStages returns the stages of the rollouts that Orca has not polled recently.
func (s *Server) ListOverdueStages(ctx context.Context, _ *connect.Request[clouddriverv1.ListOverdueStagesRequest],
) (*connect.Response[clouddriverv1.ListOverdueStagesResponse], error) {
	list, err := s.opts.Groups.ListOverdueStages(ctx)
	if err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	return connect.NewResponse(list), nil
}

// ReportStage receives the status of a rollout's stage in Orca.
func (s *Server) ReportStage(ctx context.Context, request *connect.Request[clouddriverv1.ReportStageRequest],
) (*connect.Response[clouddriverv1.ReportStageResponse], error) {
	if id := request.Msg.GetRolloutId(); id == "" || len(id) > maxRolloutIDLength {
		return nil, connect.NewError(connect.CodeInvalidArgument,
			fmt.Errorf("rollout_id: must have 1 to %d characters", maxRolloutIDLength))
	}
	if err := s.opts.Groups.ReportStage(ctx, request.Msg); err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	return connect.NewResponse(&clouddriverv1.ReportStageResponse{}), nil
}

// CheckStage reports whether a stage is running and will not time out soon, so that the plugin may hold its poll.
func (s *Server) CheckStage(_ context.Context, request *connect.Request[clouddriverv1.CheckStageRequest],
) (*connect.Response[clouddriverv1.CheckStageResponse], error) {
	isWaiting := stagetimeout.IsWaiting(request.Msg.GetTimeline(), time.Now())
	return connect.NewResponse(&clouddriverv1.CheckStageResponse{Waiting: isWaiting}), nil
}
