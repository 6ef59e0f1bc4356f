package session

import (
	"sync"
	"time"

	"github.com/fairlead/fairlead/proto/cats"
)

// maxDifferencesPerGroup and maxDifferingGroups limit the evidence of one round. Two accounts are enough to audit a row
// group everywhere.
const (
	maxDifferencesPerGroup = 10
	maxDifferingGroups     = 1000
)

// auditDifference is a row group that was in sync, and then differed.
type auditDifference struct {
	account string
	group   cats.Group
}

// auditEvidence collects signs that another program changes the cache tables. No lock is acquired under its lock.
type auditEvidence struct {
	mu               sync.Mutex
	differences      map[auditDifference]bool
	countByGroup     map[cats.Group]int
	orphansDeletedAt time.Time
}

func (e *auditEvidence) recordDifference(account string, group cats.Group) {
	e.mu.Lock()
	defer e.mu.Unlock()
	d := auditDifference{account: account, group: group}
	isFull := e.countByGroup[group] >= maxDifferencesPerGroup || len(e.countByGroup) >= maxDifferingGroups
	if isFull || e.differences[d] {
		return
	}

	if e.differences == nil {
		e.differences = map[auditDifference]bool{}
		e.countByGroup = map[cats.Group]int{}
	}
	e.differences[d] = true
	e.countByGroup[group]++
}

// takeDifferences returns and clears the recorded differences.
func (e *auditEvidence) takeDifferences() map[auditDifference]bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	differences := e.differences
	e.differences = nil
	e.countByGroup = nil
	return differences
}

// recordOrphans records that rows of Clouddriver's polling were deleted.
func (e *auditEvidence) recordOrphans(now time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.orphansDeletedAt = now
}

func (e *auditEvidence) hasOrphansSince(since time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.orphansDeletedAt.After(since)
}
