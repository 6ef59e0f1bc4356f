package session

import (
	"cmp"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/session/capacity"
)

// This file chooses the bridges to which a drained agent is redirected. Only bridges that have their own address for
// agents (the setting agents.directAddress) and room are candidates. The least loaded bridges come first.

// maxRedirectTargets limits the number of bridge addresses that are sent to one agent.
const maxRedirectTargets = 3

// redirectTargets is the list of bridges to which drained agents can be redirected.
type redirectTargets []redirectTarget

type redirectTarget struct {
	address      string
	sessionCount int
	// room is the number of further agents that the bridge accepts.
	room int
}

// next returns the bridge addresses for the next drained agent, least loaded first. It increments the session count of
// the least loaded bridge, so that successive calls spread the agents. If the result is empty, the agent uses its
// configured address.
func (d redirectTargets) next() (addresses []string) {
	slices.SortStableFunc(d, func(a, b redirectTarget) int { return cmp.Compare(a.sessionCount, b.sessionCount) })
	for i, target := range d {
		if target.room == 0 || len(addresses) == maxRedirectTargets {
			continue
		}
		if len(addresses) == 0 {
			d[i].sessionCount++
			d[i].room--
		}
		addresses = append(addresses, target.address)
	}
	return addresses
}

// listRedirectTargets returns the other running bridges that advertise an address for agents.
func (s *Service) listRedirectTargets() (d redirectTargets) {
	for _, p := range s.listPeers() {
		if p.address != "" {
			d = append(d, p.redirectTarget)
		}
	}
	return d
}

// peerBridge is another live bridge. Its address is empty unless it advertises an address for agents.
type peerBridge struct {
	redirectTarget

	report capacity.Report
}

func (s *Service) listPeers() (peers []peerBridge) {
	sessions := s.peerSessionCounts()
	for _, b := range s.cfg.Directory.OtherBridges() {
		report := capacity.ParseReport(b.Name, b.Version, b.CapacityJSON)
		if report.IsUnknown {
			report.Open = capacity.Load{Sessions: sessions[b.Name], Accounts: sessions[b.Name]}
		}
		target := redirectTarget{address: b.AgentAddress, sessionCount: sessions[b.Name], room: report.Room()}
		peers = append(peers, peerBridge{redirectTarget: target, report: report})
	}
	return peers
}

// peerSessionCounts returns the number of sessions on each other live bridge.
func (s *Service) peerSessionCounts() map[string]int {
	count := s.cfg.Directory.SessionCounts()
	delete(count, s.cfg.BridgeName)
	return count
}
