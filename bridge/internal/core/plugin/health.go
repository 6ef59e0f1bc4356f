package plugin

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// runOperation runs a parsed command. It also checks the resource's health if the plugin asked for that and the command
// gets one resource.
func (s *Server) runOperation(ctx context.Context, m *clouddriverv1.ExecuteRequest, op *linkv1.Operation, mutation bool,
	output *frameWriter) (*linkv1.Outcome, *clouddriverv1.Health, error) {
	if check := m.GetHealthCheck(); check != nil && op.GetGet() != nil {
		holdTimeout := time.Duration(check.GetHoldMs()) * time.Millisecond
		return s.opts.HealthChecker.CheckHealth(ctx, m.GetAccount(), op, holdTimeout, output)
	}
	if m.GetPoll() && op.GetList() != nil && s.opts.Polling != nil {
		outcome, err := s.runPoll(ctx, m.GetAccount(), op, output)
		return outcome, nil, err
	}
	task := s.opts.Prefetcher.DeployTask(ctx, m.GetAccount(), m.GetDeployHint())
	if result := task.Read(ctx, op, nil); result != nil {
		_, err := output.Write(result.Output)
		return result.Outcome, nil, err
	}
	opts := call.Options{IsMutation: mutation, Resumption: call.Resumption{Token: m.GetResume(),
		SendToken: func(resume string) { _ = output.sendFrame(&clouddriverv1.ExecuteResponse{Resume: resume}) }}}
	outcome, err := s.opts.Runner.Run(ctx, m.GetAccount(), op, opts, output)
	return outcome, nil, err
}
