package plugin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"connectrpc.com/connect"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// TaskLeases lets one Clouddriver process continue the rollouts of another. It is implemented by tasklease.Leases.
type TaskLeases interface {
	Save(ctx context.Context, m *clouddriverv1.SaveTaskRequest) (*clouddriverv1.SaveTaskResponse, error)
	Sync(ctx context.Context, m *clouddriverv1.SyncTasksRequest) (*clouddriverv1.SyncTasksResponse, error)
	Abandon(ctx context.Context, m *clouddriverv1.AbandonRolloutRequest) (*clouddriverv1.AbandonRolloutResponse, error)
}

// SaveTask stores the lease and the checkpoint of a task.
func (s *Server) SaveTask(ctx context.Context, request *connect.Request[clouddriverv1.SaveTaskRequest],
) (*connect.Response[clouddriverv1.SaveTaskResponse], error) {
	m := request.Msg
	if err := errors.Join(validateIDs("task and holder", maxTaskIDLength, m.GetTask(), m.GetHolder()),
		validateIDs("rollout", maxRolloutIDLength, m.GetRollout())); err != nil {
		return nil, err
	}
	return responseOrUnavailable(s.opts.TaskLeases.Save(ctx, m))
}

// SyncTasks renews a plugin's leases, and returns the tasks that the plugin must resume.
func (s *Server) SyncTasks(ctx context.Context, request *connect.Request[clouddriverv1.SyncTasksRequest],
) (*connect.Response[clouddriverv1.SyncTasksResponse], error) {
	m := request.Msg
	if err := validateIDs("holder and tasks", maxTaskIDLength,
		slices.Concat([]string{m.GetHolder()}, m.GetRunning(), m.GetReleased(), m.GetFinished())...); err != nil {
		return nil, err
	}
	return responseOrUnavailable(s.opts.TaskLeases.Sync(ctx, m))
}

// AbandonRollout stops a rollout that the plugin cannot resume.
func (s *Server) AbandonRollout(ctx context.Context, request *connect.Request[clouddriverv1.AbandonRolloutRequest],
) (*connect.Response[clouddriverv1.AbandonRolloutResponse], error) {
	return responseOrUnavailable(s.opts.TaskLeases.Abandon(ctx, request.Msg))
}

func validateIDs(field string, maxLength int, ids ...string) error {
	if slices.ContainsFunc(ids, func(id string) bool { return id == "" || len(id) > maxLength }) {
		return connect.NewError(connect.CodeInvalidArgument,
			fmt.Errorf("%s: an ID must have 1 to %d characters", field, maxLength))
	}
	return nil
}

func responseOrUnavailable[T any](message *T, err error) (*connect.Response[T], error) {
	if err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	return connect.NewResponse(message), nil
}
