package session

import (
	"cmp"
	"slices"
)

// This file chooses where drained agents are redirected: to the least loaded bridges among those that have their own
// address for agents (agents.own in the bridge configuration).

// maxDestinations limits the number of bridge addresses that are sent to one agent.
const maxDestinations = 3

// destinations distributes drained agents over the least loaded bridges.
type destinations []destination

type destination struct {
	address  string
	sessions int
}

// next returns the addresses for the next agent, least loaded first, and counts the agent toward the first. If the
// result is empty, the agent uses its configured address.
func (d destinations) next() (addresses []string) {
	slices.SortStableFunc(d, func(a, b destination) int { return cmp.Compare(a.sessions, b.sessions) })
	for _, dest := range d[:min(len(d), maxDestinations)] {
		addresses = append(addresses, dest.address)
	}
	if len(d) > 0 {
		d[0].sessions++
	}
	return addresses
}

// destinations returns the other live bridges that advertise an address for agents.
func (s *Service) destinations() (d destinations) {
	sessions := s.peerSessionCounts()
	for _, b := range s.cfg.Directory.OtherBridges() {
		if b.Agents != "" {
			d = append(d, destination{b.Agents, sessions[b.Name]})
		}
	}
	return d
}

// peerSessionCounts returns the number of sessions on each other live bridge.
func (s *Service) peerSessionCounts() map[string]int {
	sessions := map[string]int{}
	for _, a := range s.cfg.Directory.Agents() {
		sessions[a.Bridge]++
	}
	count := map[string]int{}
	for _, b := range s.cfg.Directory.OtherBridges() {
		count[b.Name] = sessions[b.Name]
	}
	return count
}
