package link

import (
	"slices"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// stage is how far the comparison of a group has come, seen by the agent.
//
//	unknown → due → asked → agreed → due …
//	                asked → unequal → paging → ended → due …
//	                asked → resting → due …                            (the bridge gave up)
//
// Each arrow is a method of group whose name begins with become, and nothing else sets a stage. Any stage goes back to
// unknown when another process may have written the rows, and to due when the snapshot cannot be ended.
type syncStage int

const (
	// unknown: never compared at this attach, and not complete yet.
	stageUnknown syncStage = iota
	// due: its digest is sent as soon as it is complete and nothing of it is unsent.
	stageDue
	// asked: the digest was sent.
	stageDigestSent
	// unequal: it waits for its turn to send pages.
	stageOutOfSync
	// paging: its pages are being sent.
	stagePaging
	// ended: all pages were sent; further items may be wanted until the last one is acknowledged.
	stagePagesSent
	// agreed: equal; compared again at the group's time.
	stageInSync
	// resting: the bridge gave up; compared again at the group's time.
	stageBackoff
)

// maximumRejected bounds what a group remembers of rejected items; further ones make it unequal until the bridge gives
// up.
const maxRejectedItems = 10_000

// maximumWanted bounds the items that a bridge may want of one account at a time.
const maxWantedItems = 1 << 20

// group is the agent's side of comparing one group.
type group struct {
	key     groupKey
	message *linkv1.Group
	// pending counts its unsent changes in the outbox.
	unsentChanges int

	stage syncStage
	// occupied: the tables had rows of it when the account was attached, or there is another reason to compare it.
	mayHaveRows bool
	nextCheckAt time.Time
	backoff     time.Duration
	// known: the bridge agreed at its last word, so that saying so again is no news.
	confirmedInSync bool
	// gaveUp: the bridge did at its last word, and it has not agreed since.
	gaveUp bool
	// current is of a type's rows: what the records know of the type is no older than the rows were at since, when
	// another process may have written them last. Until then nothing of the type is swept. reading: the shell was
	// asked to see to it.
	caughtUp, catchUpPending bool
	catchUpTo                time.Time
	// askedSeq and endedSeq are the numbers of the digest and of the last page.
	digestSeq, lastPageSeq uint64
	// after is the last key that was paged.
	pageCursor string

	// wanted items are not sent yet: wantedOrder those not looked at, bodies those whose objects have to be fetched.
	wanted      map[string]struct{}
	wantedQueue queue[string]
	fetchQueue  queue[string]

	// rejected items, and their part of the digest. They count as absent until they change.
	rejected map[string]uint64
}

func (g *group) involvesType(typ string) bool { return g.key.typ == typ || g.key.rel == typ }

// becomeUnknown forgets what was compared. Another process may have written rows until now that the records do not know
// of yet, and what kept items out of the tables may have been changed: they are judged again.
func (g *group) becomeUnknown(now time.Time) {
	g.stage, g.backoff, g.rejected = stageUnknown, 0, nil
	g.caughtUp, g.catchUpPending, g.catchUpTo = false, false, now
}

// becomeDue has the digest sent once the group is complete and nothing of it is unsent.
func (g *group) becomeDue() { g.stage = stageDue }

// becomeAsked notes that the digest goes out as the step with that number. The verdict names the number.
func (g *group) becomeDigestSent(seq uint64) {
	g.stage, g.digestSeq, g.mayHaveRows = stageDigestSent, seq, true
}

// becomeUnequal puts the group in line: one group of an account sends its pages at a time.
func (g *group) becomeOutOfSync(acc *agentAccount) {
	g.stage = stageOutOfSync
	acc.resyncQueue = append(acc.resyncQueue, g)
}

// becomePaging begins the snapshot.
func (g *group) becomePaging(acc *agentAccount) {
	g.stage, g.pageCursor = stagePaging, ""
	acc.pagingGroup = g
}

// becomeEnded notes that the last page goes out as the step with that number. Its acknowledgement says that the bridge
// has named everything that it wants.
func (g *group) becomePagesSent(acc *agentAccount, seq uint64) {
	g.stage, g.lastPageSeq = stagePagesSent, seq
	acc.pagingGroup = nil
}

// becomeAgreed plans the next check.
func (g *group) becomeInSync(a *Agent) {
	g.stage, g.backoff, g.gaveUp = stageInSync, 0, false
	g.nextCheckAt = g.nextCheckTime(a)
}

// becomeResting plans the next check after the bridge gave up, later each time.
func (g *group) becomeBackoff(a *Agent) {
	g.backoff = min(max(2*g.backoff, a.checkInterval()), maxResyncBackoff)
	g.stage, g.gaveUp = stageBackoff, true
	g.nextCheckAt = a.now.Add(jitter(a, g.backoff))
}

// nextCheck is when a group that is compared or told now comes up again.
func (g *group) nextCheckTime(a *Agent) time.Time {
	interval := a.checkInterval()
	if typeInterval, ok := a.cfg.CheckIntervals[g.key.typ]; ok && g.key.rel == "" && !a.isMonitoredByBridge(g.key.typ) {
		interval = min(interval, typeInterval)
	}
	return a.now.Add(jitter(a, interval))
}

// overseen tells whether the bridge looks after a type itself.
func (a *Agent) isMonitoredByBridge(typ string) bool {
	return a.session != nil && slices.Contains(a.session.welcome.GetOverseenTypes(), typ)
}

// checkInterval is what the bridge of the present session said or, without that, the agent's own.
func (a *Agent) checkInterval() time.Duration {
	if a.session != nil {
		if ms := a.session.welcome.GetCheckIntervalMs(); ms > 0 {
			return time.Duration(ms) * time.Millisecond
		}
	}
	return a.cfg.CheckInterval
}

// jitter is the interval ±50 %.
func jitter(a *Agent, interval time.Duration) time.Duration {
	return interval/2 + time.Duration(a.cfg.Rand.Float64()*float64(interval))
}

// reattach starts over what the former attach has not finished, or everything.
func (g *group) reattach(now time.Time, continues bool) {
	switch {
	case !continues:
		g.becomeUnknown(now)
		g.confirmedInSync, g.gaveUp, g.mayHaveRows = false, false, false
	case g.stage != stageUnknown && g.stage != stageInSync && g.stage != stageBackoff:
		g.becomeDue()
	}
}

// supersede forgets what is known of an item that changes.
func (g *group) clearItemState(acc *agentAccount, key itemKey) {
	if len(g.wanted) == 0 && len(g.rejected) == 0 {
		return
	}
	if g.key.rel != "" {
		// A link's entry key is not known here. What is wanted is rebuilt from the records at its turn; what was
		// rejected is judged again.
		g.rejected = nil
		return
	}
	entry := rowKey(key.from)
	delete(g.rejected, entry)
	if _, ok := g.wanted[entry]; ok {
		delete(g.wanted, entry)
		acc.wantedCount--
	}
}

// digest is the records' digest without what was rejected.
func (g *group) digest(records Records) *linkv1.Digest {
	count, xor := records.Digest(g.message)
	for _, hash := range g.rejected {
		count--
		xor ^= hash
	}
	return &linkv1.Digest{Group: g.message, Count: count, Xor: xor}
}

// page is the next page of the group's snapshot.
func (g *group) nextPage(records Records, limit int, begin bool) *linkv1.Page {
	entries := records.Page(g.message, g.pageCursor, limit)
	page := &linkv1.Page{Group: g.message, Begin: begin, End: len(entries) < limit, Entries: entries}
	if len(entries) > 0 {
		g.pageCursor = entries[len(entries)-1].GetKey()
	}
	if len(g.rejected) > 0 {
		filtered := make([]*linkv1.Entry, 0, len(entries))
		for _, e := range entries {
			if _, ok := g.rejected[e.GetKey()]; !ok {
				filtered = append(filtered, e)
			}
		}
		page.Entries = filtered
	}
	return page
}
