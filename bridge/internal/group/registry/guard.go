package registry

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
)

// Guard decides whether a group may change its members now.
type Guard struct {
	Directory *Directory
	Breaker   *CircuitBreaker
	// DescribeFreeze describes the freeze of a group or an account, such as "frozen until 12:00 by ada: reason". It
	// returns "" if there is none.
	DescribeFreeze func(name string) string
}

// StopReason returns why a group must not start changes now, or "" if it may. The group may be deleted or frozen, or
// one of the members may be frozen. If checkBreaker is true, an open circuit breaker is also a reason. Callers set
// checkBreaker only when a wave starts.
func (g *Guard) StopReason(ctx context.Context, group string, members []rollout.Member, checkBreaker bool) string {
	if g.Directory.FindSpec(group) == nil {
		return "the group was deleted"
	}
	if freeze := g.DescribeFreeze(group); freeze != "" {
		return "the group is " + freeze
	}
	for _, m := range members {
		if freeze := g.DescribeFreeze(m.Name); freeze != "" && m.Wave > 0 {
			return "account " + m.Name + " is " + freeze
		}
	}
	if checkBreaker {
		return g.Breaker.refreshOpenReason(ctx)
	}
	return ""
}
