package directory

import (
	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// PlacementKey returns the key that identifies the set of agents to which a dynamic account can be assigned. Agents in
// the same zone have the same key. Agents without a zone have the same key if they have the same identity.
func PlacementKey(agent *linkv1.Agent, identity Identity) string {
	if zone := agent.GetZone(); zone != "" {
		return ZonePlacementKey(zone)
	}
	return IdentityPlacementKey(identity.Subject())
}

// IdentityPlacementKey returns the PlacementKey of the agents that have an identity and no zone.
func IdentityPlacementKey(subject string) string { return truncate.Text("identity "+subject, 255) }

// ZonePlacementKey returns the PlacementKey of the agents in a zone.
func ZonePlacementKey(zone string) string { return truncate.Text("zone "+zone, 255) }
