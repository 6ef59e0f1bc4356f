package capacity

import "time"

// ReservationTTL is how long a bridge keeps room for an agent after its session has ended. It allows for a pod that is
// recreated on a new node, and for attempts that reach other bridges.
const ReservationTTL = 5 * time.Minute

// AgentKey identifies an agent across its sessions and pods. Replicas have the same key.
type AgentKey struct {
	// Subject is the authenticated identity. It is set only without an Account, so that a new token keeps the key.
	Subject string
	// Account is the alphabetically first account that the agent may serve, or empty if there is none.
	Account string
}

// Agent is the key and the size of one session's agent. The zero value is an agent whose accounts follow its Hello.
type Agent struct {
	Key      AgentKey
	Accounts int
	// Unserved is an account that no other agent serves or declares. It is empty unless this is its first agent.
	Unserved string
}

// IsUnknown reports whether the agent's accounts have not arrived yet.
func (a Agent) IsUnknown() bool { return a == Agent{} }

// Load returns the load of the agent's session.
func (a Agent) Load() Load { return Load{Sessions: 1, Accounts: a.Accounts} }

type reservation struct {
	load      Load
	expiresAt time.Time
	// occupants counts the displaced standbys that are still connected. Until it is zero, the room cannot be used.
	occupants int
	// heldUntil keeps the room for an account that does not exist yet.
	heldUntil time.Time
}

// Ledger tracks the sessions and reservations of one bridge. Reservations count toward the limits, which bounds them.
type Ledger struct {
	open, reserved Load
	openByKey      map[AgentKey]Load
	reservations   map[AgentKey]reservation
}

// NewLedger returns an empty Ledger.
func NewLedger() *Ledger {
	return &Ledger{openByKey: map[AgentKey]Load{}, reservations: map[AgentKey]reservation{}}
}

// Loads returns the load of the open sessions, and the load that is reserved for disconnected agents.
func (l *Ledger) Loads() (open, reserved Load) { return l.open, l.reserved }

// HasUnknownAgent reports whether a session has yet to send its accounts.
func (l *Ledger) HasUnknownAgent() bool { return l.openByKey[AgentKey{}].Sessions > 0 }

// CanAdmit reports whether the bridge has room for a new session of an agent.
func (l *Ledger) CanAdmit(limits Limits, agent Agent) bool {
	if agent.IsUnknown() {
		// Only its accounts will show whether the agent has a reservation or replaces another agent.
		mayHaveReservation := l.openByKey[agent.Key].Sessions < len(l.reservations)
		return mayHaveReservation || limits.allowsSurge(l.open.Add(l.reserved))
	}

	own, isReserved := l.reservations[l.reservationKey(agent)]
	if own.occupants > 0 {
		return false
	}
	if isReserved && agent.Accounts <= own.load.Accounts {
		return true
	}

	others := l.open.Add(l.reserved).subtract(own.load)
	// A rolling update stops the old pod only after the new pod has connected.
	replicas, isConnected := l.openByKey[agent.Key]
	isReplacement := isConnected && agent.Accounts <= replicas.average().Accounts
	if isReplacement {
		return limits.allowsSurge(others)
	}
	return limits.fits(others.Add(agent.Load()))
}

// reservationKey returns the key of the room that standbys have yielded to an agent, or else the agent's key.
func (l *Ledger) reservationKey(agent Agent) AgentKey {
	if _, isReserved := l.reservations[agent.unservedKey()]; isReserved {
		return agent.unservedKey()
	}
	return agent.Key
}

// Add records a session, which uses up the agent's reservation.
func (l *Ledger) Add(agent Agent) {
	l.release(l.reservationKey(agent))
	l.openByKey[agent.Key] = l.openByKey[agent.Key].Add(agent.Load())
	l.open = l.open.Add(agent.Load())
}

// Remove reverts Add, without reserving room.
func (l *Ledger) Remove(agent Agent) {
	l.open = l.open.subtract(agent.Load())
	l.openByKey[agent.Key] = l.openByKey[agent.Key].subtract(agent.Load())
	if l.openByKey[agent.Key].Sessions == 0 {
		delete(l.openByKey, agent.Key)
	}
}

// RemoveAndReserve is like Remove, but keeps the room if the agent has accounts and no other session.
func (l *Ledger) RemoveAndReserve(agent Agent, now time.Time) {
	l.Remove(agent)
	if agent.Key.Account == "" || l.openByKey[agent.Key].Sessions > 0 {
		return
	}
	if _, isReserved := l.reservations[agent.Key]; isReserved {
		return
	}
	l.reservations[agent.Key] = reservation{load: agent.Load(), expiresAt: now.Add(ReservationTTL)}
	l.reserved = l.reserved.Add(agent.Load())
}

// Prune releases the reservations that have expired, or whose account no longer waits for its agent.
func (l *Ledger) Prune(now time.Time, isWaiting func(account string) bool) {
	for key, r := range l.reservations {
		if r.occupants > 0 || now.Before(r.heldUntil) {
			continue
		}
		if now.After(r.expiresAt) || !isWaiting(key.Account) {
			l.release(key)
		}
	}
}

func (l *Ledger) release(key AgentKey) {
	l.reserved = l.reserved.subtract(l.reservations[key].load)
	delete(l.reservations, key)
}
