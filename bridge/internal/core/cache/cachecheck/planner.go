package cachecheck

import (
	"time"

	"github.com/fairlead/fairlead/proto/cats"
)

const (
	// maxSuspects limits the accounts that differences make due in one tick. One eviction can affect every account.
	maxSuspects = 50
	// maxSuspectGroups limits the row groups that are remembered as damaged.
	maxSuspectGroups = 1000
	// lossAlertPeriod is how long every tick uses all turns after a loss.
	lossAlertPeriod = time.Minute
	// ticksPerPoll is how often Clouddriver polls a built-in account, which is every 30 seconds.
	ticksPerPoll = 3
	// checksPerBodyTurn is the number of check intervals without a due body after which an account gets a turn.
	checksPerBodyTurn = 2
)

// planner decides which checks are due. It has no clock and does no I/O, and is not safe for concurrent use.
type planner struct {
	intervals Intervals
	// bridgeSlot schedules the checks that read all accounts of the bridge together.
	bridgeSlot slot
	queues     [depthCount]queue
	lastTickAt time.Time

	bodyTurns      rotation
	bodiesQueuedAt time.Time

	// suspectCount is the number of accounts that differences have made due since the last tick.
	suspectCount  int
	suspectGroups map[cats.Group]suspectGroup
	lastLossAt    time.Time
	// polledRowsFoundAt is when rows of Clouddriver's polling were last deleted.
	polledRowsFoundAt time.Time
	// lastPollEndsAt holds, for each account that has just replaced a built-in account, when that account's last poll
	// has certainly ended.
	lastPollEndsAt map[string]time.Time
}

// suspectGroup schedules the checks of a damaged row group in all accounts.
type suspectGroup struct {
	// dueAt is zero if there is no new evidence since checkedAt.
	dueAt, checkedAt time.Time
}

func newPlanner(intervals Intervals, bridgeName string, now time.Time) *planner {
	p := &planner{
		intervals:      intervals,
		bridgeSlot:     slotOf(bridgeName),
		lastTickAt:     now,
		bodiesQueuedAt: now,
		suspectGroups:  map[cats.Group]suspectGroup{},
		lastPollEndsAt: map[string]time.Time{},
	}
	for d := range p.queues {
		p.queues[d] = queue{}
	}
	return p
}

// budgetAt returns the fleet's budget, raised by recent evidence.
func (p *planner) budgetAt(now time.Time, fleetSize int) budget {
	b := p.intervals.budgetFor(fleetSize)
	if now.Sub(p.lastLossAt) < lossAlertPeriod {
		b = b.withAllTurns()
	}
	if now.Sub(p.polledRowsFoundAt) < b.periods[depthPolledRows] {
		b.periods[depthPolledRows] = p.intervals.Check
	}
	return b
}

// tick queues the checks that have become due since the previous tick, so a late tick skips nothing. accounts holds
// the sorted accounts of this bridge.
func (p *planner) tick(now time.Time, accounts []string, b budget) {
	w := window{after: p.lastTickAt, through: now}
	p.lastTickAt = now
	p.suspectCount = 0

	if w.includes(p.bridgeSlot, b.periods[depthTables]) {
		p.queues[depthTables].push(entry{dueAt: now})
	}
	for _, account := range accounts {
		accountSlot := slotOf(account)
		for _, d := range []depth{depthApplications, depthDigests, depthBodies} {
			if w.includes(accountSlot, b.periods[d]) {
				p.queues[d].push(entry{account: account, dueAt: now})
			}
		}
	}
	p.queuePolledRows(w, accounts, b)
	p.queueBodyTurn(now, accounts)
}

// queuePolledRows makes accounts due together, because they share the statements of a scan.
func (p *planner) queuePolledRows(w window, accounts []string, b budget) {
	q := p.queues[depthPolledRows]
	if w.includes(p.bridgeSlot, b.periods[depthPolledRows]) {
		for _, account := range accounts {
			q.push(entry{account: account, dueAt: w.through})
		}
	}

	for account, endsAt := range p.lastPollEndsAt {
		if w.through.After(endsAt) {
			delete(p.lastPollEndsAt, account)
		} else if w.includes(p.bridgeSlot, ticksPerPoll*p.intervals.Tick) {
			q.push(entry{account: account, dueAt: w.through, hasEvidence: true})
		}
	}
}

// queueBodyTurn reads the bodies of the next account if no account was due for a while.
func (p *planner) queueBodyTurn(now time.Time, accounts []string) {
	q := p.queues[depthBodies]
	if len(q) > 0 {
		p.bodiesQueuedAt = now
		return
	}
	if now.Sub(p.bodiesQueuedAt) < checksPerBodyTurn*p.intervals.Check {
		return
	}

	for _, account := range p.bodyTurns.upcoming(accounts, 1, slot(now.Unix())) {
		q.push(entry{account: account, dueAt: now})
		p.bodyTurns.last = account
		p.bodiesQueuedAt = now
	}
}

// takeDigests returns the accounts whose digests this tick reads.
func (p *planner) takeDigests(now time.Time, accounts []string) []entry {
	q := p.queues[depthDigests]
	if groups := p.takeSuspectGroups(now); len(groups) > 0 {
		for _, account := range accounts {
			q.push(entry{account: account, onlyGroups: groups, dueAt: now, hasEvidence: true})
		}
	}
	return q.take(maxDueGroups)
}

func (p *planner) takeSuspectGroups(now time.Time) groupSet {
	groups := groupSet{}
	for group, suspect := range p.suspectGroups {
		// Constant damage must cost no more than comparing every account in each check interval.
		if now.Sub(suspect.checkedAt) < p.intervals.Check {
			continue
		}
		if suspect.dueAt.IsZero() {
			delete(p.suspectGroups, group)
		} else if !now.Before(suspect.dueAt) {
			groups[group] = true
			p.suspectGroups[group] = suspectGroup{checkedAt: now}
		}
	}
	return groups
}

// observeDifference makes an account due, and the row group that differed in all accounts.
func (p *planner) observeDifference(now time.Time, account string, group cats.Group, isLoss bool) {
	if p.suspectCount < maxSuspects {
		p.suspectCount++
		p.queues[depthDigests].push(entry{account: account, dueAt: now, hasEvidence: true})
	}

	isEviction := isLoss && isApplicationRows(group) // The check of the applications finds the other accounts.
	if isEviction {
		return
	}
	if isLoss {
		p.lastLossAt = now
	}
	// The row group skips one tick. If that tick finds a loss in many accounts, the paced repair replaces these checks.
	p.suspectGroup(now.Add(p.intervals.Tick*3/2), group)
}

// suspectGroup makes a row group due in all accounts.
func (p *planner) suspectGroup(dueAt time.Time, group cats.Group) {
	suspect, isKnown := p.suspectGroups[group]
	if !isKnown && len(p.suspectGroups) >= maxSuspectGroups {
		return
	}
	if suspect.dueAt.IsZero() || dueAt.Before(suspect.dueAt) {
		suspect.dueAt = dueAt
		p.suspectGroups[group] = suspect
	}
}

// observePolledRows shortens the period of the scans for polled rows. Until lastPollEndsAt, the account is also scanned
// after each of Clouddriver's polls.
func (p *planner) observePolledRows(now time.Time, account string, lastPollEndsAt time.Time) {
	p.polledRowsFoundAt = now
	if lastPollEndsAt.After(now) {
		p.lastPollEndsAt[account] = lastPollEndsAt
	}
}

func isApplicationRows(group cats.Group) bool { return group == cats.Group{Type: cats.Applications} }
