package capacity

import "time"

// This file gives the room of standby replicas to an account's first agent.

// unservedKey returns the key of the room that standbys yield to an agent. It differs from the key of a displaced
// standby, which therefore cannot take the room back.
func (a Agent) unservedKey() AgentKey { return AgentKey{Account: a.Unserved} }

// AwaitsStandbys reports whether standbys are closing their sessions to make room for an agent.
func (l *Ledger) AwaitsStandbys(agent Agent) bool {
	return l.reservations[l.reservationKey(agent)].occupants > 0
}

// CountToDisplace returns how many of the standbys, in order, must leave for a first agent, or 0 if that does not help.
//
// Standbys may have used the surge that is meant for replacements. A first agent therefore needs only as much room as
// it takes, but the agents that are not standbys must fit without the surge.
func (l *Ledger) CountToDisplace(limits Limits, agent Agent, standbys []Agent) int {
	before := l.open.Add(l.reserved)
	after := before.subtract(l.reservations[l.reservationKey(agent)].load).Add(agent.Load())
	count := 0
	for i, standby := range standbys {
		after = after.subtract(standby.Load())
		hasNotGrown := after.Sessions <= before.Sessions && after.bytes() <= before.bytes()
		isEnough := hasNotGrown || limits.fits(after)
		if isEnough && count == 0 {
			count = i + 1
		}
	}
	if !limits.fits(after) {
		return 0
	}
	return count
}

// Displace turns the room of standbys into a reservation for a first agent. Call Vacate when each has disconnected.
func (l *Ledger) Displace(standbys []Agent, agent Agent, now time.Time) {
	for _, standby := range standbys {
		l.Remove(standby)
	}
	l.release(l.reservationKey(agent))
	l.reservations[agent.unservedKey()] = reservation{load: agent.Load(), expiresAt: now.Add(ReservationTTL),
		occupants: len(standbys)}
	l.reserved = l.reserved.Add(agent.Load())
}

// Vacate records that one of the standbys that were displaced for an agent has disconnected.
func (l *Ledger) Vacate(agent Agent, now time.Time) {
	r := l.reservations[agent.unservedKey()]
	if r.occupants == 0 {
		return
	}
	r.occupants--
	r.heldUntil = now.Add(searchPeriod)
	l.reservations[agent.unservedKey()] = r
}
