package dynamic

import "github.com/fairlead/fairlead/bridge/internal/store"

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
