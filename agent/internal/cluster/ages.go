package cluster

import (
	"container/heap"
	"context"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
)

// ages knows when each Event of a kind is to leave: some API servers keep them for days, and nobody looks at them for
// so long. A nil one keeps everything.
type eventExpiry struct {
	ttl time.Duration

	mu sync.Mutex
	// until by path; due has each path once, at a time that may have moved on since.
	expiresAt map[string]time.Time
	queue     expiryHeap
	// sooner: the first that is due is another one.
	headChanged chan struct{}
}

func newEventExpiry(t cats.Type, ttl time.Duration) *eventExpiry {
	if t != eventType {
		return nil
	}
	return &eventExpiry{ttl: ttl, expiresAt: map[string]time.Time{}, headChanged: make(chan struct{}, 1)}
}

// eventType is Events, whichever group they are read from.
var eventType = cats.TypeOf("v1", "Event")

// note keeps an Event's time; false: it is too old already.
func (a *eventExpiry) track(path string, object map[string]any, now time.Time) bool {
	if a == nil {
		return true
	}
	lastSeen := lastSeenTime(object)
	if lastSeen.After(now) {
		lastSeen = now // another clock
	}
	expiresAt := lastSeen.Add(a.ttl)
	a.mu.Lock()
	defer a.mu.Unlock()
	if !expiresAt.After(now) {
		delete(a.expiresAt, path)
		return false
	}
	_, tracked := a.expiresAt[path]
	a.expiresAt[path] = expiresAt
	if !tracked {
		heap.Push(&a.queue, expiryItem{expiresAt, path})
		if a.queue[0].path == path {
			wake.Up(a.headChanged)
		}
	}
	return true
}

// forget is about an Event that left by itself.
func (a *eventExpiry) untrack(path string) {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.expiresAt, path)
}

// over returns the Events whose time has come, and when the next one is due.
func (a *eventExpiry) popExpired(now time.Time) (paths []string, next time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for len(a.queue) > 0 {
		first := a.queue[0]
		expiresAt, tracked := a.expiresAt[first.path]
		switch {
		case !tracked:
			heap.Pop(&a.queue)
		case expiresAt.After(first.expiresAt):
			a.queue[0].expiresAt = expiresAt
			heap.Fix(&a.queue, 0)
		case first.expiresAt.After(now):
			return paths, first.expiresAt
		default:
			heap.Pop(&a.queue)
			delete(a.expiresAt, first.path)
			paths = append(paths, first.path)
		}
	}
	return paths, now.Add(a.ttl)
}

// expire hands on the Events that are to leave, until ctx ends.
func (a *eventExpiry) run(ctx context.Context, remove func(path string) error) error {
	for {
		paths, next := a.popExpired(time.Now())
		for _, path := range paths {
			if err := remove(path); err != nil {
				return err
			}
		}
		timer := time.NewTimer(time.Until(next))
		select {
		case <-ctx.Done():
		case <-timer.C:
		case <-a.headChanged:
		}
		timer.Stop()
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
}

// happened is when an Event was last seen. Which of the times are set depends on who made it.
func lastSeenTime(object map[string]any) time.Time {
	series, _ := object["series"].(map[string]any)
	metadata, _ := object["metadata"].(map[string]any)
	seen := parseTimestamp(object["lastTimestamp"])
	if t := parseTimestamp(series["lastObservedTime"]); t.After(seen) {
		seen = t
	}
	for _, v := range []any{object["eventTime"], object["firstTimestamp"], metadata["creationTimestamp"]} {
		if seen.IsZero() {
			seen = parseTimestamp(v)
		}
	}
	return seen
}

func parseTimestamp(v any) time.Time {
	text, _ := v.(string)
	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return time.Time{}
	}
	return t
}

type expiryItem struct {
	expiresAt time.Time
	path      string
}

// dueList is a heap, the first due first.
type expiryHeap []expiryItem

func (d expiryHeap) Len() int           { return len(d) }
func (d expiryHeap) Less(i, j int) bool { return d[i].expiresAt.Before(d[j].expiresAt) }
func (d expiryHeap) Swap(i, j int)      { d[i], d[j] = d[j], d[i] }
func (d *expiryHeap) Push(x any)        { *d = append(*d, x.(expiryItem)) }
func (d *expiryHeap) Pop() any {
	last := (*d)[len(*d)-1]
	*d = (*d)[:len(*d)-1]
	return last
}
