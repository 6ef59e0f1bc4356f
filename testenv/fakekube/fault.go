package fakekube

import (
	"slices"
	"sync"
	"time"
)

// BreakMode specifies how a fault breaks a response body.
type BreakMode int

const (
	// NoBreak leaves the body intact.
	NoBreak BreakMode = iota
	// Stall stops sending but keeps the connection open. The response resumes when the fault is removed.
	Stall
	// Truncate ends the body normally, but in the middle of an object.
	Truncate
	// Reset resets the connection in the middle of an object, which also ends all other requests on the connection.
	Reset
	// Abort resets the request's HTTP/2 stream in the middle of an object. Other requests on the connection continue.
	Abort
	// Garble sends an object that is not valid JSON.
	Garble
	// Expire makes a watch send an ERROR event with code 410.
	Expire
	// Fail makes a watch send an ERROR event with code 500.
	Fail
	// UnknownEvent makes a watch send an event of an invalid type.
	UnknownEvent
)

// Fault describes a failure to inject into requests. A fault that breaks the body also affects open watches.
type Fault struct {
	// Resource is the plural name of the affected kind. If it is empty, all kinds are affected.
	Resource string
	// Verb is get, list, watch, create, update or delete. If it is empty, all verbs are affected.
	Verb string
	// Times is the number of affected requests. If it is 0, the fault applies until it is removed.
	Times int

	// Delay is the wait before the response starts. ItemDelay is the wait before each object.
	Delay, ItemDelay time.Duration
	// Status, if not 0, replaces the response with an error such as 403, 429 or 500. RetryAfter, if not 0, sets the
	// Retry-After header.
	Status     int
	RetryAfter time.Duration
	// After is the number of objects to send before Break takes effect.
	After int
	Break BreakMode
}

// faultSet holds the active faults of a cluster.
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

// Fault injects f into requests to the cluster until restore is called. It is safe to call restore more than once. If
// several faults match a request, the earliest applies.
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

// match returns the fault for a request, or nil, and counts it as used. If the response has started, only faults that
// break the body match.
func (f *faultSet) match(resource, verb string, started bool) *activeFault {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, fault := range f.list {
		switch {
		case fault.Resource != "" && fault.Resource != resource, fault.Verb != "" && fault.Verb != verb:
		case started && fault.Break == NoBreak:
		case fault.Times > 0 && fault.remaining == 0:
		default:
			fault.remaining--
			return fault
		}
	}
	return nil
}

func (f *faultSet) addedChan() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.added
}
