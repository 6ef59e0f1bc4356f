package cluster

import (
	"slices"
	"sync"

	"github.com/fairlead/fairlead/internal/wake"
)

// quota bounds how many objects of a kind are cached (cachingPolicies): the first ones in the order in which an API
// server lists them, by namespace and name, as in Clouddriver. Which ones these are is kept true by events alone, but
// for one case: when an object leaves, the one that moves up is not known, and wanting tells to list again. A nil quota
// lets everything pass.
type quota struct {
	maxEntries     int
	refillRequests chan struct{}

	mu sync.Mutex
	// shown are the paths of those that are cached, sorted. hidden: others were left out.
	cachedPaths []string
	overflowed  bool
}

func newQuota(maxEntries int) *quota {
	if maxEntries <= 0 {
		return nil
	}
	return &quota{maxEntries: maxEntries, refillRequests: make(chan struct{}, 1)}
}

// begin forgets what was shown: a listing begins.
func (q *quota) reset() {
	if q == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.cachedPaths, q.overflowed = nil, false
	select {
	case <-q.refillRequests:
	default:
	}
}

// admit tells whether an object is cached, and which one has to go for it; "": none.
func (q *quota) admit(path string) (admitted bool, evicted string) {
	if q == nil {
		return true, ""
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	i, found := slices.BinarySearch(q.cachedPaths, path)
	switch {
	case found:
		return true, ""
	case i >= q.maxEntries:
		q.overflowed = true
		return false, ""
	}
	if len(q.cachedPaths) == q.maxEntries {
		last := len(q.cachedPaths) - 1
		evicted, q.overflowed = q.cachedPaths[last], true
		q.cachedPaths = q.cachedPaths[:last]
	}
	q.cachedPaths = slices.Insert(q.cachedPaths, i, path)
	return true, evicted
}

// leave takes an object out.
func (q *quota) remove(path string) {
	if q == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	i, found := slices.BinarySearch(q.cachedPaths, path)
	if !found {
		return
	}
	q.cachedPaths = slices.Delete(q.cachedPaths, i, i+1)
	if !q.overflowed {
		return
	}
	wake.Up(q.refillRequests)
}
