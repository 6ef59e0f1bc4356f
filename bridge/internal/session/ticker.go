package session

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/identity"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// clusterInfoRetryTicks is the number of one-second ticks between attempts to store cluster info after a failure.
const clusterInfoRetryTicks = 10

// listFailureCheckTicks is the number of ticks between checks for list failures that another replica has overwritten.
const listFailureCheckTicks = 3

// sessionTicker calls tick on every session once per second. One timer serves thousands of mostly idle sessions, and it
// runs only while there are sessions.
type sessionTicker struct {
	mu sync.Mutex
	// tickCounts holds the number of ticks that each session has received.
	tickCounts map[*session]int
	timer      *time.Timer
}

func (c *sessionTicker) add(sess *session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.tickCounts) == 0 {
		c.tickCounts = map[*session]int{}
		c.timer = time.AfterFunc(time.Second, c.tickAll)
	}
	c.tickCounts[sess] = 0
}

// remove unregisters a session. The session receives no ticks after remove returns.
func (c *sessionTicker) remove(sess *session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if delete(c.tickCounts, sess); len(c.tickCounts) == 0 {
		c.timer.Stop()
	}
}

func (c *sessionTicker) tickAll() {
	c.mu.Lock()
	all := slices.Collect(maps.Keys(c.tickCounts))
	c.mu.Unlock()
	for _, sess := range all {
		c.tickSession(sess)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.tickCounts) > 0 {
		c.timer.Reset(time.Second)
	}
}

// tickSession ticks one session if it is still registered. The lock is taken separately for each session, so that add
// and remove never wait for thousands of ticks.
func (c *sessionTicker) tickSession(sess *session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ticks, ok := c.tickCounts[sess]; ok {
		c.tickCounts[sess]++
		sess.tick(ticks + 1)
	}
}

// tick advances the state machine's time, and closes the session if its identity is no longer valid.
func (sess *session) tick(ticks int) {
	if sess.ctx.Err() != nil {
		return
	}
	leaving := false
	sess.updateStateMachine(func(now time.Time) {
		if until := sess.identity.ExpiresAt; !until.IsZero() && now.After(until) {
			// Drain the session instead of closing it, so that running operations can finish. The agent has renewed its
			// credentials, and presents them when it reconnects.
			sess.stateMachine.Drain(now, nil, "the credentials that opened the session have expired")
		}
		sess.stateMachine.Tick(now)
		leaving = sess.stateMachine.Leaving()
		if ticks%clusterInfoRetryTicks == 0 {
			sess.retryUnsavedClusterInfo()
		}
		if ticks%listFailureCheckTicks == 0 {
			sess.restoreAllListFailures()
		}
	})
	if leaving {
		busy := sess.service.cfg.Router.IsBusy(sess.id)
		sess.updateStateMachine(func(now time.Time) { sess.stateMachine.Busy(now, busy) })
	}
	if err := sess.checkIdentity(); errors.Is(err, identity.ErrAccountsAdded) {
		sess.updateStateMachine(func(now time.Time) { sess.stateMachine.Drain(now, nil, err.Error()) })
	} else if err != nil {
		sess.log.Warn("closing session because the agent's identity is no longer valid", "agent", sess.agentName(), "identity", sess.identity.ID(),
			"reason", err.Error())
		sess.service.rejections.WithLabelValues(rejectedRevokedIdentity).Inc()
		code := linkv1.Close_CODE_REFUSED
		if errors.Is(err, identity.ErrRulesChanged) {
			// A refused agent waits for minutes, which would interrupt the accounts that it may still serve.
			code = linkv1.Close_CODE_RETRY
		}
		sess.updateStateMachine(func(now time.Time) {
			sess.stateMachine.Close(now, code, err.Error(), 0)
		})
	}
}

// checkIdentity returns an error if the session's identity is no longer valid.
func (sess *session) checkIdentity() error {
	select {
	case <-sess.identity.Invalidated:
		return identity.ErrUnauthenticated
	default:
	}
	if sess.identity.CheckKey != nil {
		if err := sess.identity.CheckKey(sess.agentName()); err != nil {
			return err
		}
	}
	if sess.identity.Revalidate == nil {
		return nil
	}
	return sess.identity.Revalidate()
}
