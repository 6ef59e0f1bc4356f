package cachecheck

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/proto/cats"
)

// depth is how much a check reads.
type depth int

const (
	// depthTables reads one row of each table, to find the row groups that no account has anymore.
	depthTables depth = iota
	// depthApplications reads the digest of an account's application rows.
	depthApplications
	// depthDigests reads the digests of an account's row groups from an index, which reveals lost and replaced rows.
	depthDigests
	// depthPolledRows looks for rows that Clouddriver's polling has stored next to an account's own.
	depthPolledRows
	// depthBodies reads whole rows, because an edit of a body changes no stored hash.
	depthBodies

	depthCount
)

// assumedGroupCount is the number of row groups that an entry for a whole account counts toward maxDueGroups.
const assumedGroupCount = 40

// groupSet is a set of row groups. Entries share sets, so a set is never modified after it was queued.
type groupSet map[cats.Group]bool

// entry is a queued check of one account.
type entry struct {
	account string
	// onlyGroups restricts the check to these row groups, unless it is nil.
	onlyGroups groupSet
	dueAt      time.Time
	// hasEvidence is false if only the account's period made the entry due.
	hasEvidence bool
}

func (e entry) groupCount() int {
	if e.onlyGroups == nil {
		return assumedGroupCount
	}
	return len(e.onlyGroups)
}

// queue holds the entries of one depth, by account.
type queue map[string]entry

// push adds an entry. It merges two entries of an account into one that reads no less and is due no later than either.
func (q queue) push(e entry) {
	queued, isQueued := q[e.account]
	if !isQueued {
		q[e.account] = e
		return
	}

	if queued.dueAt.Before(e.dueAt) {
		e.dueAt = queued.dueAt
	}
	if queued.hasEvidence {
		e.hasEvidence = true
	}
	e.onlyGroups = mergeGroups(queued.onlyGroups, e.onlyGroups)
	q[e.account] = e
}

func mergeGroups(a, b groupSet) groupSet {
	if a == nil || b == nil {
		return nil
	}
	merged := maps.Clone(a)
	maps.Copy(merged, b)
	return merged
}

// take removes and returns the entries that have waited longest, until they have maxGroups row groups.
func (q queue) take(maxGroups int) (taken []entry) {
	byDueTime := func(a, b entry) int { return cmp.Or(a.dueAt.Compare(b.dueAt), cmp.Compare(a.account, b.account)) }
	for _, e := range slices.SortedFunc(maps.Values(q), byDueTime) {
		if maxGroups <= 0 {
			break
		}
		maxGroups -= e.groupCount()
		delete(q, e.account)
		taken = append(taken, e)
	}
	return taken
}

// takeAll empties the queue, and returns its accounts in no particular order.
func (q queue) takeAll() []string {
	accounts := slices.Collect(maps.Keys(q))
	clear(q)
	return accounts
}
