package pluginapi

import (
	"context"
	"fmt"

	"connectrpc.com/connect"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// ListOverdueStages returns the stages of the rollouts that Orca has not polled recently.
func (h *Handler) ListOverdueStages(ctx context.Context, _ *connect.Request[clouddriverv1.ListOverdueStagesRequest],
) (*connect.Response[clouddriverv1.ListOverdueStagesResponse], error) {
	list, err := h.Rollouts.ListOverdueStages(ctx)
	if err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	return connect.NewResponse(list), nil
}

// ReportStage receives the status of a rollout's stage in Orca.
func (h *Handler) ReportStage(ctx context.Context, request *connect.Request[clouddriverv1.ReportStageRequest],
) (*connect.Response[clouddriverv1.ReportStageResponse], error) {
	if id := request.Msg.GetRolloutId(); id == "" || len(id) > maxRolloutIDLength {
		return nil, connect.NewError(connect.CodeInvalidArgument,
			fmt.Errorf("rollout_id: must have 1 to %d characters", maxRolloutIDLength))
	}
	if err := h.Rollouts.ReportStage(ctx, request.Msg); err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	return connect.NewResponse(&clouddriverv1.ReportStageResponse{}), nil
}
