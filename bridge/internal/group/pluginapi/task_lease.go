package pluginapi

import (
	"context"
	"errors"
	"slices"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/core/plugin"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// TaskLeases lets one Clouddriver process continue the rollouts of another. It is implemented by tasklease.Leases.
type TaskLeases interface {
	Save(ctx context.Context, m *clouddriverv1.SaveTaskRequest) (*clouddriverv1.SaveTaskResponse, error)
	Sync(ctx context.Context, m *clouddriverv1.SyncTasksRequest) (*clouddriverv1.SyncTasksResponse, error)
	Abandon(ctx context.Context, m *clouddriverv1.AbandonRolloutRequest) (*clouddriverv1.AbandonRolloutResponse, error)
}

// SaveTask stores the lease and the checkpoint of a task.
func (h *Handler) SaveTask(ctx context.Context, request *connect.Request[clouddriverv1.SaveTaskRequest],
) (*connect.Response[clouddriverv1.SaveTaskResponse], error) {
	m := request.Msg
	if err := errors.Join(plugin.ValidateIDs("task and holder", plugin.MaxTaskIDLength, m.GetTask(), m.GetHolder()),
		plugin.ValidateIDs("rollout", maxRolloutIDLength, m.GetRollout())); err != nil {
		return nil, err
	}
	return plugin.ResponseOrUnavailable(h.TaskLeases.Save(ctx, m))
}

// SyncTasks renews a plugin's leases, and returns the tasks that the plugin must resume.
func (h *Handler) SyncTasks(ctx context.Context, request *connect.Request[clouddriverv1.SyncTasksRequest],
) (*connect.Response[clouddriverv1.SyncTasksResponse], error) {
	m := request.Msg
	if err := plugin.ValidateIDs("holder and tasks", plugin.MaxTaskIDLength,
		slices.Concat([]string{m.GetHolder()}, m.GetRunning(), m.GetReleased(), m.GetFinished())...); err != nil {
		return nil, err
	}
	return plugin.ResponseOrUnavailable(h.TaskLeases.Sync(ctx, m))
}

// AbandonRollout stops a rollout that the plugin cannot resume.
func (h *Handler) AbandonRollout(ctx context.Context, request *connect.Request[clouddriverv1.AbandonRolloutRequest],
) (*connect.Response[clouddriverv1.AbandonRolloutResponse], error) {
	return plugin.ResponseOrUnavailable(h.TaskLeases.Abandon(ctx, request.Msg))
}
