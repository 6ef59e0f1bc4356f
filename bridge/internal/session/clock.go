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
const factsRetryTicks = 10

// clock tells all sessions the time, each second while there are any: one goroutine for thousands of them, which have
// mostly nothing to do.
type clock struct {
	mu sync.Mutex
	// ticks are how many seconds each session has been told.
	ticks map[*session]int
	timer *time.Timer
}

func (c *clock) add(sess *session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.ticks) == 0 {
		c.ticks = map[*session]int{}
		c.timer = time.AfterFunc(time.Second, c.tickAll)
	}
	c.ticks[sess] = 0
}

// stop returns when the session is told nothing more.
func (c *clock) remove(sess *session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if delete(c.ticks, sess); len(c.ticks) == 0 {
		c.timer.Stop()
	}
}

func (c *clock) tickAll() {
	c.mu.Lock()
	all := slices.Collect(maps.Keys(c.ticks))
	c.mu.Unlock()
	for _, sess := range all {
		c.tickSession(sess)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.ticks) > 0 {
		c.timer.Reset(time.Second)
	}
}

// tell lets others in between two sessions: who comes or goes does not wait for thousands.
func (c *clock) tickSession(sess *session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ticks, ok := c.ticks[sess]; ok {
		c.ticks[sess]++
		sess.tick(ticks + 1)
	}
}

// tick tells the machine the time, and ends the session with its identity.
func (sess *session) tick(ticks int) {
	if sess.ctx.Err() != nil {
		return
	}
	leaving := false
	sess.step(func(now time.Time) {
		if until := sess.identity.Until; !until.IsZero() && now.After(until) {
			// Not a reason to end anything: the agent has newer ones by now, and shows them when it connects again.
			sess.machine.Drain(now, nil, "the credentials that opened the session have expired")
		}
		sess.machine.Tick(now)
		leaving = sess.machine.Leaving()
		if ticks%factsRetryTicks == 0 {
			sess.retryUnsavedFacts()
		}
	})
	if leaving {
		busy := sess.service.cfg.Router.Busy(sess.id)
		sess.step(func(now time.Time) { sess.machine.Busy(now, busy) })
	}
	if err := sess.checkIdentity(); err != nil {
		sess.log.Warn("closing session because the agent's identity is no longer valid", "agent", sess.agentName(), "identity", sess.identity.ID(),
			"reason", err.Error())
		sess.service.rejections.WithLabelValues(rejectedRevoked).Inc()
		sess.step(func(now time.Time) { sess.machine.Close(now, linkv1.Close_CODE_REFUSED, err.Error(), 0) })
	}
}

// disowned says why the session's identity is not valid any more; nil: it is.
func (sess *session) checkIdentity() error {
	select {
	case <-sess.identity.Ended:
		return identity.ErrUnauthenticated
	default:
	}
	if sess.identity.Recheck == nil {
		return nil
	}
	return sess.identity.Recheck()
}
