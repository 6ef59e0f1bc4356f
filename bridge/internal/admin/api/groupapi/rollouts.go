package groupapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rolloutview"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/bridge/internal/group/rolloutstatus"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const (
	defaultRolloutLimit = 10
	maxRollouts         = 100
)

// ListRollouts returns the recent rollouts of one group or of all groups, or the rollout with the requested ID.
func (g *GroupsHandler) ListRollouts(ctx context.Context,
	r *connect.Request[adminv1.ListRolloutsRequest]) (*connect.Response[adminv1.ListRolloutsResponse], error) {
	m := r.Msg
	if err := validateListRollouts(m); err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	list, hasMore, err := g.Groups.Statuses.ListRollouts(ctx, admin.VisibilityFromContext(ctx), rolloutstatus.Query{
		Group: m.GetGroup(), AllGroups: m.GetAllGroups(), ID: m.GetId(), State: m.GetState(), BeforeID: m.GetBeforeId(),
		Limit: int(min(cmp.Or(m.GetLimit(), defaultRolloutLimit), maxRollouts)),
	})
	if err != nil {
		return nil, toConnectError(err)
	}
	response := &adminv1.ListRolloutsResponse{HasMore: hasMore}
	for _, status := range list {
		message := RolloutToProto(ctx, status)
		spec := g.Groups.Directory.FindSpec(status.Group)
		message.CanManage, message.GroupDeleted = spec != nil && newGroupAuthorizer(ctx)(*spec) == nil, spec == nil
		response.Rollouts = append(response.Rollouts, message)
	}
	return connect.NewResponse(response), nil
}

func validateListRollouts(m *adminv1.ListRolloutsRequest) error {
	switch {
	case m.GetAllGroups() && m.GetGroup() != "":
		return errors.New("group and all_groups cannot be combined; set one of them")
	case m.GetId() != "" && (m.GetState() != "" || m.GetBeforeId() != ""):
		return errors.New("id cannot be combined with state or before_id")
	case m.GetState() != "" && !slices.Contains(rolloutview.States(), m.GetState()):
		return fmt.Errorf("state: invalid value %.64q: must be one of %s", m.GetState(),
			strings.Join(rolloutview.States(), ", "))
	}
	return nil
}

// RolloutToProto returns the API's form of a rollout.
func RolloutToProto(ctx context.Context, s rolloutstatus.Status) *adminv1.Rollout {
	message := &adminv1.Rollout{
		Id: s.ID, Group: s.Group, Verb: s.Verb, Target: s.Target, User: s.User, Execution: s.ExecutionID,
		Started: timestamppb.New(s.StartedAt), Updated: timestamppb.New(s.UpdatedAt), State: s.State, Reason: s.Reason,
		ReasonCode: string(s.ReasonCode),
		Diff:       s.Diff.ToProto(), Rollback: rollbackToProto(s.Group, s.Rollback), Application: s.Application,
		AbortEffect: string(s.AbortEffect),
	}
	for _, m := range s.Members {
		member := &adminv1.Rollout_Member{Account: m.Name, State: string(m.Phase), Reason: m.Reason,
			ReasonCode: string(m.ReasonCode), Changed: m.Changed, Summary: m.Summary, Degraded: m.IsDegraded}
		if m.Wave == 0 {
			message.WithoutWave = append(message.WithoutWave, member)
			continue
		}
		for len(message.Waves) < m.Wave {
			message.Waves = append(message.Waves, &adminv1.Rollout_Wave{})
		}
		message.Waves[m.Wave-1].Members = append(message.Waves[m.Wave-1].Members, member)
	}
	for i, wave := range s.Waves[:min(len(s.Waves), len(message.GetWaves()))] {
		message.Waves[i].SoakMs, message.Waves[i].MaxConcurrent = uint32(wave.Soak.Milliseconds()),
			uint32(wave.MaxConcurrent)
		message.Waves[i].SoakLeftMs = uint32(wave.SoakLeft.Milliseconds())
	}
	if !admin.VisibilityFromContext(ctx).IsLimited() { // The warnings name accounts that the rollout left out.
		message.WaveWarnings = s.WaveWarnings
	}
	return message
}

