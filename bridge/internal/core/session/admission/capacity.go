package admission

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/session/capacity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// RefreshInterval is how often Refresh must be called.
const RefreshInterval = 5 * time.Second

// capacityWarningDelay is how long a warning must last to be a problem. Until its heartbeat times out, a killed bridge
// still reports the agents that have moved to other bridges, so they count twice.
const capacityWarningDelay = store.BridgeHeartbeatTimeout + 2*RefreshInterval

// Capacity returns the limits and the load of this bridge.
func (c *Controller) Capacity() capacity.Report {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.capacityLocked()
}

func (c *Controller) capacityLocked() capacity.Report {
	r := capacity.Report{Bridge: c.opts.BridgeName, Limits: c.limits}
	r.Open, r.Reserved = c.ledger.Loads()
	r.Rejected = c.waitlist.Rejected()
	return r
}

// Findings returns the result of the capacity check for all bridges. It reads only memory.
func (c *Controller) Findings() []problem.Finding {
	c.mu.Lock()
	defer c.mu.Unlock()
	isLasting := !c.capacityProblemSince.IsZero() && time.Since(c.capacityProblemSince) >= capacityWarningDelay
	findings := capacity.Check(c.allCapacitiesLocked())
	for i, f := range findings {
		findings[i].IsNote = f.Level == problem.Warning && !isLasting
	}
	return findings
}

func (c *Controller) allCapacitiesLocked() []capacity.Report {
	return append(slices.Clone(c.peerReports), c.capacityLocked())
}

// recordNoRoom records that no bridge has room for an agent.
func (c *Controller) recordNoRoom(agent capacity.Agent) {
	account := c.waitlistState(agent.Key.Account)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waitlist.Add(agent, account, time.Now())
}

func (c *Controller) waitlistState(account string) capacity.AccountState {
	state := capacity.AccountState{Exists: c.opts.Accounts.Has(account)}
	for _, agent := range c.opts.Directory.Sessions(account) {
		state.SessionIDs = append(state.SessionIDs, agent.SessionID)
	}
	return state
}

// peerCapacities returns the reports of the other bridges at the last Refresh.
func (c *Controller) peerCapacities() []capacity.Report {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.peerReports)
}

// Refresh follows the size of the fleet and the reports of the other bridges, and releases obsolete reservations.
func (c *Controller) Refresh(now time.Time, reports []capacity.Report) {
	defer c.opts.OnChange()
	fleetAccounts := c.opts.Accounts.Len()
	serving := capacity.Serving(reports)
	hasRoomElsewhere := slices.ContainsFunc(serving, func(r capacity.Report) bool { return r.Room() > 0 })

	c.mu.Lock()
	defer c.mu.Unlock()
	c.limits.FleetAccounts = fleetAccounts
	c.peerReports = reports
	c.hasRoomElsewhere = hasRoomElsewhere
	c.ledger.Prune(now, c.isWaitingForAgent)
	c.hasStandby = c.isOutOfRoom() && len(c.listStandbys()) > 0
	c.waitlist.Prune(now, c.allCapacitiesLocked(), c.waitlistState)

	if !slices.ContainsFunc(capacity.Check(c.allCapacitiesLocked()), problem.Finding.IsProblem) {
		c.capacityProblemSince = time.Time{}
	} else if c.capacityProblemSince.IsZero() {
		c.capacityProblemSince = now
	}
}

// isOutOfRoom reports whether neither this bridge nor another one has room. The caller holds c.mu.
func (c *Controller) isOutOfRoom() bool { return !c.hasRoomElsewhere && c.capacityLocked().Room() == 0 }

// isWaitingForAgent reports whether an account exists and has no session on any bridge.
func (c *Controller) isWaitingForAgent(account string) bool {
	return c.opts.Accounts.Has(account) && len(c.opts.Directory.Sessions(account)) == 0
}

// IsFull reports whether load balancers should send new agents elsewhere. If no bridge has memory left, all bridges
// stay reachable for the agents that return or are replaced.
func (c *Controller) IsFull() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.capacityLocked()
	if r.Limits.ExceedsMaxSessions(r.Open.Sessions + 1) {
		return !c.hasStandby // A first agent must be able to reach a standby's room.
	}
	if r.Reserved.Sessions > 0 {
		return false // An agent must be able to reach its reservation.
	}
	return c.hasRoomElsewhere && r.Room() == 0
}

func (c *Controller) registerLimitMetric(r prometheus.Registerer) {
	if r == nil {
		return
	}
	r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "sessions_limit",
		Help:      "Agents that this bridge can hold, given its memory limit and agents.maximumSessions. 0 means no limit.",
	}, func() float64 { return float64(c.Capacity().SessionLimit()) }))
}
