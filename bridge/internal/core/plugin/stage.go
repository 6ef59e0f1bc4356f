package plugin

import (
	"context"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/base/stagetimeout"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// CheckStage reports whether a stage is running and will not time out soon, so that the plugin may hold its poll.
func (s *Server) CheckStage(_ context.Context, request *connect.Request[clouddriverv1.CheckStageRequest],
) (*connect.Response[clouddriverv1.CheckStageResponse], error) {
	isWaiting := stagetimeout.IsWaiting(request.Msg.GetTimeline(), time.Now())
	return connect.NewResponse(&clouddriverv1.CheckStageResponse{Waiting: isWaiting}), nil
}