// AbortRollouts aborts running rollouts of a group and returns their IDs.
func (g *GroupsHandler) AbortRollouts(ctx context.Context,
	r *connect.Request[adminv1.AbortRolloutsRequest]) (*connect.Response[adminv1.AbortRolloutsResponse], error) {
	if err := g.Authorize(ctx, r.Msg.GetGroup()); err != nil {
		return nil, err
	}
	result, err := g.Groups.Supervisor.Abort(ctx, r.Msg.GetGroup(), r.Msg.GetId(), admin.CallerFromContext(ctx).Actor())
	if err != nil {
		return nil, toConnectError(err)
	}
	response := &adminv1.AbortRolloutsResponse{Ids: result.IDs, Effects: map[string]string{}}
	for id, effect := range result.Effects {
		response.Effects[id] = string(effect)
	}
	return connect.NewResponse(response), nil
}

// lastRollout returns the newest visible rollout of a group, or nil if there is none.
func (g *GroupsHandler) lastRollout(ctx context.Context, name string) (last *adminv1.Group_Last, err error) {
	list, err := g.Groups.Statuses.Rollouts(ctx, name, "", 1)
	if len(list) > 0 && !registry.CanViewMembers(admin.VisibilityFromContext(ctx), list[0].Members) {
		list, _, err = g.Groups.Statuses.ListRollouts(ctx, admin.VisibilityFromContext(ctx),
			rolloutstatus.Query{Group: name, Limit: 1})
	}
	for _, s := range list {
		rollback := rollbackToProto(s.Group, s.Rollback)
		last = &adminv1.Group_Last{
			Verb: s.Verb, Target: s.Target, User: s.User, State: s.State, Began: timestamppb.New(s.StartedAt),
			Accounts: map[string]string{}, Rollback: rollback.GetSummary(), RollbackState: rollback.GetState(),
			Id: s.ID, Reason: s.Reason, ReasonCode: string(s.ReasonCode),
		}
		for _, m := range s.Members {
			switch m.Phase {
			case rollout.Failed:
				last.Accounts[m.Name] = m.Reason
			case rollout.Progressing, rollout.Soaking, rollout.Verifying, rollout.Healthy, rollout.Applied:
				last.Accounts[m.Name] = ""
			}
		}
	}
	return last, err
}

// RollBackRollout returns the members that a rollout changed to their previous state.
func (g *GroupsHandler) RollBackRollout(ctx context.Context,
	r *connect.Request[adminv1.RollBackRolloutRequest]) (*connect.Response[adminv1.RollBackRolloutResponse], error) {
	m := r.Msg
	if err := g.Authorize(ctx, m.GetGroup()); err != nil {
		return nil, err
	}
	ctx = withCaller(ctx)
	status, err := g.Groups.Reverter.RollBack(ctx, admin.VisibilityFromContext(ctx), m.GetGroup(),
		revert.RollbackOptions{RolloutID: m.GetId(), DryRun: m.GetDryRun(), AllowPartial: m.GetAllowPartial(),
			NoWait: m.GetNoWait(), CanManage: admin.CallerFromContext(ctx).CanManage})
	if err != nil {
		return nil, toConnectError(err)
	}
	result := RolloutToProto(ctx, status)
	if report := result.GetRollback(); m.GetId() == "" && history.ActionOf(status.Verb).IsRoutine() &&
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
			member.Resources = append(member.Resources, &adminv1.Rollback_Resource{Kind: kube.NormalizeKind(o.Ref.Kind),
				Namespace: o.Ref.Namespace, Name: o.Ref.Name, State: string(o.State), Reason: o.Reason,
				ReasonCode: string(o.ReasonCode), FromEarlierRun: o.IsFromEarlierRun})
		}
		message.Members = append(message.Members, member)
	}
	return message
}
