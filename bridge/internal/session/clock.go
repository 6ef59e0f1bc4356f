package session

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/identity"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// factsRetryTicks is the number of one-second ticks between attempts to store facts after a failure.
const factsRetryTicks = 10

// clock ticks every session once per second. One timer serves thousands of mostly idle sessions, and it runs only while
// there are sessions.
type clock struct {
	mu sync.Mutex
	// ticks counts the ticks that each session has received.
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

// remove unregisters a session. The session receives no ticks after remove returns.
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

// tickSession holds the lock for one session only, so that add and remove never wait for thousands of ticks.
func (c *clock) tickSession(sess *session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ticks, ok := c.ticks[sess]; ok {
		c.ticks[sess]++
		sess.tick(ticks + 1)
	}
}

// tick advances the state machine's time, and closes the session if its identity is no longer valid.
func (sess *session) tick(ticks int) {
	if sess.ctx.Err() != nil {
		return
	}
	leaving := false
	sess.step(func(now time.Time) {
		if until := sess.identity.Until; !until.IsZero() && now.After(until) {
			// Drain instead of closing: the agent has renewed its credentials, and presents them when it reconnects.
			sess.machine.Drain(now, nil, "the credentials that opened the session have expired")
		}
		sess.machine.Tick(now)
		leaving = sess.machine.Leaving()
		if ticks%factsRetryTicks == 0 {
			sess.retryUnsavedFacts()
		}
	})
	if leaving {
		busy := sess.service.cfg.Router.IsBusy(sess.id)
		sess.step(func(now time.Time) { sess.machine.Busy(now, busy) })
	}
	if err := sess.checkIdentity(); err != nil {
		sess.log.Warn("closing session because the agent's identity is no longer valid", "agent", sess.agentName(), "identity", sess.identity.ID(),
			"reason", err.Error())
		sess.service.rejections.WithLabelValues(rejectedRevoked).Inc()
		sess.step(func(now time.Time) { sess.machine.Close(now, linkv1.Close_CODE_REFUSED, err.Error(), 0) })
	}
}

// checkIdentity returns an error if the session's identity is no longer valid.
func (sess *session) checkIdentity() error {
	select {
	case <-sess.identity.Done:
		return identity.ErrUnauthenticated
	default:
	}
	if sess.identity.Recheck == nil {
		return nil
	}
	return sess.identity.Recheck()
}
