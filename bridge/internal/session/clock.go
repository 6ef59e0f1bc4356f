package session

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/identity"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// saveEvery is after how many seconds facts that the database did not take are tried again.
const saveEvery = 10

// clock tells all sessions the time, each second while there are any: one goroutine for thousands of them, which have
// mostly nothing to do.
type clock struct {
	mu sync.Mutex
	// ticks are how many seconds each session has been told.
	ticks  map[*session]int
	second *time.Timer
}

func (c *clock) start(e *session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.ticks) == 0 {
		c.ticks = map[*session]int{}
		c.second = time.AfterFunc(time.Second, c.pass)
	}
	c.ticks[e] = 0
}

// stop returns when the session is told nothing more.
func (c *clock) stop(e *session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if delete(c.ticks, e); len(c.ticks) == 0 {
		c.second.Stop()
	}
}

func (c *clock) pass() {
	c.mu.Lock()
	all := slices.Collect(maps.Keys(c.ticks))
	c.mu.Unlock()
	for _, e := range all {
		c.tell(e)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.ticks) > 0 {
		c.second.Reset(time.Second)
	}
}

// tell lets others in between two sessions: who comes or goes does not wait for thousands.
func (c *clock) tell(e *session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ticks, there := c.ticks[e]; there {
		c.ticks[e]++
		e.tick(ticks + 1)
	}
}

// tick tells the machine the time, and ends the session with its identity.
func (e *session) tick(ticks int) {
	if e.ctx.Err() != nil {
		return
	}
	leaving := false
	e.step(func(now time.Time) {
		if until := e.identity.Until; !until.IsZero() && now.After(until) {
			// Not a reason to end anything: the agent has newer ones by now, and shows them when it connects again.
			e.core.Drain(now, nil, "the credentials that opened the session have expired")
		}
		e.core.Tick(now)
		leaving = e.core.Leaving()
		if ticks%saveEvery == 0 {
			e.saveAgain()
		}
	})
	if leaving {
		busy := e.service.cfg.Router.Busy(e.id)
		e.step(func(now time.Time) { e.core.Busy(now, busy) })
	}
	if err := e.disowned(); err != nil {
		e.log.Warn("closing session because the agent's identity is no longer valid", "agent", e.name(), "identity", e.identity.ID(),
			"reason", err.Error())
		e.service.refusals.WithLabelValues(refusedRevocation).Inc()
		e.step(func(now time.Time) { e.core.Close(now, linkv1.Close_CODE_REFUSED, err.Error(), 0) })
	}
}

// disowned says why the session's identity is not valid any more; nil: it is.
func (e *session) disowned() error {
	select {
	case <-e.identity.Ended:
		return identity.ErrUnauthenticated
	default:
	}
	if e.identity.Recheck == nil {
		return nil
	}
	return e.identity.Recheck()
}
