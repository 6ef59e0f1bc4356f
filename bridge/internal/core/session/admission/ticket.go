package admission

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/session/capacity"
	"github.com/fairlead/fairlead/internal/accountname"
	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Session is the session of a Ticket. Only ID is called under the Controller's lock.
type Session interface {
	ID() string
	// IsBusy reports whether the session has operations in progress.
	IsBusy() bool
	Drain(to []string, reason string)
}

// Ticket is the place of one session in a Controller, whose lock guards it.
type Ticket struct {
	controller *Controller
	session    Session
	subject    string
	// declaration is nil unless the session is admitted. sequence is its position in the order of admissions.
	declaration *Declaration
	sequence    uint64
	// displacedBy is the first agent that gets the session's room. A displaced session is no longer in the ledger.
	displacedBy          *capacity.Agent
	isDraining, isClosed bool
	// isTooLarge is true if the accounts that followed the Hello did not fit.
	isTooLarge bool
}

// Declaration is what admission knows about an agent's accounts. The zero value means that they follow its Hello.
type Declaration struct {
	capacity.Agent

	// names are the declared accounts that the agent's identity may serve.
	names []string
}

// NewDeclaration returns the key, the size and the names of an agent that declares accounts.
func NewDeclaration(id identity.Identity, accounts []*linkv1.Account) Declaration {
	accounts = accounts[:min(len(accounts), limits.AccountsPerAgent)] // The state machine rejects more.
	d := Declaration{Agent: capacity.Agent{Key: capacity.AgentKey{Subject: id.Subject()}, Accounts: len(accounts)}}
	for _, account := range accounts {
		name := account.GetName()
		if accountname.Validate(name) != nil || !id.Allows(name) {
			continue
		}
		d.names = append(d.names, name)
		if d.Key.Account == "" || name < d.Key.Account {
			d.Key = capacity.AgentKey{Account: name}
		}
	}
	return d
}

// Admit waits for the rate limit, and records the session in the ledger if the bridge has room. ctx must end with the
// session.
func (t *Ticket) Admit(ctx context.Context, d Declaration) *RetryError {
	c := t.controller
	if !c.hasRoomFor(d) {
		return c.rejectForCapacity(d)
	}
	if c.rateLimiter.wait(ctx, t.subject) != nil {
		return ErrBusy
	}
	if t.tryAdmit(d) {
		c.opts.OnChange()
		return nil
	}
	if ctx.Err() != nil {
		return ErrBusy
	}
	return c.rejectForCapacity(d)
}

func (c *Controller) hasRoomFor(d Declaration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.canAdmit(c.withUnservedAccount(d))
}

// canAdmit reports whether a new session fits. The caller holds c.mu.
func (c *Controller) canAdmit(agent capacity.Agent) bool {
	// Only its accounts will show whether an unknown agent may displace a standby, so one at a time may send them.
	mayBeFirstAgent := agent.IsUnknown() && c.hasStandby && !c.ledger.HasUnknownAgent()
	return mayBeFirstAgent || c.ledger.CanAdmit(c.limits, agent)
}

// tryAdmit records the session in the ledger, unless the session has ended or the bridge has no room.
func (t *Ticket) tryAdmit(d Declaration) bool {
	c := t.controller
	c.mu.Lock()
	defer c.mu.Unlock()
	agent := c.withUnservedAccount(d)
	if t.isClosed || !c.canAdmit(agent) {
		return false
	}

	c.lastSequence++
	t.sequence = c.lastSequence
	t.declaration = &d
	c.ledger.Add(agent)
	c.index(t)
	c.admittedCount.Add(1)
	t.endPending()
	return true
}

// Resize records that an admitted agent has declared other accounts. It fails only if the agent was admitted without a
// size and does not fit, because a bridge does not evict an agent that grows.
func (t *Ticket) Resize(d Declaration) *RetryError {
	if t.tryResize(d) {
		return nil
	}
	return t.controller.rejectForCapacity(d)
}

// tryResize records the new accounts. If they do not fit, the session must end, and leaves the ledger immediately.
func (t *Ticket) tryResize(d Declaration) bool {
	c := t.controller
	c.mu.Lock()
	defer c.mu.Unlock()
	if !t.isInLedger() {
		return true
	}

	c.ledger.Remove(t.declaration.Agent)
	agent := c.withUnservedAccount(d)
	if t.declaration.IsUnknown() && !c.ledger.CanAdmit(c.limits, agent) {
		t.isTooLarge = true
		return false
	}
	c.unindex(t)
	t.declaration = &d
	c.ledger.Add(agent)
	c.index(t)
	return true
}

func (t *Ticket) isInLedger() bool {
	return t.declaration != nil && t.displacedBy == nil && !t.isTooLarge
}

// MarkDraining records that the session is about to end, so that no replica is displaced in its favor.
func (t *Ticket) MarkDraining() {
	t.controller.mu.Lock()
	defer t.controller.mu.Unlock()
	t.isDraining = true
}

// Close records the end of the session, and reports whether the session was admitted. It must be called exactly once.
func (t *Ticket) Close() (wasAdmitted bool) {
	c := t.controller
	defer c.opts.OnChange()
	c.mu.Lock()
	defer c.mu.Unlock()
	t.isClosed = true
	decrement(c.sessionsPerIdentity, t.subject)
	if t.declaration == nil {
		t.endPending()
		return false
	}

	if t.displacedBy != nil {
		c.ledger.Vacate(*t.displacedBy, time.Now())
	}
	if t.isInLedger() {
		c.ledger.RemoveAndReserve(t.declaration.Agent, time.Now())
		c.unindex(t)
	}
	delete(c.ticketsBySession, t.session.ID())
	t.declaration = nil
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
