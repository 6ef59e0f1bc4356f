package session

import (
	"cmp"
	"slices"
)

// This file says where agents go that this bridge sends away: to the bridges that have fewest, as far as agents reach
// these by addresses of their own (agents.own in their configuration).

// maximumDestinations bounds how many bridges one agent is told.
const maxDestinations = 3

// destinations gives each agent in turn the bridges that have fewest by then.
type destinations []destination

type destination struct {
	address  string
	sessions int
}

// next is where the next agent goes, the best first; none: to what it is configured with.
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

// destinations are the other bridges that live and have told where agents reach them.
func (s *Service) destinations() (d destinations) {
	sessions := s.peerSessionCounts()
	for _, b := range s.cfg.Directory.Others() {
		if b.Agents != "" {
			d = append(d, destination{b.Agents, sessions[b.Name]})
		}
	}
	return d
}

// elsewhere counts the sessions of each other bridge that lives.
func (s *Service) peerSessionCounts() map[string]int {
	sessions := map[string]int{}
	for _, a := range s.cfg.Directory.Agents() {
		sessions[a.Bridge]++
	}
	count := map[string]int{}
	for _, b := range s.cfg.Directory.Others() {
		count[b.Name] = sessions[b.Name]
	}
	return count
}
