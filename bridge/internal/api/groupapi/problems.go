package groupapi

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/api/admin"
	"github.com/fairlead/fairlead/bridge/internal/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/group"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/rolloutstatus"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const (
	// problemTTL is how long an unresolved rollout is listed. The journal keeps rollouts for as long.
	problemTTL = 7 * 24 * time.Hour
	// maxProblemRollouts limits the rollouts that one request decodes.
	maxProblemRollouts = 50
	// problemCacheTTL is how long a result with more than maxWarnings rollouts is reused. Every open console page
	// polls, and a rollout of a large group is expensive to decode.
	problemCacheTTL = 10 * time.Second
	// problemQueryTimeout limits the queries of one request.
	problemQueryTimeout = 10 * time.Second
)

// ProblemsHandler serves the groups and rollouts that need attention.
type ProblemsHandler struct {
	Groups  *group.Groups
	Breaker *registry.CircuitBreaker
	History History
	cached  atomic.Pointer[unresolvedSnapshot]
}

// unresolvedSnapshot holds the decoded rollouts that no later rollout has resolved.
type unresolvedSnapshot struct {
	readAt      time.Time
	rollouts    []rolloutstatus.Status
	isTruncated bool
}

// ListGroupProblems returns the groups that reject rollouts, and the rollouts that need attention.
func (h *ProblemsHandler) ListGroupProblems(ctx context.Context, r *connect.Request[adminv1.ListGroupProblemsRequest],
) (*connect.Response[adminv1.ListGroupProblemsResponse], error) {
	snapshot, err := h.readUnresolved(ctx)
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	response := &adminv1.ListGroupProblemsResponse{
		CircuitBreaker: BreakerReason(ctx, h.Breaker), Truncated: snapshot.isTruncated,
	}
	for _, status := range snapshot.rollouts {
		if problem := rolloutProblem(status, r.Msg.GetAccount(), time.Now()); problem != nil {
			response.Rollouts = append(response.Rollouts, problem)
		}
	}
	if r.Msg.GetAccount() == "" {
		if response.Behind, err = listBehindProblems(ctx, h.Groups, h.History); err != nil {
			return nil, respond.Unavailable(err)
		}
		for _, s := range VisibleStates(ctx, h.Groups) {
			if p := cmp.Or(s.HiddenProblem, s.WaveProblem); p.ReasonCode != "" {
				response.Groups = append(response.Groups,
					&adminv1.GroupProblem{Group: s.Name, Reason: p.Reason, ReasonCode: string(p.ReasonCode)})
			}
		}
	}
	return connect.NewResponse(response), nil
}

func (h *ProblemsHandler) readUnresolved(ctx context.Context) (*unresolvedSnapshot, error) {
	usesCache := !admin.VisibilityFromContext(ctx).IsLimited()
	if last := h.cached.Load(); usesCache && last != nil && time.Since(last.readAt) < problemCacheTTL {
		return last, nil
	}
	ctx, cancel := context.WithTimeout(ctx, problemQueryTimeout)
	defer cancel()
	halted, err := findUnresolvedRollouts(ctx, h.Groups, h.History, problemTTL, h.History.HaltedOrFailedRollouts,
		h.History.RolloutsWithoutFailures)
	if err != nil {
		return nil, err
	}
	snapshot := &unresolvedSnapshot{readAt: time.Now(), isTruncated: len(halted) > maxProblemRollouts}
	for _, r := range halted[:min(len(halted), maxProblemRollouts)] {
		list, err := h.Groups.Statuses.Rollouts(ctx, r.Group, r.ID, 1)
		if err != nil && !errors.Is(err, registry.ErrNoGroup) {
			return nil, err
		}
		for _, status := range list {
			// A rollout and its incomplete rollback are two rows with the same status.
			if !slices.ContainsFunc(snapshot.rollouts, func(s rolloutstatus.Status) bool { return s.ID == status.ID }) {
				snapshot.rollouts = append(snapshot.rollouts, status)
			}
		}
	}
	if usesCache && len(halted) > maxWarnings {
		h.cached.Store(snapshot)
	} else if usesCache {
		h.cached.Store(nil)
	}
	return snapshot, nil
}

// rolloutProblem describes a rollout that needs attention. It returns nil if the rollout needs none, or if account is
// set and the rollout neither changed that account nor failed in it.
func rolloutProblem(s rolloutstatus.Status, account string, now time.Time) *adminv1.RolloutProblem {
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
		Fix: warning.Fix,
	}
	if s.Rollback != nil {
		problem.Rollback = s.Rollback.Summary()
	}
	switch {
	case s.State == string(rollout.Running):
		problem.State = "paused"
	case s.Rollback == nil:
	case s.Rollback.State == rollback.Incomplete:
		problem.State = "rollback_incomplete"
	case s.Rollback.State == rollback.Complete && now.Sub(s.UpdatedAt) > warningTTL:
		return nil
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
