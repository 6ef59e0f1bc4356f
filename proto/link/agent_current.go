package link

import "time"

// This file keeps a late watch from sweeping what it has not heard of yet. Rows that another process wrote before an
// attach can be newer than the records. Where both agree nothing is wrong. Where they differ, pages wait until the
// shell says that the type's records are as new as the attach (CatchUp). Links and logical rows follow from the rows of
// types, and are compared after them.

// catchUp asks the shell for what a type's records may lack, once. What follows from types is compared only when they
// are current.
func (acc *agentAccount) requestCatchUp(a *Agent, g *group) {
	g.caughtUp = g.caughtUp || !a.cfg.CatchesUp || !acc.isObjectGroup(g)
	if g.caughtUp || g.catchUpPending {
		return
	}
	g.catchUpPending = true
	a.emit(CatchUp{Account: acc.name, Type: g.key.typ, Since: g.catchUpTo})
}

// CaughtUp answers a CatchUp; since is what that said.
func (a *Agent) CaughtUp(now time.Time, account, typ string, since time.Time) {
	a.advanceClock(now)
	acc := a.accounts[account]
	if acc == nil {
		return
	}
	if g := acc.groups[groupKey{typ: typ}]; g != nil && g.catchUpPending && g.catchUpTo.Equal(since) {
		g.catchUpPending, g.caughtUp = false, true
		a.scheduleSend(acc)
	}
}

// isOfObjects tells whether a group is the rows of a kind, which follow from nothing else.
func (acc *agentAccount) isObjectGroup(g *group) bool {
	return g.key.rel == "" && !acc.logicalTypes[g.key.typ]
}

// followsCurrent tells whether everything is current that a group follows from: the rows of both ends of links, and
// those of all kinds for what is logical.
func (acc *agentAccount) dependenciesCaughtUp(g *group) bool {
	if acc.isObjectGroup(g) {
		return true
	}
	for _, endType := range []string{g.key.typ, g.key.rel} {
		if endType != "" && !acc.logicalTypes[endType] && !acc.isTypeCaughtUp(endType) {
			return false
		}
	}
	if acc.isLogical(g) {
		for typ := range acc.watchedTypes {
			if rows := acc.groups[groupKey{typ: typ}]; rows != nil && acc.isObjectGroup(rows) && acc.isNative(typ) &&
				!rows.caughtUp {
				return false
			}
		}
	}
	return true
}

// endIsCurrent tells whether the rows at an end of links are current. If nobody compares them, because the type is not
// watched, they are compared from now on.
func (acc *agentAccount) isTypeCaughtUp(typ string) bool {
	rows := acc.ensureGroup(groupKey{typ: typ})
	acc.scheduleIfLive(rows)
	return rows.caughtUp
}

// nextUnequal takes the first group out of the line whose pages may be sent, or that has to be compared again because
// it is not complete; nil: there is none.
func (acc *agentAccount) popResyncGroup() *group {
	for i, g := range acc.resyncQueue {
		if g.caughtUp || !acc.isLive(g) {
			acc.resyncQueue = append(acc.resyncQueue[:i:i], acc.resyncQueue[i+1:]...)
			return g
		}
	}
	return nil
}
