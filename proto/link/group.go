package link

import (
	"slices"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// syncStage is the progress of a group's comparison on the agent.
//
//	unknown → due → digest sent → in sync → due …
//	                digest sent → out of sync → paging → pages sent → due …
//	                digest sent → backoff → due … (the bridge gave up)
//
// Each transition is a method of group whose name starts with "become", and only those methods set the stage. Any stage
// returns to unknown if another process may have written the rows, and to due if the snapshot cannot be completed.
type syncStage int

const (
	// stageUnknown means that the group is incomplete and has not been compared in this attach.
	stageUnknown syncStage = iota
	// stageDue means that the digest is sent as soon as the group is complete and has no unsent changes.
	stageDue
	// stageDigestSent means that the agent is waiting for the verdict.
	stageDigestSent
	// stageOutOfSync means that the group is queued to send its pages.
	stageOutOfSync
	// stagePaging means that the group's pages are being sent.
	stagePaging
	// stagePagesSent means that all pages were sent. The bridge may request more items until it acknowledges the last
	// page.
	stagePagesSent
	// stageInSync means that the digests matched. The group is compared again at nextCheckAt.
	stageInSync
	// stageBackoff means that the bridge gave up. The group is compared again at nextCheckAt.
	stageBackoff
)

// maxRejectedItems limits how many rejected items a group tracks. Any more keep the group out of sync until the bridge
// gives up.
const maxRejectedItems = 10_000

// maxWantedItems limits how many items of one account a bridge may request at a time.
const maxRequestedItems = 1 << 20

// group is the agent's comparison state for one group of rows or links.
type groupSyncState struct {
	key        groupKey
	protoGroup *linkv1.Group
	// unsentChanges is the number of the group's unsent changes in the outbox.
	unsentChanges int

	stage syncStage
	// mayHaveRows is true if the tables had rows of the group at attach time, or if it must be compared for another
	// reason.
	mayHaveStoredRows bool
	nextCheckAt       time.Time
	backoff           time.Duration
	// confirmedInSync is true if the last verdict was a match, so that another match needs no Note.
	confirmedInSync bool
	// gaveUp is true if the bridge gave up on the group and it has not been in sync since.
	resyncFailed bool
	// caughtUp is true if the type's records are at least as recent as catchUpTo, the last time at which another
	// process may have written its rows. No row of the type is swept until then. catchUpPending is true while a CatchUp
	// action is in progress.
	caughtUp, catchUpPending bool
	catchUpTargetTime        time.Time
	// digestSeq and lastPageSeq are the sequence numbers of the digest and of the last page.
	digestSeq, lastPageSeq uint64
	// pageCursor is the last key of the previous page.
	pageCursor string

	// wanted holds the requested items that have not been sent. wantedQueue holds those not yet processed, and
	// fetchQueue those whose objects must be fetched.
	requestedItems map[string]struct{}
	requestQueue   queue[string]
	fetchQueue     queue[string]

	// rejected maps each rejected item to its hash. These items count as absent until they change.
	rejectedItems map[string]uint64
}

func (g *groupSyncState) involvesType(typ string) bool {
	return g.key.typ == typ || g.key.relType == typ
}

// becomeUnknown discards the results of earlier comparisons. Another process may have written rows that are newer than
// the records. Rejected items are retried, because the cause may have been fixed.
func (g *groupSyncState) becomeUnknown(now time.Time) {
	g.stage, g.backoff, g.rejectedItems = stageUnknown, 0, nil
	g.caughtUp, g.catchUpPending, g.catchUpTargetTime = false, false, now
}

// becomeDue schedules the digest, which is sent once the group is complete and has no unsent changes.
func (g *groupSyncState) becomeDue() { g.stage = stageDue }

// becomeDigestSent records that the digest is sent as step seq. The verdict refers to that number.
func (g *groupSyncState) becomeDigestSent(seq uint64) {
	g.stage, g.digestSeq, g.mayHaveStoredRows = stageDigestSent, seq, true
}

// becomeOutOfSync queues the group for a resync. An account sends the pages of one group at a time.
func (g *groupSyncState) becomeOutOfSync(acc *agentAccount) {
	g.stage = stageOutOfSync
	acc.resyncQueue = append(acc.resyncQueue, g)
}

// becomePaging starts the snapshot.
func (g *groupSyncState) becomePaging(acc *agentAccount) {
	g.stage, g.pageCursor = stagePaging, ""
	acc.pagingGroup = g
}

// becomePagesSent records that the last page is sent as step seq. The acknowledgment of that step means that the bridge
// has requested every item that it needs.
func (g *groupSyncState) becomePagesSent(acc *agentAccount, seq uint64) {
	g.stage, g.lastPageSeq = stagePagesSent, seq
	acc.pagingGroup = nil
}

// becomeInSync schedules the next periodic check.
func (g *groupSyncState) becomeInSync(a *Agent) {
	g.stage, g.backoff, g.resyncFailed = stageInSync, 0, false
	g.nextCheckAt = g.computeNextCheckTime(a)
}

// becomeBackoff schedules the next check with exponential backoff, after the bridge gave up.
func (g *groupSyncState) becomeBackoff(a *Agent) {
	g.backoff = min(max(2*g.backoff, a.checkInterval()), maxResyncBackoff)
	g.stage, g.resyncFailed = stageBackoff, true
	g.nextCheckAt = a.now.Add(jitter(a, g.backoff))
}

// nextCheckTime returns the time of the next periodic check for a group that was just compared or resent.
func (g *groupSyncState) computeNextCheckTime(a *Agent) time.Time {
	interval := a.checkInterval()
	if typeInterval, ok := a.cfg.CheckIntervals[g.key.typ]; ok && g.key.relType == "" &&
		!a.isMonitoredByBridge(g.key.typ) {
		interval = min(interval, typeInterval)
	}
	return a.now.Add(jitter(a, interval))
}

// isMonitoredByBridge reports whether the bridge monitors a type itself.
func (a *Agent) isMonitoredByBridge(typ string) bool {
	return a.session != nil && slices.Contains(a.session.welcome.GetOverseenTypes(), typ)
}

// checkInterval returns the interval set by the current session's bridge, or the agent's own setting if there is none.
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

// reattach restarts an unfinished comparison if the attach continues, and resets the group otherwise.
func (g *groupSyncState) reattach(now time.Time, continues bool) {
	switch {
	case !continues:
		g.becomeUnknown(now)
		g.confirmedInSync, g.resyncFailed, g.mayHaveStoredRows = false, false, false
	case g.stage != stageUnknown && g.stage != stageInSync && g.stage != stageBackoff:
		g.becomeDue()
	}
}

// clearItemState clears the wanted and rejected state of an item that changed.
func (g *groupSyncState) clearItemState(acc *agentAccount, key itemKey) {
	if len(g.requestedItems) == 0 && len(g.rejectedItems) == 0 {
		return
	}
	if g.key.relType != "" {
		// A link's entry key is not available here. Wanted links are rebuilt from the records when they are processed,
		// and all rejected links are retried.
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

// digest returns the digest of the group's records, excluding rejected items.
func (g *groupSyncState) digest(records Records) *linkv1.Digest {
	count, xor := records.Digest(g.protoGroup)
	for _, hash := range g.rejectedItems {
		count--
		xor ^= hash
	}
	return &linkv1.Digest{Group: g.protoGroup, Count: count, Xor: xor}
}

// nextPage returns the next page of the group's snapshot.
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
