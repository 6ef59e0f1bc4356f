package fakekube

import (
	"slices"
	"sync"
	"time"
)

// Break is how the body of an answer goes wrong.
type BreakMode int

const (
	// Whole bodies are as they should be.
	NoBreak BreakMode = iota
	// Stall: nothing more comes, and the connection stays, until the fault is mended; then it goes on.
	Stall
	// Truncate: the body ends in the middle of an object as if that were its end.
	Truncate
	// Reset: the connection is reset in the middle of an object, with everything else on it.
	Reset
	// Abort: the request's stream is reset in the middle of an object; others on the connection go on (HTTP/2).
	Abort
	// Garble: an object is no JSON.
	Garble
	// Expire: a watch sends an ERROR event that says 410.
	Expire
	// Fail: a watch sends an ERROR event that says 500.
	Fail
	// Unknown: a watch sends an event of a type that does not exist.
	UnknownEvent
)

// Fault is what goes wrong with requests. Watches that run already are concerned too, by what breaks their body.
type Fault struct {
	// Resource is the plural of the kind concerned; "": all.
	Resource string
	// Verb is get, list, watch, create, update or delete; "": all.
	Verb string
	// Times is how many requests it happens to; 0: to all until it is mended.
	Times int

	// Delay passes before the answer begins, Pace before each object.
	Delay, ItemDelay time.Duration
	// Status, if not 0, is answered instead: 403, 429, 500…; with RetryAfter, if that is not 0.
	Status     int
	RetryAfter time.Duration
	// After so many objects the body is broken.
	After int
	Break BreakMode
}

// faults are those that a cluster has now.
type faultSet struct {
	mu    sync.Mutex
	list  []*activeFault
	added chan struct{}
}

type activeFault struct {
	Fault

	remaining int
	removed   chan struct{}
}

func newFaultSet() faultSet { return faultSet{added: make(chan struct{})} }

// Fault makes requests to the cluster go wrong until mend is called, which may be done more than once. Of several
// faults that fit a request, the first one happens to it.
func (c *Cluster) Fault(f Fault) (restore func()) {
	active := &activeFault{Fault: f, remaining: f.Times, removed: make(chan struct{})}
	c.faults.mu.Lock()
	defer c.faults.mu.Unlock()
	c.faults.list = append(c.faults.list, active)
	close(c.faults.added)
	c.faults.added = make(chan struct{})
	return sync.OnceFunc(func() {
		c.faults.mu.Lock()
		defer c.faults.mu.Unlock()
		c.faults.list = slices.DeleteFunc(c.faults.list, func(f *activeFault) bool { return f == active })
		close(active.removed)
	})
}

// take finds the fault that happens to a request, and counts it. running: its answer has begun.
func (f *faultSet) match(resource, verb string, started bool) *activeFault {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, item := range f.list {
		switch {
		case item.Resource != "" && item.Resource != resource, item.Verb != "" && item.Verb != verb:
		case started && item.Break == NoBreak:
		case item.Times > 0 && item.remaining == 0:
		default:
			item.remaining--
			return item
		}
	}
	return nil
}

func (f *faultSet) addedChan() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.added
}
