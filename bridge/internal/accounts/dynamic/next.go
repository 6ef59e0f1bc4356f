package dynamic

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/shell"
)

// UnservedTime is how long nobody may serve an active account before it counts as orphaned: agents restart and change
// bridges.
const UnservedTimeout = 15 * time.Second

// World is what an account's next event depends on.
type Observation struct {
	// Agents are all that are connected, at any bridge.
	Agents []store.Agent
	// Connected: an agent serves the account. Revision and Agent are those of what was declared last.
	Connected bool
	Revision  uint64
	Agent     string
	// Refused is what the agents of the account's place said of its present attempt, once all of them said why they do
	// not serve it.
	Rejection string
	// Released: it was handed back to Clouddriver's own polling.
	Released bool
	// Unserved is how long nobody has.
	UnservedFor time.Duration
	// Due: the account's time is over.
	Due bool
	// Load tells how many accounts each place has; nil: none has any.
	Load func() map[string]int
}

// Next returns what happens to an account, if anything does.
func Next(a Account, obs Observation) (Event, bool) {
	if a.State.isAssigned() && a.Zone != "" && a.Placement != directory.ZonePlace(a.Zone) {
		if e, _ := choosePlacement(a, obs); e.Kind == PlacementChosen { // its zone is another now
			return e, true
		}
	}
	if !obs.Connected && (a.State == Active || a.State == Orphaned) {
		if placement := movedPlacement(a, obs); placement != "" {
			return Event{Kind: PlacementChosen, Placement: placement}, true
		}
	}
	if a.State == Activating && obs.Connected && isServedByOtherPlacement(a, obs) {
		obs.Connected = false // who had it before has not let go yet
	}
	if obs.Connected && obs.Revision == a.Revision && a.State != Active || a.State == Active && obs.Connected &&
		obs.Revision == a.Revision && (a.Reason != "" || a.PreviousRevision != 0 || a.Agent != obs.Agent) {
		if t := transitions[a.State][Served]; t.to != "" {
			return Event{Kind: Served, Agent: obs.Agent, Revision: obs.Revision}, true
		}
	}
	switch a.State {
	case ToMigrate:
		return choosePlacement(a, obs)
	case Activating:
		if obs.Rejection != "" {
			return Event{Kind: Rejected, Reason: obs.Rejection, Revision: a.Revision}, true
		}
	case Orphaned:
		if obs.Connected && a.PreviousRevision != 0 && obs.Revision == a.PreviousRevision {
			return Event{Kind: Served, Agent: obs.Agent, Revision: obs.Revision}, true
		}
		// After a change nobody has said yet why it is not served.
		needsReason := a.PreviousRevision != 0 && a.Reason == "" &&
			!slices.ContainsFunc(obs.Agents, func(agent store.Agent) bool {
				return agent.Place == a.Placement
			})
		releaseChanged := obs.Released != strings.HasPrefix(a.Reason, releasedPrefix)
		if reason := unservedReason(a, obs); (obs.Rejection != "" || needsReason || releaseChanged) &&
			a.Reason != reason {
			return Event{Kind: Rejected, Reason: reason, Revision: a.Revision}, true
		}
		if !obs.Due {
			return Event{}, false
		}
		a.FailedPlacements = []string{a.Placement}
		e, _ := choosePlacement(a, obs)
		if e.Kind == NoAgent {
			e.Reason = cmp.Or(a.Reason, e.Reason)
		}
		return e, true
	case Active:
		switch {
		case obs.Connected && obs.Rejection != "" && obs.Revision != a.Revision:
			return Event{Kind: Rejected, Reason: obs.Rejection, Revision: a.Revision}, true
		case obs.Connected || obs.UnservedFor < UnservedTimeout:
			return Event{}, false
		}
		return Event{Kind: Unserved, Reason: unservedReason(a, obs)}, true
	}
	return Event{Kind: Due}, obs.Due && transitions[a.State][Due].to != ""
}

