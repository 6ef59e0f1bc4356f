package directory

import (
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// This file returns parts of the result of Agents without copying the whole fleet.

// AgentsServing returns the agents that serve an account.
func (d *Directory) AgentsServing(account string) (agents []store.Agent) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, a := range d.remoteByAccount[account] {
		agents = append(agents, *a)
	}
	for _, s := range d.localByAccount[account] {
		agents = append(agents, s.toAgent())
	}
	return sortBySession(agents)
}

// AgentsNamed returns the agents whose name matches. The function matches must not block.
func (d *Directory) AgentsNamed(matches func(name string) bool) (agents []store.Agent) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, a := range d.remoteSessions {
		if !a.BridgeDead && matches(a.Name) {
			agents = append(agents, *a)
		}
	}
	for _, s := range d.localSessions {
		if matches(s.agent.Name) {
			agents = append(agents, s.toAgent())
		}
	}
	return sortBySession(agents)
}

// toAgent returns the session's agent with its current description and accounts. The caller holds Directory.mu.
func (s *localSession) toAgent() store.Agent {
	a := s.agent
	a.DescriptionJSON = s.description
	a.Accounts = slices.Sorted(maps.Keys(s.accounts))
	return a
}

func sortBySession(agents []store.Agent) []store.Agent {
	slices.SortFunc(agents, func(a, b store.Agent) int { return strings.Compare(a.SessionID, b.SessionID) })
	return agents
}
