package dynamic

import (
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// CheckPlacement returns the reason why none of the agents is eligible for an account with the given name and zone, and
// how to fix that. It returns "" if an agent is eligible. The agents of teams count, because a team may add the
// account.
func CheckPlacement(name, zone string, agents []store.Agent) string {
	return checkPlacement(Account{Name: name, Zone: zone, IsTeamOwned: true}, agents)
}

func checkPlacement(a Account, agents []store.Agent) string {
	if len(eligiblePlacements(a, agents)) > 0 {
		return ""
	}
	return noAgentReason(a, agents)
}

// EligibleAgents returns one agent of each placement that may serve a new account, sorted by placement.
func EligibleAgents(d Definition, isTeamOwned bool, agents []store.Agent) []store.Agent {
	a := Account{Name: d.Name, Zone: d.Zone, IsTeamOwned: isTeamOwned}
	eligible := slices.DeleteFunc(slices.Clone(agents), func(agent store.Agent) bool { return !isEligible(a, agent) })
	slices.SortStableFunc(eligible, func(x, y store.Agent) int { return strings.Compare(x.Placement, y.Placement) })
	return slices.CompactFunc(eligible, func(x, y store.Agent) bool { return x.Placement == y.Placement })
}
