package link

import (
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file is the agent's side of audits. An audit only moves the time of a comparison, so a stale or lost audit
// cannot change a row. The deadlines belong to the agent process, and therefore outlast sessions and bridges.

// auditInterval returns how often the current bridge audits an account, or zero if it does not.
func (a *Agent) auditInterval() time.Duration {
	if a.session == nil {
		return 0
	}
	return a.session.auditInterval
}

// handleAudit compares the stored digests with the records. A difference may be only a change in flight, so it starts
// an ordinary comparison, which is ordered with the writes.
func (acc *agentAccount) handleAudit(a *Agent, audit *linkv1.Audit) {
	for _, stored := range audit.GetStored() {
		g := acc.groups[rowGroupKeyOf(stored.GetGroup())]
		if g == nil || g.stage != stageInSync {
			continue
		}

		own := g.digest(acc.records)
		if own.GetCount() != stored.GetCount() || own.GetXor() != stored.GetXor() {
			g.markDigestPending()
			a.scheduleSend(acc)
			continue
		}
		if g.reliesOnAudits {
			g.markInSync(a)
		}
	}
}

func (g *groupSyncState) canRelyOnAudits(a *Agent) bool {
	return a.auditInterval() > 0 && !g.needsRecheck && !g.hasOwnInterval(a)
}

// awaitAudit postpones the agent's own check by 1.25 to 1.75 audit intervals, so that it runs only after a missed
// audit.
func (g *groupSyncState) awaitAudit(a *Agent) {
	interval := a.auditInterval()
	g.reliesOnAudits = true
	g.nextCheckAt = a.now.Add(interval + jitter(a, interval/2))
}

// resumeAudits keeps the deadline for an audit across an attach, unless the new bridge does not audit. Deadlines that
// passed during an outage are spread out, because all agents reconnect at the same time.
func (g *groupSyncState) resumeAudits(a *Agent) {
	if g.stage != stageInSync || !g.reliesOnAudits {
		return
	}
	isOverdue := !a.now.Before(g.nextCheckAt)
	if isOverdue || !g.canRelyOnAudits(a) {
		g.scheduleCheck(a)
	}
}

// requestRecheck makes the agent compare the row group after the check interval, even if the bridge audits.
func (g *groupSyncState) requestRecheck(a *Agent) {
	if g.stage != stageInSync {
		g.needsRecheck = true
		return
	}
	if g.reliesOnAudits {
		g.scheduleCheck(a)
	}
}
