package admission

import (
	"cmp"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/session/capacity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// This file makes room for an account's first agent when no bridge has any.
//
// A session is a standby if its keeper serves all of its accounts. The keeper is the session that caches the first of
// those accounts. All bridges read that from the same fence, so two replicas never yield to each other. A displaced
// standby is not a first agent when it returns, so it displaces no other session.

// maxStandbySearchRate limits the searches per second, because each visits all sessions.
const maxStandbySearchRate = 50

const displacementReason = "the bridges are full, so this standby replica yields to an account that has no agent"

// withUnservedAccount returns an agent with its first account that has no other agent. The caller holds c.mu.
func (c *Controller) withUnservedAccount(d Declaration) capacity.Agent {
	agent := d.Agent
	for _, account := range d.names {
		if len(c.ticketsByAccount[account]) == 0 && len(c.opts.Directory.Sessions(account)) == 0 {
			agent.Unserved = account
			break
		}
	}
	return agent
}

// makeRoom drains standbys for a first agent, and reports whether the agent should retry soon.
func (c *Controller) makeRoom(d Declaration) bool {
	standbys, isAwaiting := c.findStandbysFor(d)
	if isAwaiting {
		return true
	}

	// A displaced agent cannot return, so it could not report the result of an operation that outlasts the drain.
	idle := slices.DeleteFunc(standbys, func(t *Ticket) bool { return t.session.IsBusy() })
	displaced := c.displace(d, idle)
	for _, t := range displaced {
		t.session.Drain(nil, displacementReason)
	}
	if len(displaced) > 0 {
		c.opts.OnChange()
	}
	return len(displaced) > 0 || len(idle) < len(standbys)
}

// findStandbysFor returns the standbys if d is a first agent. isAwaiting is true if others are already leaving for it.
func (c *Controller) findStandbysFor(d Declaration) (standbys []*Ticket, isAwaiting bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	agent := c.withUnservedAccount(d)
	if c.ledger.AwaitsStandbys(agent) {
		return nil, true
	}
	if agent.Unserved == "" || !c.standbySearches.Allow() {
		return nil, false
	}
	return c.listStandbys(), false
}

// displace reserves the room of as few candidates as possible for a first agent, and returns those candidates.
func (c *Controller) displace(d Declaration, candidates []*Ticket) []*Ticket {
	c.mu.Lock()
	defer c.mu.Unlock()
	agent := c.withUnservedAccount(d)
	if agent.Unserved == "" || c.ledger.AwaitsStandbys(agent) || c.ledger.CanAdmit(c.limits, agent) {
		return nil
	}

	var standbys []*Ticket
	var sizes []capacity.Agent
	for _, t := range candidates {
		if c.isStandby(t) {
			standbys = append(standbys, t)
			sizes = append(sizes, t.declaration.Agent)
		}
	}
	count := c.ledger.CountToDisplace(c.limits, agent, sizes)
	if count == 0 {
		return nil
	}

	c.ledger.Displace(sizes[:count], agent, time.Now())
	for _, t := range standbys[:count] {
		c.unindex(t)
		t.isDraining = true
		t.displacedBy = &agent
	}
	return standbys[:count]
}

// listStandbys returns the standbys, oldest first, because the newest may be the new pod of a rolling update. The
// caller holds c.mu.
func (c *Controller) listStandbys() (standbys []*Ticket) {
	for _, t := range c.ticketsBySession {
		if c.isStandby(t) {
			standbys = append(standbys, t)
		}
	}
	slices.SortFunc(standbys, func(a, b *Ticket) int { return cmp.Compare(a.sequence, b.sequence) })
	return standbys
}

// isStandby reports whether no account would lose its last agent with a session. The caller holds c.mu.
func (c *Controller) isStandby(t *Ticket) bool {
	if t.isClosed || t.isDraining || len(t.declaration.names) == 0 {
		return false
	}
	keeperID := c.findKeeper(t)
	if keeperID == t.session.ID() {
		return false
	}
	localKeeper := c.ticketsBySession[keeperID]
	if localKeeper != nil && localKeeper.isDraining {
		return false
	}

	for _, account := range t.declaration.names {
		sessions := c.opts.Directory.Sessions(account)
		if hasSession(sessions, keeperID) {
			continue
		}
		// Replicas also wait together for an account that is not accepted yet.
		isAwaitedByKeeper := slices.Contains(c.ticketsByAccount[account], localKeeper)
		if !isAwaitedByKeeper || hasSession(sessions, t.session.ID()) {
			return false
		}
	}
	return true
}

// findKeeper returns the ID of the session that caches the first account of a ticket. If there is none, the keeper is
// the first session on this bridge that has declared the account. The caller holds c.mu.
func (c *Controller) findKeeper(t *Ticket) string {
	account := t.declaration.Key.Account
	holder := c.opts.Directory.Fence(account).HolderInstance
	keeperID := ""
	for _, s := range c.opts.Directory.Sessions(account) {
		// The directory may also list the previous session of the same process.
		if s.InstanceID == holder && keeperID != t.session.ID() {
			keeperID = s.SessionID
		}
	}
	if keeperID != "" {
		return keeperID
	}
	return c.ticketsByAccount[account][0].session.ID()
}

func hasSession(sessions []*store.Agent, id string) bool {
	return slices.ContainsFunc(sessions, func(s *store.Agent) bool { return s.SessionID == id })
}

// index records the accounts of an admitted session. The caller holds c.mu.
func (c *Controller) index(t *Ticket) {
	c.ticketsBySession[t.session.ID()] = t
	for _, account := range t.declaration.names {
		c.ticketsByAccount[account] = append(c.ticketsByAccount[account], t)
	}
}

// unindex removes the accounts that index has recorded. The caller holds c.mu.
func (c *Controller) unindex(t *Ticket) {
	for _, account := range t.declaration.names {
		others := slices.DeleteFunc(c.ticketsByAccount[account], func(other *Ticket) bool { return other == t })
		if len(others) == 0 {
			delete(c.ticketsByAccount, account)
			continue
		}
		c.ticketsByAccount[account] = others
	}
}
