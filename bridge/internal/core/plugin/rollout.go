package plugin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/base/requestbudget"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/shell"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// These limits are the widths of the database columns that store rollout IDs and task IDs.
const (
	maxRolloutIDLength = 32
	maxTaskIDLength    = 64
)

// GroupRunner runs Clouddriver operations on groups of accounts.
type GroupRunner interface {
	// Rollout runs one Clouddriver operation on a group. It sends progress frames, followed by either the result or a
	// request for new plans. An error means that the plugin should retry the call. send is safe for concurrent use.
	Rollout(ctx context.Context, request *clouddriverv1.RolloutRequest, send func(*clouddriverv1.RolloutResponse)) error
	// PlanningRead runs a read that Clouddriver makes while the plugin plans an operation.
	PlanningRead(ctx context.Context, group string, planning *clouddriverv1.Planning, op *linkv1.Operation,
		output io.Writer) (*linkv1.Outcome, call.ReadScope, error)
	// MarkTasksPolled records that Orca has polled the given Clouddriver tasks. A rollout pauses if its task is no
	// longer polled.
	MarkTasksPolled(ctx context.Context, tasks []string) error
	// ListOverdueStages returns the stages that the plugin must read from Orca.
	ListOverdueStages(ctx context.Context) (*clouddriverv1.ListOverdueStagesResponse, error)
	// ReportStage stops, pauses or continues a rollout according to the status of its stage.
	ReportStage(ctx context.Context, report *clouddriverv1.ReportStageRequest) error
}

// Rollout runs an operation on a group of accounts, and streams its progress to the plugin.
func (s *Server) Rollout(ctx context.Context, request *connect.Request[clouddriverv1.RolloutRequest],
	stream *connect.ServerStream[clouddriverv1.RolloutResponse]) error {
	m := request.Msg
	if m.GetId() == "" || len(m.GetId()) > maxRolloutIDLength {
		return connect.NewError(connect.CodeInvalidArgument,
			fmt.Errorf("id: must have 1 to %d characters", maxRolloutIDLength))
	}
	select {
	case s.operationSlots <- struct{}{}:
		defer func() { <-s.operationSlots }()
	default:
		return connect.NewError(connect.CodeUnavailable,
			fmt.Errorf("the request was rejected because %d commands are already running", maxConcurrentOperations))
	}
	var sendMu sync.Mutex
	send := func(frame *clouddriverv1.RolloutResponse) {
		s.completeLink(frame.GetResult().GetRollout(), m.GetAccount())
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
		ticker := time.NewTicker(keepAliveInterval)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				send(&clouddriverv1.RolloutResponse{})
			case <-s.stopping: // Do not wait at shutdown. A rollout can take hours, and another bridge continues it.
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
	if err := s.opts.Groups.Rollout(ctx, m, sendProgress); err != nil {
		return connect.NewError(connect.CodeUnavailable, err)
	}
	return nil
}

// completeLink adds the URL and the command to a link that has only an ID. link may be nil.
func (s *Server) completeLink(link *clouddriverv1.RolloutLink, group string) {
	if link != nil {
		link.Url = s.opts.RolloutURL(link.GetId())
		link.Command = fmt.Sprintf("fairlead group status %s --rollout %s", shell.Quote(group), link.GetId())
	}
}

// planningRead handles a command that Clouddriver runs while the plugin plans a rollout. It rejects mutations.
func (s *Server) planningRead(ctx context.Context, m *clouddriverv1.ExecuteRequest, op *linkv1.Operation, mutation bool,
	output io.Writer) commandResult {
	if mutation {
		return commandResult{op: op, isMutation: true, err: errors.New("cannot run a command that changes a cluster while planning a rollout")}
	}
	outcome, scope, err := s.opts.Groups.PlanningRead(ctx, m.GetAccount(), m.GetPlanning(), op, output)
	return commandResult{op: op, outcome: outcome, err: err, readScope: scope}
}

// ReportTaskPolls records that Orca has polled the given Clouddriver tasks.
func (s *Server) ReportTaskPolls(ctx context.Context, request *connect.Request[clouddriverv1.ReportTaskPollsRequest],
) (*connect.Response[clouddriverv1.ReportTaskPollsResponse], error) {
	if err := validateIDs("tasks", maxTaskIDLength, request.Msg.GetTasks()...); err != nil {
		return nil, err
	}
	if err := s.opts.Groups.MarkTasksPolled(ctx, request.Msg.GetTasks()); err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	return connect.NewResponse(&clouddriverv1.ReportTaskPollsResponse{}), nil
}
