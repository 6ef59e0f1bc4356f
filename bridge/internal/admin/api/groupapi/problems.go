package groupapi

import (
	"cmp"
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/rolloutstatus"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const (
	// maxProblemRollouts limits the rollouts that one request decodes.
	maxProblemRollouts = 50
	// problemCacheTTL is how long a result with more than maxWarnings rollouts is reused. Every open console page
	// polls, and a rollout of a large group is expensive to decode.
	problemCacheTTL = 10 * time.Second
	// problemQueryTimeout limits the queries of one request.
	problemQueryTimeout = 10 * time.Second
)

// unresolvedSnapshot holds the decoded rollouts that no later rollout has resolved.
type unresolvedSnapshot struct {
	readAt      time.Time
	rollouts    []rolloutstatus.Status
	isTruncated bool
}

// ListGroupProblems returns the groups that reject rollouts, and the rollouts that need attention.
func (g *GroupsHandler) ListGroupProblems(ctx context.Context, r *connect.Request[adminv1.ListGroupProblemsRequest],
) (*connect.Response[adminv1.ListGroupProblemsResponse], error) {
	snapshot, err := g.readUnresolved(ctx)
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	response := &adminv1.ListGroupProblemsResponse{
		CircuitBreaker: BreakerReason(ctx, g.Groups.Guard.Breaker), Truncated: snapshot.isTruncated,
	}
	for _, status := range snapshot.rollouts {
		if problem := rolloutProblem(status, r.Msg.GetAccount()); problem != nil {
			response.Rollouts = append(response.Rollouts, problem)
		}
	}
	if r.Msg.GetAccount() == "" {
		if response.Behind, err = listBehind(ctx, g.Groups); err != nil {
			return nil, respond.Unavailable(err)
		}
		for _, s := range VisibleStates(ctx, g.Groups) {
			if p := cmp.Or(s.HiddenProblem, s.WaveProblem); p.ReasonCode != "" {
				response.Groups = append(response.Groups,
					&adminv1.GroupProblem{Group: s.Name, Reason: p.Reason, ReasonCode: string(p.ReasonCode)})
			}
		}
	}
	return connect.NewResponse(response), nil
}

func (g *GroupsHandler) readUnresolved(ctx context.Context) (*unresolvedSnapshot, error) {
	usesCache := !admin.VisibilityFromContext(ctx).IsLimited()
	if last := g.unresolved.Load(); usesCache && last != nil && time.Since(last.readAt) < problemCacheTTL {
		return last, nil
	}
	ctx, cancel := context.WithTimeout(ctx, problemQueryTimeout)
	defer cancel()
	halted, err := findUnresolvedRollouts(ctx, g.Groups, g.Store, g.Store.HaltedOrFailedRollouts,
		g.Store.RolloutsWithoutFailures)
	if err != nil {
		return nil, err
	}
	snapshot := &unresolvedSnapshot{readAt: time.Now(), isTruncated: len(halted) > maxProblemRollouts}
	snapshot.rollouts, err = loadStatuses(ctx, g.Groups, halted[:min(len(halted), maxProblemRollouts)])
	if err != nil {
		return nil, err
	}
	if usesCache && len(halted) > maxWarnings {
		g.unresolved.Store(snapshot)
	} else if usesCache {
		g.unresolved.Store(nil)
	}
	return snapshot, nil
}

// rolloutProblem describes a rollout that needs attention. It returns nil if the rollout needs none, or if account is
// set and the rollout neither changed that account nor failed in it.
func rolloutProblem(s rolloutstatus.Status, account string) *adminv1.RolloutProblem {
	warning, found := rolloutWarning(s)
	if !found && s.State == string(rollout.Partial) {
		found = slices.ContainsFunc(s.Members, func(m rollout.Member) bool { return m.Phase == rollout.Failed })
		warning.Fix = `run "fairlead group show ` + rolloutArguments(s) + `" for details, then deploy again`
	}
	isAffected := func(m rollout.Member) bool { return m.Name == account && (m.Changed || m.Phase == rollout.Failed) }
	if !found || account != "" && !slices.ContainsFunc(s.Members, isAffected) {
		return nil
	}
	problem := &adminv1.RolloutProblem{
		Id: s.ID, Group: s.Group, Verb: s.Verb, Target: s.Target, User: s.User, Execution: s.ExecutionID,
		Updated: timestamppb.New(s.UpdatedAt), State: s.State, Reason: s.Reason, ReasonCode: string(s.ReasonCode),
		Fix: warning.Advice(),
	}
	if s.Rollback != nil {
		problem.Rollback = s.Rollback.Summary()
	}
	switch {
	case s.State == string(rollout.Running) && s.ReasonCode == reasoncode.Stalled:
		problem.State = "interrupted"
	case s.State == string(rollout.Running):
		problem.State = "paused"
	case s.Rollback == nil:
	case s.Rollback.State == rollback.Incomplete:
		problem.State = "rollback_incomplete"
	case s.Rollback.State == rollback.Complete:
		problem.State = "rolled_back"
	}
	for _, m := range s.Members {
		if m.Phase == rollout.Failed && (problem.GetFailedAccount() == "" || m.Name == account) {
			problem.FailedAccount, problem.Failure, problem.FailureCode = m.Name, m.Reason, string(m.ReasonCode)
		}
	}
	return problem
}
