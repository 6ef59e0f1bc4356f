package session

import (
	"sync"
	"time"
)

// sessionTicker runs a round every second while there are sessions. A round ticks the sessions that have changed or
// reached a deadline, and checks the identities that may have changed. It does not touch the other sessions.
type sessionTicker struct {
	// tokenRevision is identity.AgentAuthenticator.TokenRevision.
	tokenRevision func() uint64

	// visitMu is held during the visit of one session. The lock order is visitMu, session.mu, mu.
	visitMu sync.Mutex

	mu        sync.Mutex
	schedules map[*session]tickSchedule
	// checkedRevision is the token revision at the start of the last round.
	checkedRevision uint64
	timer           *time.Timer
}

type tickSchedule struct {
	dueAt time.Time
	// needsRevalidation is true for an identity that must be polled, such as a certificate from an external CA.
	needsRevalidation bool
}

// tickVisit is a session whose identity a round checks.
type tickVisit struct {
	session   *session
	needsTick bool
}

// add registers a session, which the next round ticks.
func (c *sessionTicker) add(sess *session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.schedules) == 0 {
		c.schedules = map[*session]tickSchedule{}
		c.timer = time.AfterFunc(time.Second, c.runRound)
	}
	c.schedules[sess] = tickSchedule{needsRevalidation: sess.identity.Revalidate != nil}
}

// remove unregisters a session whose context has ended. The session receives no ticks after remove returns.
func (c *sessionTicker) remove(sess *session) {
	c.visitMu.Lock()
	defer c.visitMu.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.schedules, sess)
	if len(c.schedules) == 0 {
		c.timer.Stop()
	}
}

// schedule sets the time of a registered session's next tick.
func (c *sessionTicker) schedule(sess *session, dueAt time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if schedule, ok := c.schedules[sess]; ok {
		schedule.dueAt = dueAt
		c.schedules[sess] = schedule
	}
}

func (c *sessionTicker) runRound() {
	for _, v := range c.planRound(time.Now()) {
		c.visit(v)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.schedules) > 0 {
		c.timer.Reset(time.Second)
	}
}

func (c *sessionTicker) planRound(now time.Time) (visits []tickVisit) {
	c.mu.Lock()
	defer c.mu.Unlock()
	revision := c.tokenRevision()
	haveTokensChanged := revision != c.checkedRevision
	c.checkedRevision = revision

	for sess, schedule := range c.schedules {
		isDue := !now.Before(schedule.dueAt)
		if isDue || haveTokensChanged || schedule.needsRevalidation {
			visits = append(visits, tickVisit{session: sess, needsTick: isDue})
		}
	}
	return visits
}

// visit takes the lock separately for each session, so that remove never waits for thousands of visits.
func (c *sessionTicker) visit(v tickVisit) {
	c.visitMu.Lock()
	defer c.visitMu.Unlock()
	if v.session.ctx.Err() != nil {
		return
	}
	if v.needsTick {
		v.session.tick()
	}
	v.session.enforceIdentity()
}
