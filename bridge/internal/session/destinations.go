package session

import (
	"cmp"
	"slices"
)

// This file chooses the bridges to which a drained agent is redirected. Only bridges that have their own address for
// agents (agents.own in the bridge configuration) are candidates. The least loaded bridges come first.

// maxRedirectTargets limits the number of bridge addresses that are sent to one agent.
const maxRedirectTargets = 3

// redirectTargets is the list of bridges to which drained agents can be redirected.
type redirectTargets []redirectTarget

type redirectTarget struct {
	address      string
	sessionCount int
}

// next returns the bridge addresses for the next drained agent, least loaded first. It increments the session count of
// the least loaded bridge, so that successive calls spread the agents. If the result is empty, the agent uses its
// configured address.
func (d redirectTargets) next() (addresses []string) {
	slices.SortStableFunc(d, func(a, b redirectTarget) int { return cmp.Compare(a.sessionCount, b.sessionCount) })
	for _, dest := range d[:min(len(d), maxRedirectTargets)] {
		addresses = append(addresses, dest.address)
	}
	if len(d) > 0 {
		d[0].sessionCount++
	}
	return addresses
}

// listRedirectTargets returns the other running bridges that advertise an address for agents.
func (s *Service) listRedirectTargets() (d redirectTargets) {
	sessions := s.peerSessionCounts()
	for _, b := range s.cfg.Directory.OtherBridges() {
		if b.AgentAddress != "" {
			d = append(d, redirectTarget{b.AgentAddress, sessions[b.Name]})
		}
	}
	return d
}

// peerSessionCounts returns the number of sessions on each other live bridge.
func (s *Service) peerSessionCounts() map[string]int {
	count := s.cfg.Directory.SessionCounts()
	delete(count, s.cfg.BridgeName)
	return count
}
