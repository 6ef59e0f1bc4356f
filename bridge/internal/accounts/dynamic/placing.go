package dynamic

import "github.com/fairlead/fairlead/bridge/internal/store"

// NoPlace says why none of the agents may have an account of that name and zone, and what to do; "": one may.
func CheckPlacement(name, zone string, agents []store.Agent) string {
	a := Account{Name: name, Zone: zone}
	if len(eligiblePlacements(a, agents)) > 0 {
		return ""
	}
	return noAgentReason(a, agents)
}
