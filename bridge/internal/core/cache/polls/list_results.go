package polls

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// maxListsPerAccount limits the problems that are kept for each account, which can have thousands of namespaces.
// Successes have the same limit, but a separate one, so that problems cannot evict them.
const maxListsPerAccount = 4

// listResult is the latest result of one list.
type listResult struct {
	outcome Outcome
	reason  string
	at      time.Time
	// isLocal is set if the list went through this bridge.
	isLocal bool
}

func (r listResult) severity() int { return slices.Index([]Outcome{Denied, Failed}, r.outcome) }

// compareResults orders results by severity, and then by time.
func compareResults(a, b listResult) int {
	return cmp.Or(a.severity()-b.severity(), a.at.Compare(b.at))
}

// listResults holds the results of an account's lists that have failed, by the hash of the list. A later success stays
// in the map, so that it also overrides the failure on other bridges.
type listResults map[uint64]listResult

// put stores a result unless a later one is known. If the map is full, it drops the least important result.
func (l listResults) put(list uint64, r listResult) {
	if known, found := l[list]; found && r.at.Before(known.at) || !found && r.outcome == Succeeded {
		return
	}
	l[list] = r
	similar := slices.DeleteFunc(slices.Collect(maps.Keys(l)), func(other uint64) bool {
		return (l[other].outcome == Succeeded) != (r.outcome == Succeeded)
	})
	if len(similar) > maxListsPerAccount {
		delete(l, slices.MinFunc(similar, func(a, b uint64) int { return compareResults(l[a], l[b]) }))
	}
}

// worst returns the latest failure, or else the latest denial. Otherwise, its outcome is Succeeded.
func (l listResults) worst() listResult {
	worst := listResult{outcome: Succeeded}
	for _, r := range l {
		if compareResults(r, worst) > 0 {
			worst = r
		}
	}
	return worst
}
