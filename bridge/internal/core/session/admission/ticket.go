package admission

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/session/capacity"
	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Ticket is the place of one session in a Controller, whose lock guards it.
type Ticket struct {
	controller *Controller
	subject    string
	// ledgerEntry is nil unless the session is admitted.
	ledgerEntry *capacity.Agent
	isClosed    bool
}

// SizeOfAgent returns the key and the size of an agent that declares accounts.
func SizeOfAgent(id identity.Identity, accounts []*linkv1.Account) capacity.Agent {
	accounts = accounts[:min(len(accounts), limits.AccountsPerAgent)] // The state machine rejects more.
	agent := capacity.Agent{Key: capacity.AgentKey{Subject: id.Subject()}, Accounts: len(accounts)}
	for _, account := range accounts {
		name := account.GetName()
		isFirst := agent.Key.Account == "" || name < agent.Key.Account
		if isFirst && len(name) <= limits.AccountNameBytes && id.Allows(name) {
			agent.Key = capacity.AgentKey{Account: name}
		}
	}
	return agent
}

// Admit waits for the rate limit, and records the session in the ledger if the bridge has room. ctx must end with the
// session.
func (t *Ticket) Admit(ctx context.Context, agent capacity.Agent) *RetryError {
	c := t.controller
	if !c.hasRoomFor(agent) {
		return c.rejectForCapacity(agent)
	}
	if c.rateLimiter.wait(ctx, t.subject) != nil {
		return ErrBusy
	}
	if t.tryAdmit(agent) {
		c.opts.OnChange()
		return nil
	}
	if ctx.Err() != nil {
		return ErrBusy
	}
	return c.rejectForCapacity(agent)
}

func (c *Controller) hasRoomFor(agent capacity.Agent) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ledger.CanAdmit(c.limits, agent)
}

// tryAdmit records the session in the ledger, unless the session has ended or the bridge has no room.
func (t *Ticket) tryAdmit(agent capacity.Agent) bool {
	c := t.controller
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.isClosed || !c.ledger.CanAdmit(c.limits, agent) {
		return false
	}
	t.ledgerEntry = &agent
	c.ledger.Add(agent)
	c.admittedCount.Add(1)
	t.endPending()
	return true
}

// Resize records that an admitted agent has declared other accounts. It fails only if the agent was admitted without a
// size and does not fit, because a bridge does not evict an agent that grows.
func (t *Ticket) Resize(agent capacity.Agent) *RetryError {
	if t.tryResize(agent) {
		return nil
	}
	return t.controller.rejectForCapacity(agent)
}

func (t *Ticket) tryResize(agent capacity.Agent) bool {
	c := t.controller
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.ledgerEntry == nil {
		return true
	}
	c.ledger.Remove(*t.ledgerEntry)
	isAllowed := !t.ledgerEntry.IsUnknown() || c.ledger.CanAdmit(c.limits, agent)
	if isAllowed {
		t.ledgerEntry = &agent
	}
	c.ledger.Add(*t.ledgerEntry)
	return isAllowed
}

// Close records the end of the session, and reports whether the session was admitted. It must be called exactly once.
func (t *Ticket) Close() (wasAdmitted bool) {
	c := t.controller
	defer c.opts.OnChange()
	c.mu.Lock()
	defer c.mu.Unlock()
	t.isClosed = true
	decrement(c.sessionsPerIdentity, t.subject)
	if t.ledgerEntry == nil {
		t.endPending()
		return false
	}

	c.ledger.RemoveAndReserve(*t.ledgerEntry, time.Now())
	t.ledgerEntry = nil
	c.admittedCount.Add(-1)
	return true
}

// endPending removes the ticket from the counts of pending sessions. The caller holds the Controller's lock.
func (t *Ticket) endPending() {
	decrement(t.controller.pendingPerIdentity, t.subject)
	t.controller.pendingCount--
}

// decrement lowers a count, and deletes its entry at zero.
func decrement(counts map[string]int, key string) {
	counts[key]--
	if counts[key] == 0 {
		delete(counts, key)
	}
}
