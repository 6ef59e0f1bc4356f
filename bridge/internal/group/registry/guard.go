package registry

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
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
// frozen, or one of the members may be frozen. If checkBreaker is true, an open circuit breaker is also a reason.
// Callers set checkBreaker only when a wave starts.
func (g *Guard) StopReason(ctx context.Context, group string, members []rollout.Member,
	checkBreaker bool) rollout.Problem {
	if g.Directory.FindSpec(group) == nil {
		return rollout.Problemf(reasoncode.GroupNotFound, "the group was deleted")
	}
	if freeze := g.DescribeFreeze(group); freeze != "" {
		return rollout.Problemf(reasoncode.Frozen, "the group is %s", freeze)
	}
	for _, m := range members {
		if freeze := g.DescribeFreeze(m.Name); freeze != "" && m.Wave > 0 {
			return rollout.Problemf(reasoncode.Frozen, "account %s is %s", m.Name, freeze)
		}
	}
	if checkBreaker {
		if reason := g.Breaker.refreshOpenReason(ctx); reason != "" {
			return rollout.Problemf(reasoncode.CircuitBreakerOpen, "%s", reason)
		}
	}
	return rollout.Problem{}
}
