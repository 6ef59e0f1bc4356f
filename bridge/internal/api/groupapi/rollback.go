package groupapi

import (
	"context"
	"fmt"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/api/admin"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/restore"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// RollBackRollout returns the members that a rollout changed to their previous state.
func (g *GroupsHandler) RollBackRollout(ctx context.Context,
	r *connect.Request[adminv1.RollBackRolloutRequest]) (*connect.Response[adminv1.RollBackRolloutResponse], error) {
	m := r.Msg
	if err := g.Authorize(ctx, m.GetGroup()); err != nil {
		return nil, err
	}
	ctx = withCaller(ctx)
	status, err := g.Groups.Restorer.RollBack(ctx, admin.VisibilityFromContext(ctx), m.GetGroup(),
		restore.RollbackOptions{RolloutID: m.GetId(), DryRun: m.GetDryRun(), AllowPartial: m.GetAllowPartial(),
			NoWait: m.GetNoWait(), CanManage: admin.CallerFromContext(ctx).CanManage})
	if err != nil {
		return nil, toConnectError(err)
	}
	result := RolloutToProto(ctx, status)
	if report := result.GetRollback(); m.GetId() == "" && journal.IsRoutineVerb(status.Verb) &&
		report != nil && report.GetNextStep() == "" {
		report.NextStep = fmt.Sprintf(`the newest rollout is only a %s, so the release stays; to roll back the `+
			`release, add its ID from "fairlead group show %s"`, status.Verb, shell.Quote(status.Group))
	}
	return connect.NewResponse(&adminv1.RollBackRolloutResponse{Rollout: result}), nil
}

func rollbackToProto(groupName string, report *rollback.Report) *adminv1.Rollback {
	if report == nil {
		return nil
	}
	message := &adminv1.Rollback{State: string(report.State), Summary: report.Summary(), Automatic: report.IsAutomatic,
		User: report.User}
	if report.State == rollback.Incomplete && !report.IsDryRun && !report.HasUndoneRollout() {
		message.NextStep = report.NextStep(rollback.Command(groupName, report.RolloutID))
	}
	for _, m := range report.Members {
		member := &adminv1.Rollback_Member{Account: m.Name, State: string(m.State), Reason: m.Reason,
			ReasonCode: string(m.ReasonCode), FromEarlierRun: m.IsFromEarlierRun}
		for _, o := range m.Objects {
			if member.GetReasonCode() == "" && o.IsProblem() {
				member.ReasonCode = string(o.ReasonCode)
			}
			member.Resources = append(member.Resources, &adminv1.Rollback_Resource{Kind: plan.NormalizeKind(o.Ref.Kind),
				Namespace: o.Ref.Namespace, Name: o.Ref.Name, State: string(o.State), Reason: o.Reason,
				ReasonCode: string(o.ReasonCode), FromEarlierRun: o.IsFromEarlierRun})
		}
		message.Members = append(message.Members, member)
	}
	return message
}
