package dynamic

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
)

// AgentReconnectTimeout is how long an active account can be without an agent before it is orphaned. It allows for
// agents that restart or switch bridges.
const AgentReconnectTimeout = 15 * time.Second

// Observation is the external state that determines an account's next event.
type Observation struct {
	// Agents holds the agents that are connected to any bridge.
	Agents []store.Agent
	// Connected is true if an agent serves the account. DeclaredRevision and DeclaringAgent are from the account's
	// latest declaration.
	Connected        bool
	DeclaredRevision uint64
	DeclaringAgent   string
	// RejectionReason explains why the agents that the account is assigned to rejected the current attempt. It is ""
	// until all of those agents have rejected the attempt.
	RejectionReason string
	RejectionCode   reasoncode.Code
	// Returned is true if the account was returned to Clouddriver's built-in provider.
	Returned bool
	// DisconnectedFor is how long no agent has served the account.
	DisconnectedFor time.Duration
	// TimerExpired is true if the timer of the account's current state has expired.
	TimerExpired bool
	// CountByPlacement returns the number of accounts in each placement. A nil function means that all placements are
	// empty.
	CountByPlacement func() map[string]int
}

// NextEvent returns the next event for an account, and reports whether there is one.
func NextEvent(a Account, obs Observation) (Event, bool) {
	if a.State.isAssigned() && a.Zone != "" && a.Placement != directory.ZonePlacementKey(a.Zone) {
		if e, _ := choosePlacement(a, obs); e.Kind == PlacementChosen { // The account's zone has changed.
			return e, true
		}
	}
	if !obs.Connected && (a.State == Active || a.State == Orphaned) {
		if placement := findLastAgentPlacement(a, obs); placement != "" {
			return Event{Kind: PlacementChosen, Placement: placement}, true
		}
	}
	if a.State == Activating && obs.Connected && isServedByOtherPlacement(a, obs) {
		obs.Connected = false // Only an agent of the previous placement serves the account, which does not count.
	}
	if obs.Connected && obs.DeclaredRevision == a.Revision && a.State != Active || a.State == Active && obs.Connected &&
		obs.DeclaredRevision == a.Revision && (a.Reason != "" || a.PreviousRevision != 0 ||
		a.Agent != obs.DeclaringAgent) {
		if t := transitions[a.State][AccountServed]; t.nextState != "" {
			return Event{Kind: AccountServed, Agent: obs.DeclaringAgent, Revision: obs.DeclaredRevision}, true
		}
	}
	rejected := Event{Kind: AssignmentRejected, Reason: obs.RejectionReason, ReasonCode: obs.RejectionCode,
		Revision: a.Revision}
	switch a.State {
	case ToMigrate:
		return choosePlacement(a, obs)
	case Activating:
		if obs.RejectionReason != "" {
			return rejected, true
		}
	case Orphaned:
		if obs.Connected && a.PreviousRevision != 0 && obs.DeclaredRevision == a.PreviousRevision {
			return Event{Kind: AccountServed, Agent: obs.DeclaringAgent, Revision: obs.DeclaredRevision}, true
		}
		// The account was changed, and no agent is connected that could report why it is not served.
		needsReason := a.PreviousRevision != 0 && a.Reason == "" &&
			!slices.ContainsFunc(obs.Agents, func(agent store.Agent) bool {
				return agent.Placement == a.Placement
			})
		returnChanged := obs.Returned != (a.ReasonCode == reasoncode.Released)
		code, reason := orphanedReason(a, obs)
		eligibilityChanged := (code == reasoncode.NoEligibleAgent) != (a.ReasonCode == reasoncode.NoEligibleAgent)
		mayHaveNewReason := obs.RejectionReason != "" || needsReason || returnChanged || eligibilityChanged
		if mayHaveNewReason && a.Reason != reason {
			return Event{Kind: AssignmentRejected, Reason: reason, ReasonCode: code, Revision: a.Revision}, true
		}
		if !obs.TimerExpired {
			return Event{}, false
		}
		a.FailedPlacements = []string{a.Placement}
		e, _ := choosePlacement(a, obs)
		if e.Kind == NoEligibleAgent {
			e.Reason, e.ReasonCode = cmp.Or(a.Reason, e.Reason), cmp.Or(a.ReasonCode, e.ReasonCode)
		}
		return e, true
	case Active:
		switch {
		case obs.Connected && obs.RejectionReason != "" && obs.DeclaredRevision != a.Revision:
			return rejected, true
		case obs.Connected || obs.DisconnectedFor < AgentReconnectTimeout:
			return Event{}, false
		}
		code, reason := orphanedReason(a, obs)
		return Event{Kind: AgentsLost, Reason: reason, ReasonCode: code}, true
	}
	return Event{Kind: TimerExpired}, obs.TimerExpired && transitions[a.State][TimerExpired].nextState != ""
}

// findLastAgentPlacement returns the current placement of the agent that last served an account, so that the account
// can follow that agent. An agent without a zone is placed by its identity, so a new token gives it a new placement.
//
// It returns "" if the account's own placement still has agents. It also returns "" if the agent is disconnected or not
// eligible.
func findLastAgentPlacement(a Account, obs Observation) string {
	if slices.ContainsFunc(obs.Agents, func(agent store.Agent) bool { return agent.Placement == a.Placement }) {
		return ""
	}
	i := slices.IndexFunc(obs.Agents, func(agent store.Agent) bool {
		return agent.Name == a.Agent && isEligible(a, agent)
	})
	if i < 0 {
		return ""
	}
	return obs.Agents[i].Placement
}

