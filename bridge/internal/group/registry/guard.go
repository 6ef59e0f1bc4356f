package registry

import (
	"cmp"
	"context"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// Guard decides whether a group may change its members now.
type Guard struct {
	Directory *Directory
	Breaker   *CircuitBreaker
	// DescribeFreeze describes the freeze of a group or an account, such as "frozen until 12:00 by ada: reason". It
	// returns "" if there is none.
	DescribeFreeze func(name string) string
}

// StopReason returns why a group must not start changes now, or the zero Problem if it may. The group may be deleted or
// frozen, or one of the members may be frozen. If checkBreaker is true, an open circuit breaker or an OwnerProblem
// is also a reason. Callers set checkBreaker only when a wave starts.
func (g *Guard) StopReason(ctx context.Context, group string, members []rollout.Member,
	checkBreaker bool) rollout.Problem {
	spec := g.Directory.FindSpec(group)
	if spec == nil {
		return rollout.Problemf(reasoncode.GroupNotFound, "the group was deleted")
	}
	if freeze := g.DescribeFreeze(group); freeze != "" {
		return rollout.Problemf(reasoncode.Frozen, "the group is %s", freeze)
	}
	for _, m := range members {
		if freeze := g.DescribeFreeze(m.Name); freeze != "" && m.Wave > 0 &&
			(m.Changed && m.Phase != rollout.Applying || !g.hasLeft(ctx, group, m.Name)) {
			return rollout.Problemf(reasoncode.Frozen, "account %s is %s", m.Name, freeze)
		}
	}
	if checkBreaker {
		if problem := g.Directory.OwnerProblem(spec); problem.ReasonCode != "" {
			return problem
		}
		g.Breaker.refreshIfStale(ctx)
		if reason := g.Breaker.OpenReason(); reason != "" {
			return rollout.Problemf(reasoncode.CircuitBreakerOpen, "%s", reason)
		}
	}
	return rollout.Problem{}
}

// CheckMember returns why the caller must not run a plan in a member now, or the zero Problem. Without a plan, it
// checks only the membership.
func (g *Guard) CheckMember(ctx context.Context, group, member string, p *plan.Plan) rollout.Problem {
	if g.hasLeft(ctx, group, member) {
		return rollout.Problemf(reasoncode.MemberNotFound, "the account is no longer a member of the group")
	}
	if p == nil {
		return rollout.Problem{}
	}
	if err := cmp.Or(reasoncode.OutOfScope.Wrap(g.Directory.ValidateScope(ctx, member, p)),
		reasoncode.PermissionDenied.Wrap(g.Directory.Authorize(ctx, ActionWrite, member))); err != nil {
		return rollout.ProblemOf(err)
	}
	if freeze := g.DescribeFreeze(member); freeze != "" {
		return rollout.Problemf(reasoncode.Frozen, "account %s is %s", member, freeze)
	}
	return rollout.Problem{}
}

// hasLeft reports whether a group certainly no longer selects an account. A missing account may only be disconnected.
func (g *Guard) hasLeft(ctx context.Context, group, member string) bool {
	spec := g.Directory.FindSpec(group)
	account, found := g.Directory.Accounts.Find(ctx, member)
	return spec == nil || found && !IsMember(spec, &account)
}
