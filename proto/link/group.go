package link

import (
	"slices"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// syncStage is the progress of a row group's comparison on the agent.
//
//	unknown → digest pending → digest sent → in sync → digest pending …
//	          digest sent → out of sync → paging → pages sent → digest pending …
//	          digest sent → backoff → digest pending … (repeated resyncs failed)
//
// Each transition is a method of groupSyncState whose name starts with "mark", and only those methods set the stage.
// Any stage returns to unknown if another process may have written the rows. It returns to digest pending if the
// snapshot cannot be completed.
type syncStage int

const (
	// stageNotCompared means that the row group has not been compared since the attach, because its objects have not
	// all
	// been listed.
	stageNotCompared syncStage = iota
	// stageDigestPending means that the digest is sent as soon as the row group is complete and has no unsent changes.
	stageDigestPending
	// stageDigestSent means that the agent is waiting for the bridge's response to the digest.
	stageDigestSent
	// stageOutOfSync means that the digests differed and the row group is queued to send its snapshot.
	stageOutOfSync
	// stageSendingPages means that the pages of the row group's snapshot are being sent.
	stageSendingPages
	// stageLastPageSent means that all pages were sent. The bridge may request more items until it acknowledges the
	// last
	// page.
	stageLastPageSent
	// stageInSync means that the digests matched. The group is compared again at nextCheckAt.
	stageInSync
	// stageBackoff means that the bridge stopped resyncing the row group after repeated failures. The group is compared
	// again at nextCheckAt.
	stageBackoff
)

// maxRejectedItems limits how many rejected items a row group tracks. Further rejected items cannot be excluded from
// the digest, so the row group stays out of sync.
const maxRejectedItems = 10_000

// maxRequestedItems limits how many items of one account a bridge may request at a time.
const maxRequestedItems = 1 << 20

// groupSyncState is the agent's comparison state for one row group: the rows of one type, or the links between two
// types.
type groupSyncState struct {
	key        rowGroupKey
	protoGroup *linkv1.Group
	// unsentChangeCount is the number of the row group's unsent changes in the outbox.
	unsentChangeCount int

	stage syncStage
	// mayHaveStoredRows is true if the database had rows in this row group at attach time, or if the group must be
	// compared for another reason.
	mayHaveStoredRows bool
	nextCheckAt       time.Time
	resyncBackoff     time.Duration
	// confirmedInSync is true if the digests matched in the last comparison. It ensures that the in-sync event
	// (NoteAgreed) is emitted only once.
	confirmedInSync bool
	// resyncFailed is true if the bridge stopped resyncing the row group after repeated failures, and the group has not
	// been in sync since.
	resyncFailed bool
	// reliesOnAudits is true if nextCheckAt is only the deadline for the bridge's next audit. needsRecheck is true if
	// the row group must be compared once more after it is in sync, before it may rely on audits.
	reliesOnAudits, needsRecheck bool
	// catchUpTargetTime is the last time at which another process may have written the type's rows. caughtUp is true if
	// the type's records are at least that recent. While it is false, no resync may delete rows of the type.
	// catchUpPending is true while a CatchUp action is in progress.
	caughtUp, catchUpPending bool
	catchUpTargetTime        time.Time
	// digestSeq and lastPageSeq are the sequence numbers of the digest and of the last page.
	digestSeq, lastPageSeq uint64
	// pageCursor is the last key of the previous page.
	pageCursor string

	// requestedItems holds the keys that the bridge requested and that have not been sent. requestQueue holds the keys
	// that have not been processed yet. fetchQueue holds the keys whose objects must be read from the API server.
	requestedItems map[string]struct{}
	requestQueue   queue[string]
	fetchQueue     queue[string]

	// rejectedItems holds the items that cannot be stored, by key. Comparisons omit these items until they change.
	rejectedItems map[string]rejectedItem
}

type rejectedItem struct {
	hash   uint64
	reason string
}

func (g *groupSyncState) involvesType(typ string) bool {
	return g.key.typ == typ || g.key.relType == typ
}

// markNotCompared discards the results of earlier comparisons. Another process may have written rows that are newer
// than
// the records. Rejected items are retried, because the cause may have been fixed.
func (g *groupSyncState) markNotCompared(now time.Time) {
	g.stage, g.resyncBackoff, g.rejectedItems = stageNotCompared, 0, nil
	g.caughtUp, g.catchUpPending, g.catchUpTargetTime = false, false, now
}

// markDigestPending schedules the digest, which is sent once the row group is complete and has no unsent changes.
func (g *groupSyncState) markDigestPending() { g.stage = stageDigestPending }

// markDigestSent records that the digest was sent with sequence number seq. The bridge's response refers to that
// number.
func (g *groupSyncState) markDigestSent(seq uint64) {
	g.stage, g.digestSeq, g.mayHaveStoredRows = stageDigestSent, seq, true
}

// markOutOfSync queues the row group for a resync. An account sends the pages of one group at a time.
func (g *groupSyncState) markOutOfSync(acc *agentAccount) {
	g.stage = stageOutOfSync
	g.needsRecheck = true
	acc.resyncQueue = append(acc.resyncQueue, g)
}

// markSendingPages starts sending the pages of the row group's snapshot.
func (g *groupSyncState) markSendingPages(acc *agentAccount) {
	g.stage, g.pageCursor = stageSendingPages, ""
	acc.groupSendingPages = g
}

// markLastPageSent records that the last snapshot page is sent with sequence number seq. The bridge acknowledges that
// page after it has requested every item that it needs.
func (g *groupSyncState) markLastPageSent(acc *agentAccount, seq uint64) {
	g.stage, g.lastPageSeq = stageLastPageSent, seq
	acc.groupSendingPages = nil
}

// markInSync marks the row group as in sync and schedules its next periodic comparison.
func (g *groupSyncState) markInSync(a *Agent) {
	g.stage, g.resyncBackoff, g.resyncFailed = stageInSync, 0, false
	if g.canRelyOnAudits(a) {
		g.awaitAudit(a)
		return
	}
	g.needsRecheck = false
	g.scheduleCheck(a)
}

// markInBackoff schedules the next check with exponential backoff, after repeated resyncs failed.
func (g *groupSyncState) markInBackoff(a *Agent) {
	g.resyncBackoff = min(max(2*g.resyncBackoff, a.checkInterval()), maxResyncBackoff)
	g.stage, g.resyncFailed = stageBackoff, true
	g.nextCheckAt = a.now.Add(jitter(a, g.resyncBackoff))
}

// scheduleCheck schedules the agent's own next check of the row group, which audits do not postpone.
func (g *groupSyncState) scheduleCheck(a *Agent) {
	interval := a.checkInterval()
	if g.hasOwnInterval(a) {
		interval = min(interval, a.cfg.CheckIntervals[g.key.typ])
	}
	g.reliesOnAudits = false
	g.nextCheckAt = a.now.Add(jitter(a, interval))
}

// hasOwnInterval reports whether AgentConfig.CheckIntervals applies to the row group.
func (g *groupSyncState) hasOwnInterval(a *Agent) bool {
	_, isListed := a.cfg.CheckIntervals[g.key.typ]
	return isListed && g.key.relType == "" && !a.isMonitoredByBridge(g.key.typ)
}

// isMonitoredByBridge reports whether the bridge monitors the rows of a type for outside changes
// (BridgeConfig.Overseen).
func (a *Agent) isMonitoredByBridge(typ string) bool {
	return a.session != nil && slices.Contains(a.session.welcome.GetOverseenTypes(), typ)
}

// checkInterval returns how often an in-sync row group is compared again. The bridge's setting takes precedence over
// the agent's.
func (a *Agent) checkInterval() time.Duration {
	if a.session != nil {
		if ms := a.session.welcome.GetCheckIntervalMs(); ms > 0 {
			return time.Duration(ms) * time.Millisecond
		}
	}
	return a.cfg.CheckInterval
}

// jitter returns a random duration within ±50% of interval.
func jitter(a *Agent, interval time.Duration) time.Duration {
	return interval/2 + time.Duration(a.cfg.Rand.Float64()*float64(interval))
}

// resetAfterAttach updates the row group after an attach. If the attach resumes the previous one, an unfinished
// comparison restarts. Otherwise all comparison state is reset.
func (g *groupSyncState) resetAfterAttach(now time.Time, continues bool) {
	switch {
	case !continues:
		g.markNotCompared(now)
		g.confirmedInSync, g.resyncFailed, g.mayHaveStoredRows = false, false, false
	case g.stage != stageNotCompared && g.stage != stageInSync && g.stage != stageBackoff:
		g.markDigestPending()
	}
}

// clearItemState removes an item that changed from requestedItems and rejectedItems.
func (g *groupSyncState) clearItemState(acc *agentAccount, key itemKey) {
	if len(g.requestedItems) == 0 && len(g.rejectedItems) == 0 {
		return
	}
	if g.key.relType != "" {
		// The key of the changed link cannot be computed here, so clear the rejections of all links in the row group.
		// Requested links need no update, because they are rebuilt from the records when they are sent.
		g.rejectedItems = nil
		return
	}
	entry := rowEntryKey(key.from)
	delete(g.rejectedItems, entry)
	if _, ok := g.requestedItems[entry]; ok {
		delete(g.requestedItems, entry)
		acc.requestedItemCount--
	}
}

// digest returns the digest of the row group's records, excluding rejected items.
func (g *groupSyncState) digest(records Records) *linkv1.Digest {
	count, xor := records.Digest(g.protoGroup)
	for _, item := range g.rejectedItems {
		count--
		xor ^= item.hash
	}
	return &linkv1.Digest{Group: g.protoGroup, Count: count, Xor: xor}
}

// nextPage returns the next page of the row group's snapshot.
func (g *groupSyncState) nextPage(records Records, limit int, begin bool) *linkv1.Page {
	entries := records.Page(g.protoGroup, g.pageCursor, limit)
	page := &linkv1.Page{Group: g.protoGroup, Begin: begin, End: len(entries) < limit, Entries: entries}
	if len(entries) > 0 {
		g.pageCursor = entries[len(entries)-1].GetKey()
	}
	if len(g.rejectedItems) > 0 {
		filtered := make([]*linkv1.Entry, 0, len(entries))
		for _, e := range entries {
			if _, ok := g.rejectedItems[e.GetKey()]; !ok {
				filtered = append(filtered, e)
			}
		}
		page.Entries = filtered
	}
	return page
}
