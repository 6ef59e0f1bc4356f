package cachecheck

import "time"

// These limits apply to each tick of one bridge.
const (
	// maxDueGroups limits the row groups of the due accounts. The others stay in the queue.
	maxDueGroups = 20_000
	// maxTurns and maxTurnEntries limit the accounts that are read before they are due, and their index entries.
	maxTurns       = 50
	maxTurnEntries = 100_000
	// maxSampleEntries is the average number of index entries that the sample of one row group may have.
	maxSampleEntries = 5000
)

// Intervals holds the settings from which all periods follow.
type Intervals struct {
	// Tick is the time between two ticks.
	Tick time.Duration
	// Check is the setting cache.checkInterval.
	Check time.Duration
	// IsCheckFixed is true if a user has set Check, which then applies to a fleet of any size.
	IsCheckFixed bool
}

// budget is what a bridge may spend on an undamaged cache.
type budget struct {
	// periods holds how often every account is due at each depth. A period of zero means never.
	periods [depthCount]time.Duration
	// accountsPerTick is the number of accounts that a tick reads even if fewer are due.
	accountsPerTick int
	// maxGroupEntries is the size of the largest row group that is read before it is due.
	maxGroupEntries int
}

// budgetFor returns the budget for a fleet. It is the only rule that depends on the number of accounts.
//
// A fleet that one tick can read completely gets the full budget, so that any lost row is found in one tick. A larger
// fleet reads one account in each tick, because the full budget would multiply its idle load by up to 50.
func (i Intervals) budgetFor(fleetSize int) budget {
	b := budget{accountsPerTick: 1, maxGroupEntries: maxSampleEntries}
	b.periods[depthApplications] = 31 * i.Tick
	b.periods[depthDigests] = i.Check
	b.periods[depthPolledRows] = i.Check
	b.periods[depthBodies] = i.Check

	fitsOneTick := fleetSize <= maxTurns
	if fitsOneTick {
		b = b.withAllTurns()
	}
	if i.IsCheckFixed {
		return b
	}
	if fitsOneTick {
		b.periods[depthBodies] = i.Check / 10
		return b
	}

	b.periods[depthTables] = i.Check
	b.periods[depthDigests] = 12 * i.Check
	b.periods[depthPolledRows] = 12 * i.Check
	// This is 23 hours by default, so that a daily restart does not always skip the same accounts.
	b.periods[depthBodies] = 23 * 12 * i.Check
	return b
}

func (b budget) withAllTurns() budget {
	b.accountsPerTick = maxTurns
	b.maxGroupEntries = maxTurnEntries
	return b
}
