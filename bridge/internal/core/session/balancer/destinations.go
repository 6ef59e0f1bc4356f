package balancer

import (
	"cmp"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/session/capacity"
)

// This file chooses the bridges to which a drained agent is redirected. Only bridges that have their own address for
// agents (the setting agents.directAddress) and room are candidates. The least loaded bridges come first.

// maxRedirectTargets limits the number of bridge addresses that are sent to one agent.
const maxRedirectTargets = 3

// Targets is the list of bridges to which drained agents can be redirected.
type Targets []redirectTarget

type redirectTarget struct {
	address      string
	sessionCount int
	// room is the number of further agents that the bridge accepts.
	room int
}

// Next returns the bridge addresses for the next drained agent, least loaded first. It increments the session count of
// the least loaded bridge, so that successive calls spread the agents. If the result is empty, the agent uses its
// configured address.
func (d Targets) Next() (addresses []string) {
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

// RedirectTargets returns the other running bridges that advertise an address for agents.
func (b *Balancer) RedirectTargets() (d Targets) {
	for _, p := range b.listPeers() {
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

func (b *Balancer) listPeers() (peers []peerBridge) {
	sessions := b.peerSessionCounts()
	for _, other := range b.opts.Directory.OtherBridges() {
		report := capacity.ParseReport(other.Name, other.Version, other.CapacityJSON)
		if report.IsUnknown {
			report.Open = capacity.Load{Sessions: sessions[other.Name], Accounts: sessions[other.Name]}
		}
		target := redirectTarget{address: other.AgentAddress, sessionCount: sessions[other.Name],
			room: report.Room()}
		peers = append(peers, peerBridge{redirectTarget: target, report: report})
	}
	return peers
}

// PeerReports returns the capacity of the other running bridges.
func (b *Balancer) PeerReports() (reports []capacity.Report) {
	for _, p := range b.listPeers() {
		reports = append(reports, p.report)
	}
	return reports
}

// peerSessionCounts returns the number of sessions on each other live bridge.
func (b *Balancer) peerSessionCounts() map[string]int {
	count := b.opts.Directory.SessionCounts()
	delete(count, b.opts.BridgeName)
	return count
}