// renamed is the place of the agent that served an account last, if nobody is at the account's own any more: agents
// that tell no zone are of a place by their identity, which is another with another token.
func movedPlacement(a Account, obs Observation) string {
	if slices.ContainsFunc(obs.Agents, func(agent store.Agent) bool { return agent.Place == a.Placement }) {
		return ""
	}
	i := slices.IndexFunc(obs.Agents, func(agent store.Agent) bool {
		return agent.Agent == a.Agent && isEligible(a, agent)
	})
	if i < 0 {
		return ""
	}
	return obs.Agents[i].Place
}

// heldElsewhere tells whether the agent that declared an account last is of another place than the account.
func isServedByOtherPlacement(a Account, obs Observation) bool {
	inPlacement := func(agent store.Agent) bool { return agent.Agent == obs.Agent && agent.Place == a.Placement }
	return !slices.ContainsFunc(obs.Agents, inPlacement) &&
		slices.ContainsFunc(obs.Agents, func(agent store.Agent) bool {
			return agent.Agent == obs.Agent
		})
}

// released begins the reason of an account that was handed back.
const releasedPrefix = "it was released to Clouddriver's own polling"

// unserved says why nobody serves an account that is in Clouddriver.
func unservedReason(a Account, obs Observation) string {
	if obs.Released {
		return fmt.Sprintf(`%s; run "fairlead account resume %s" to return it to its agent`, releasedPrefix, shell.Word(a.Name))
	}
	if obs.Rejection != "" {
		return "no agent serves the account, so operations fail (cached resources are kept): " + obs.Rejection
	}
	return fmt.Sprintf("no agent is connected for %s; cached resources are kept, but operations fail until an agent reconnects",
		a.Placement)
}

func (obs Observation) load(placement string) int {
	if obs.Load == nil {
		return 0
	}
	return obs.Load()[placement]
}

// choose looks for a place that has not failed yet: the one that had the account last, else the one whose agents have
// the fewest accounts each, of equals the first by name.
func choosePlacement(a Account, obs Observation) (Event, bool) {
	var best string
	minLoad, agents := math.Inf(1), countAgentsByPlacement(obs.Agents)
	for _, placement := range eligiblePlacements(a, obs.Agents) {
		if a.hasFailedAt(placement) {
			continue
		}
		if placement == a.Placement {
			best = placement
			break
		}
		if load := float64(obs.load(placement)) / float64(agents[placement]); load < minLoad {
			best, minLoad = placement, load
		}
	}
	if best != "" {
		return Event{Kind: PlacementChosen, Placement: best}, true
	}
	e := Event{Kind: NoAgent}
	if len(a.FailedPlacements) == 0 {
		e.Reason = noAgentReason(a, obs.Agents)
	}
	return e, true
}

// agentsByPlace counts the agents of each place.
func countAgentsByPlacement(agents []store.Agent) map[string]int {
	count := make(map[string]int, len(agents))
	for _, agent := range agents {
		count[agent.Place]++
	}
	return count
}

// places are those whose agents may have an account, sorted.
func eligiblePlacements(a Account, agents []store.Agent) []string {
	var list []string
	for _, agent := range agents {
		if isEligible(a, agent) {
			list = append(list, agent.Place)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// mayHave tells whether an agent's identity and zone allow it an account.
func isEligible(a Account, agent store.Agent) bool {
	return (a.Zone == "" || agent.Zone == a.Zone) && glob.MatchAny(agent.Patterns, a.Name)
}

// whyNone says why no agent may have the account, and what to do.
func noAgentReason(a Account, agents []store.Agent) string {
	var zones []string
	for _, agent := range agents {
		if glob.MatchAny(agent.Patterns, a.Name) {
			zones = append(zones, fmt.Sprintf("%q", agent.Zone))
		}
	}
	slices.Sort(zones)
	switch {
	case len(agents) == 0:
		return "no agent is connected"
	case len(zones) > 0:
		return fmt.Sprintf("no agent is connected in zone %q; the agents authorized for account %q are in zone %s",
			a.Zone, a.Name, strings.Join(slices.Compact(zones), ", "))
	}
	return fmt.Sprintf("none of the %d connected agents is authorized for account %q; "+
		`create an enrollment token for an agent with "fairlead token create --accounts %s"`, len(agents), a.Name, shell.Word(a.Name))
}
