package session

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/session/capacity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// This file tracks the capacity of this bridge and the other bridges.

// capacityWarningDelay is how long a warning must last to be a problem. Until its heartbeat times out, a killed bridge
// still reports the agents that have moved to other bridges, so they count twice.
const capacityWarningDelay = store.BridgeHeartbeatTimeout + 2*balanceInterval

// Capacity returns the limits and the load of this bridge.
func (s *Service) Capacity() capacity.Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.capacityLocked()
}

func (s *Service) capacityLocked() capacity.Report {
	r := capacity.Report{Bridge: s.cfg.BridgeName, Limits: s.limits}
	r.Open, r.Reserved = s.ledger.Loads()
	r.Rejected = s.waitlist.Rejected()
	return r
}

// CapacityFindings returns the result of the capacity check for all bridges. It reads only memory.
func (s *Service) CapacityFindings() []problem.Finding {
	s.mu.Lock()
	defer s.mu.Unlock()
	isLasting := !s.capacityProblemSince.IsZero() && time.Since(s.capacityProblemSince) >= capacityWarningDelay
	findings := capacity.Check(s.allCapacitiesLocked())
	for i, f := range findings {
		findings[i].IsNote = f.Level == problem.Warning && !isLasting
	}
	return findings
}

func (s *Service) allCapacitiesLocked() []capacity.Report {
	return append(slices.Clone(s.peerReports), s.capacityLocked())
}

// recordNoRoom records that no bridge has room for an agent.
func (s *Service) recordNoRoom(agent capacity.Agent) {
	account := s.waitlistState(agent.Key.Account)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waitlist.Add(agent, account, time.Now())
}

func (s *Service) waitlistState(account string) capacity.AccountState {
	state := capacity.AccountState{Exists: s.cfg.Accounts.Has(account)}
	for _, agent := range s.cfg.Directory.Sessions(account) {
		state.SessionIDs = append(state.SessionIDs, agent.SessionID)
	}
	return state
}

// peerCapacities returns the reports of the other bridges at the last refreshCapacity.
func (s *Service) peerCapacities() []capacity.Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.peerReports)
}

// refreshCapacity follows the size of the fleet and the reports of other bridges, and releases obsolete reservations.
func (s *Service) refreshCapacity(now time.Time) {
	fleetAccounts := s.cfg.Accounts.Len()
	var reports []capacity.Report
	for _, p := range s.listPeers() {
		reports = append(reports, p.report)
	}
	serving := capacity.Serving(reports)
	hasRoomElsewhere := slices.ContainsFunc(serving, func(r capacity.Report) bool { return r.Room() > 0 })

	s.mu.Lock()
	defer s.mu.Unlock()
	s.limits.FleetAccounts = fleetAccounts
	s.peerReports = reports
	s.hasRoomElsewhere = hasRoomElsewhere
	s.ledger.Prune(now, s.isWaitingForAgent)
	s.waitlist.Prune(now, s.allCapacitiesLocked(), s.waitlistState)
	s.updateHealth()

	if !slices.ContainsFunc(capacity.Check(s.allCapacitiesLocked()), problem.Finding.IsProblem) {
		s.capacityProblemSince = time.Time{}
	} else if s.capacityProblemSince.IsZero() {
		s.capacityProblemSince = now
	}
}

// isWaitingForAgent reports whether an account exists and has no session on any bridge.
func (s *Service) isWaitingForAgent(account string) bool {
	return s.cfg.Accounts.Has(account) && len(s.cfg.Directory.Sessions(account)) == 0
}

// isFull reports whether load balancers should send new agents elsewhere. If no bridge has memory left, all bridges
// stay reachable for the agents that return or are replaced. The caller holds s.mu.
func (s *Service) isFull() bool {
	r := s.capacityLocked()
	if r.Limits.ExceedsMaxSessions(r.Open.Sessions + 1) {
		return true
	}
	if r.Reserved.Sessions > 0 {
		return false // An agent must be able to reach its reservation.
	}
	return s.hasRoomElsewhere && r.Room() == 0
}

func (s *Service) registerLimitMetric(r prometheus.Registerer) {
	if r == nil {
		return
	}
	r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "sessions_limit",
		Help:      "Agents that this bridge can hold, given its memory limit and agents.maximumSessions. 0 means no limit.",
	}, func() float64 { return float64(s.Capacity().SessionLimit()) }))
}
