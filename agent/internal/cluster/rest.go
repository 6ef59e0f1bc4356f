package cluster

import (
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
)

// Rest ends the watches of all kinds, until it is called with false: then they are listed anew. The sink is told that
// the listings have begun meanwhile. What feeds facts goes on.
func (c *Cluster) SetStandby(standby bool) {
	if c.standby.Swap(standby) != standby {
		wake.Up(c.configChanged)
	}
}

// Listing is how long the API server took for the last listings of all kinds, one after the other. known: there is one
// of each kind that can be listed.
func (c *Cluster) ListDuration() (total time.Duration, known bool) {
	c.mu.Lock()
	discovered := c.watchedKinds != nil
	c.mu.Unlock()
	if !discovered { // discovery has not been read yet, say
		return 0, false
	}
	for _, s := range c.allStates() {
		s.mu.Lock()
		state, duration := s.status.State, s.listDuration
		s.mu.Unlock()
		switch state {
		case "live", "resting":
			total += duration
		case "listing", "waiting":
			return 0, false
		}
	}
	return total, true
}

// restKinds ends the watches of kinds, and begins none. One of which something is forbidden goes on: it would take its
// time again to believe that.
func (r *watchManager) suspendKinds(kinds map[cats.Type]*meta.RESTMapping) {
	var wg sync.WaitGroup
	for t, m := range kinds {
		k, s := r.kinds[t], r.cluster.stateOf(t)
		if status := s.snapshot(); k != nil && (k.suspended || status.State == "forbidden" ||
			len(status.DeniedNamespaces) > 0) {
			continue
		}
		done := make(chan struct{})
		close(done)
		r.kinds[t] = &watchHandle{mapping: m, suspended: true, cancel: func() {}, done: done}
		delete(r.dropReasons, t)
		wg.Go(func() {
			if k != nil {
				k.stop()
			}
			s.setState("resting", nil)
			s.progress.beginList()
			r.sink.Begin(t)
		})
	}
	wg.Wait()
}