// isServedByOtherPlacement reports whether the agent that last declared an account is outside the account's placement.
func isServedByOtherPlacement(a Account, obs Observation) bool {
	inPlacement := func(agent store.Agent) bool {
		return agent.Name == obs.DeclaringAgent && agent.Placement == a.Placement
	}
	return !slices.ContainsFunc(obs.Agents, inPlacement) &&
		slices.ContainsFunc(obs.Agents, func(agent store.Agent) bool {
			return agent.Name == obs.DeclaringAgent
		})
}

// orphanedReason returns the reason why no agent serves an account that Clouddriver lists.
func orphanedReason(a Account, obs Observation) (reasoncode.Code, string) {
	const notServed = "no agent serves the account, so operations fail (cached resources are kept): "
	if obs.Returned {
		return reasoncode.Released, fmt.Sprintf("it was released to Clouddriver's own polling; "+
			`run "fairlead account resume %s" to return it to its agent`, shell.Quote(a.Name))
	}
	if obs.RejectionReason != "" {
		return obs.RejectionCode, notServed + obs.RejectionReason
	}
	if agents := findUnauthorizedAgents(a, obs.Agents); len(agents) > 0 {
		return reasoncode.NoEligibleAgent, notServed + noAgentReason(a, agents)
	}
	return reasoncode.Disconnected, fmt.Sprintf(
		"no agent is connected for %s; cached resources are kept, but operations fail until an agent reconnects",
		a.Placement)
}

// findUnauthorizedAgents returns the agents that a user would expect to serve an account, but whose identities do not
// allow that. It returns nil if any agent is eligible.
func findUnauthorizedAgents(a Account, agents []store.Agent) (unauthorized []store.Agent) {
	for _, agent := range agents {
		if isEligible(a, agent) {
			return nil
		}
		isExpected := agent.Zone == a.Zone
		if a.Zone == "" {
			isExpected = agent.Placement == a.Placement || glob.MatchAny(agent.AccountPatterns, a.Name)
		}
		if isExpected {
			unauthorized = append(unauthorized, agent)
		}
	}
	return unauthorized
}

func (obs Observation) countAccountsIn(placement string) int {
	if obs.CountByPlacement == nil {
		return 0
	}
	return obs.CountByPlacement()[placement]
}

// choosePlacement selects an eligible placement that is not in a.FailedPlacements. It prefers the account's last
// placement, and then the placement with the fewest accounts per agent. Ties are broken by name.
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
		if load := float64(obs.countAccountsIn(placement)) / float64(agents[placement]); load < minLoad {
			best, minLoad = placement, load
		}
	}
	if best != "" {
		return Event{Kind: PlacementChosen, Placement: best}, true
	}
	e := Event{Kind: NoEligibleAgent}
	if len(a.FailedPlacements) == 0 {
		e.Reason, e.ReasonCode = noAgentReason(a, obs.Agents), reasoncode.NoEligibleAgent
	}
	return e, true
}

// countAgentsByPlacement returns the number of agents in each placement.
func countAgentsByPlacement(agents []store.Agent) map[string]int {
	count := make(map[string]int, len(agents))
	for _, agent := range agents {
		count[agent.Placement]++
	}
	return count
}

// eligiblePlacements returns the sorted placements that have an agent eligible for the account.
func eligiblePlacements(a Account, agents []store.Agent) []string {
	var list []string
	for _, agent := range agents {
		if isEligible(a, agent) {
			list = append(list, agent.Placement)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// isEligible reports whether an agent's identity and zone allow it to serve the account.
func isEligible(a Account, agent store.Agent) bool {
	return (a.Zone == "" || agent.Zone == a.Zone) && isAuthorized(a, agent)
}

// isAuthorized reports whether an agent's identity may receive the account's kubeconfig.
func isAuthorized(a Account, agent store.Agent) bool {
	if agent.OwnAccountsOnly {
		return false
	}
	return glob.MatchAny(agent.AccountPatterns, a.Name) && (a.IsTeamOwned || len(agent.IssuerPatterns) == 0)
}

// noAgentReason explains why no agent is eligible for the account, and how to fix that.
func noAgentReason(a Account, agents []store.Agent) string {
	var zones []string
	for _, agent := range agents {
		if isAuthorized(a, agent) {
			zones = append(zones, fmt.Sprintf("%q", agent.Zone))
		}
	}
	slices.Sort(zones)
	isLimited := func(agent store.Agent) bool {
		isInZone := a.Zone == "" || agent.Zone == a.Zone
		return agent.OwnAccountsOnly && isInZone && glob.MatchAny(agent.AccountPatterns, a.Name)
	}
	switch {
	case len(agents) == 0:
		return "no agent is connected"
	case slices.ContainsFunc(agents, isLimited):
		return fmt.Sprintf("the agent for account %q %s; connect an agent with another token and configuration",
			a.Name, identity.OwnAccountsOnlyReason)
	case len(zones) == 0 && slices.ContainsFunc(agents, func(agent store.Agent) bool {
		return glob.MatchAny(agent.AccountPatterns, a.Name)
	}):
		return fmt.Sprintf("the agents for account %q have tokens from a team, which did not supply its kubeconfig; "+
			"an operator or account-manager must create an agent's enrollment token", a.Name)
	case len(zones) > 0:
		return fmt.Sprintf("no agent is connected in zone %q; the agents authorized for account %q are in zone %s",
			a.Zone, a.Name, strings.Join(slices.Compact(zones), ", "))
	}
	return fmt.Sprintf("none of the connected agents is authorized for account %q; "+
		`create an enrollment token for an agent with "fairlead token create --accounts %s"`, a.Name, shell.Quote(a.Name))
}
