package admission

import (
	"fmt"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"

	"github.com/fairlead/fairlead/bridge/internal/core/session/capacity"
)

// This file decides when an agent that a full bridge rejects tries again. A load balancer picks the next bridge, so
// the agent may need many attempts to reach the only bridge that has room for it.

const (
	// A rejected agent waits at least redirectRetryDelay if another bridge has room, and fullRetryDelay otherwise.
	redirectRetryDelay = time.Second
	fullRetryDelay     = 15 * time.Second
	// For returnPeriod after an agent's session, operations still wait for it, so it waits only returnRetryDelay.
	returnPeriod     = 30 * time.Second
	returnRetryDelay = 100 * time.Millisecond

	// These rates, per second, keep short delays from multiplying the handshakes of thousands of rejected agents.
	maxReturnRetryRate      = 20
	maxEmptyBridgeRetryRate = 5
)

// retryPolicy chooses the delays of rejected agents.
type retryPolicy struct{ returnRetries, emptyBridgeRetries *rate.Limiter }

func newRetryPolicy() retryPolicy {
	return retryPolicy{
		returnRetries:      rate.NewLimiter(maxReturnRetryRate, maxReturnRetryRate),
		emptyBridgeRetries: rate.NewLimiter(maxEmptyBridgeRetryRate, maxEmptyBridgeRetryRate),
	}
}

// rejectedAgent is what a bridge knows about an agent that it has no room for.
type rejectedAgent struct {
	// absence is the time since the agent's account had a session.
	absence time.Duration
	// hasSession is true if another process serves the account, or if the end of its session is not yet known.
	hasSession       bool
	hasRoomElsewhere bool
	// hasEmptyBridge is true if another bridge has no agents, so that its room is unknown.
	hasEmptyBridge bool
}

func (p retryPolicy) delay(now time.Time, agent rejectedAgent) time.Duration {
	isReturning := agent.absence < returnPeriod
	if isReturning && p.returnRetries.AllowN(now, 1) {
		if agent.hasSession {
			return redirectRetryDelay
		}
		return returnRetryDelay
	}
	if agent.hasRoomElsewhere {
		return redirectRetryDelay
	}
	if agent.hasEmptyBridge && p.emptyBridgeRetries.AllowN(now, 1) {
		return redirectRetryDelay
	}
	mayHaveReservation := agent.absence < capacity.ReservationTTL
	if mayHaveReservation {
		return busyRetryDelay
	}
	return fullRetryDelay
}

// rejectForCapacity returns the response to an agent that does not fit. If no other bridge has room either, it makes
// room for a first agent, and records any other agent as waiting.
func (c *Controller) rejectForCapacity(d Declaration) *RetryError {
	agent := d.Agent
	now := time.Now()
	peers := c.peerCapacities()
	rejected := rejectedAgent{
		absence:          now.Sub(c.opts.Directory.LastServedAt(agent.Key.Account)),
		hasSession:       len(c.opts.Directory.Sessions(agent.Key.Account)) > 0,
		hasRoomElsewhere: capacity.HasRoom(peers, agent.Load()),
		hasEmptyBridge:   capacity.FindEmpty(peers) != "",
	}
	if !rejected.hasRoomElsewhere && c.makeRoom(d) {
		reason := describeFullBridge(c.Capacity()) + ". A standby replica will make room, so the agent tries again"
		return &RetryError{code: codes.ResourceExhausted, Reason: reason, Delay: redirectRetryDelay}
	}
	if !rejected.hasRoomElsewhere {
		c.recordNoRoom(agent)
	}
	reason := describeFullBridge(c.Capacity()) + ". " + describeOtherBridges(rejected)

	return &RetryError{code: codes.ResourceExhausted, Reason: reason, Delay: c.retries.delay(now, rejected)}
}

func describeFullBridge(r capacity.Report) string {
	sessions := r.Open.Sessions + r.Reserved.Sessions
	if r.Limits.ExceedsMaxSessions(sessions + 1) {
		return fmt.Sprintf("bridge %s is full: agents.maximumSessions is %d", r.Bridge, r.Limits.MaxSessions)
	}
	return fmt.Sprintf("bridge %s is full: it holds %d agents with a memory limit of %d MiB", r.Bridge, sessions,
		r.Limits.MemoryBytes>>20)
}

func describeOtherBridges(agent rejectedAgent) string {
	if agent.hasRoomElsewhere {
		return "Another bridge has room, so the agent tries again"
	}
	if agent.hasEmptyBridge {
		return `Another bridge has no agents yet, so the agent tries again; if this persists, run "fairlead status"`
	}
	return `No other bridge has room for a new agent; run "fairlead status" for the fix`
}
