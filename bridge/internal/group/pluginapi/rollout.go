package pluginapi

import (
	"context"
	"fmt"
	"sync"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/base/requestbudget"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/plugin"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// maxRolloutIDLength is the width of the database column that stores rollout IDs.
const maxRolloutIDLength = 32

// Rollouts runs Clouddriver operations on groups of accounts.
type Rollouts interface {
	// Rollout runs one Clouddriver operation on a group. It sends progress frames, followed by either the result or a
	// request for new plans. An error means that the plugin should retry the call. send is safe for concurrent use.
	Rollout(ctx context.Context, request *clouddriverv1.RolloutRequest, send func(*clouddriverv1.RolloutResponse)) error
	// MarkTasksPolled records that Orca has polled the given Clouddriver tasks. A rollout pauses if its task is no
	// longer polled.
	MarkTasksPolled(ctx context.Context, tasks []string) error
	// ListOverdueStages returns the stages that the plugin must read from Orca.
	ListOverdueStages(ctx context.Context) (*clouddriverv1.ListOverdueStagesResponse, error)
	// ReportStage stops, pauses or continues a rollout according to the status of its stage.
	ReportStage(ctx context.Context, report *clouddriverv1.ReportStageRequest) error
}

// Rollout runs an operation on a group of accounts, and streams its progress to the plugin.
func (h *Handler) Rollout(ctx context.Context, request *connect.Request[clouddriverv1.RolloutRequest],
	stream *connect.ServerStream[clouddriverv1.RolloutResponse]) error {
	m := request.Msg
	if m.GetId() == "" || len(m.GetId()) > maxRolloutIDLength {
		return connect.NewError(connect.CodeInvalidArgument,
			fmt.Errorf("id: must have 1 to %d characters", maxRolloutIDLength))
	}
	release, err := h.Server.ReserveOperation()
	if err != nil {
		return connect.NewError(connect.CodeUnavailable, fmt.Errorf("the request was rejected because %w", err))
	}
	defer release()

	var sendMu sync.Mutex
	send := func(frame *clouddriverv1.RolloutResponse) {
		sendMu.Lock()
		defer sendMu.Unlock()
		_ = stream.Send(frame) // Ignore the error: if the plugin has disconnected, ctx is canceled.
	}
	send(&clouddriverv1.RolloutResponse{})
	ctx, cancel := context.WithCancel(call.WithCaller(ctx, call.Caller{User: m.GetUser(), Execution: m.GetExecution(),
		Application: m.GetApplication(), Access: m.GetAccess()}))
	var keepAlive sync.WaitGroup
	defer keepAlive.Wait()
	defer cancel()
	keepAlive.Go(func() {
		ticker := time.NewTicker(plugin.KeepAliveInterval)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				send(&clouddriverv1.RolloutResponse{})
			case <-h.Server.Stopping(): // Do not wait: a rollout can take hours, and another bridge continues it.
				cancel()
				return
			case <-ctx.Done():
				return
			}
		}
	})
	sendProgress := func(frame *clouddriverv1.RolloutResponse) {
		requestbudget.Release(ctx) // The manifests are decoded, and a running rollout must not delay other deploys.
		send(frame)
	}
	if err := h.Rollouts.Rollout(ctx, m, sendProgress); err != nil {
		return connect.NewError(connect.CodeUnavailable, err)
	}
	return nil
}

// ReportTaskPolls records that Orca has polled the given Clouddriver tasks.
func (h *Handler) ReportTaskPolls(ctx context.Context, request *connect.Request[clouddriverv1.ReportTaskPollsRequest],
) (*connect.Response[clouddriverv1.ReportTaskPollsResponse], error) {
	if err := plugin.ValidateIDs("tasks", plugin.MaxTaskIDLength, request.Msg.GetTasks()...); err != nil {
		return nil, err
	}
	if err := h.Rollouts.MarkTasksPolled(ctx, request.Msg.GetTasks()); err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	return connect.NewResponse(&clouddriverv1.ReportTaskPollsResponse{}), nil
}
