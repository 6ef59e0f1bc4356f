package group

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/namespaces"
	"github.com/fairlead/fairlead/internal/shell"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// IsGroup implements dispatch.Groups.
func (g *Groups) IsGroup(name string) bool { return g.Directory.IsGroup(name) }

// FindGroup implements dispatch.Groups.
func (g *Groups) FindGroup(name string) (call.Account, bool) { return g.Directory.FindGroup(name) }

// ListGroups implements dispatch.Groups.
func (g *Groups) ListGroups() (visible []call.Account, hidden []string) {
	return g.Directory.ListGroups()
}

// Run implements dispatch.Groups. It rolls out a mutation to the members, or merges a read from the members.
func (g *Groups) Run(ctx context.Context, name string, op *linkv1.Operation, opts call.Options,
	output io.Writer) (*linkv1.Outcome, error) {
	spec, members, err := g.Directory.RequireVisible(name)
	if err != nil {
		return nil, err
	}
	if err := namespaces.RejectCommand(ctx, g.Directory.Accounts, members, op, opts.IsMutation); err != nil {
		return nil, err
	}
	if opts.IsMutation {
		return g.deployer.RunCommand(ctx, spec, members, op, opts, output)
	}
	canResume := opts.Resumption.SendToken != nil
	return g.Reader.Read(ctx, spec, members, op, canResume, output), nil
}

// CheckHealth implements dispatch.Groups.
func (g *Groups) CheckHealth(ctx context.Context, name string, op *linkv1.Operation, holdTimeout time.Duration,
	output io.Writer) (*linkv1.Outcome, *clouddriverv1.Health, error) {
	outcome, health, err := g.Reader.CheckHealth(ctx, name, op, holdTimeout, output)
	g.completeLink(health.GetRollout(), name)
	return outcome, health, err
}

// Rollout implements pluginapi.Rollouts.
func (g *Groups) Rollout(ctx context.Context, m *clouddriverv1.RolloutRequest,
	send func(*clouddriverv1.RolloutResponse)) error {
	return g.deployer.Rollout(ctx, m, func(frame *clouddriverv1.RolloutResponse) {
		g.completeLink(frame.GetResult().GetRollout(), m.GetAccount())
		send(frame)
	})
}

// completeLink adds the URL and the command to a link that has only an ID. link may be nil.
func (g *Groups) completeLink(link *clouddriverv1.RolloutLink, name string) {
	if link == nil {
		return
	}
	link.Url = g.rolloutURL(link.GetId())
	link.Command = fmt.Sprintf("fairlead group status %s --rollout %s", shell.Quote(name), link.GetId())
}

// PlanningRead implements dispatch.Groups.
func (g *Groups) PlanningRead(ctx context.Context, group string, planning *clouddriverv1.Planning, op *linkv1.Operation,
	output io.Writer) (*linkv1.Outcome, call.ReadScope, error) {
	return g.Reader.PlanningRead(ctx, group, planning, op, output)
}

// MarkTasksPolled implements pluginapi.Rollouts.
func (g *Groups) MarkTasksPolled(ctx context.Context, tasks []string) error {
	return g.journal.MarkTasksPolled(ctx, tasks)
}

// ListOverdueStages implements pluginapi.Rollouts.
func (g *Groups) ListOverdueStages(ctx context.Context) (*clouddriverv1.ListOverdueStagesResponse, error) {
	return g.Supervisor.ListOverdueStages(ctx)
}

// ReportStage implements pluginapi.Rollouts.
func (g *Groups) ReportStage(ctx context.Context, report *clouddriverv1.ReportStageRequest) error {
	return g.Supervisor.ReportStage(ctx, report)
}
