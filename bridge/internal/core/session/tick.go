package session

import (
	"errors"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// clusterInfoRetryTicks is the number of one-second ticks between attempts to store cluster info after a failure.
const clusterInfoRetryTicks = 10

// factsCheckTicks is the number of ticks between checks of the stored list failures and pending kinds, which another
// session may have overwritten.
const factsCheckTicks = 3

// requestTick makes the ticker's next round tick the session. Call it after any change that can affect nextTickAt. The
// caller holds the session lock.
func (sess *session) requestTick() {
	if !sess.isTickDue {
		sess.isTickDue = true
		sess.service.ticker.schedule(sess, time.Time{})
	}
}

// tick advances the state machine's time, and schedules the next tick.
func (sess *session) tick() {
	leaving := false
	sess.updateStateMachine(func(now time.Time) {
		if until := sess.identity.ExpiresAt; !until.IsZero() && now.After(until) {
			// Drain the session instead of closing it, so that running operations can finish. The agent has renewed its
			// credentials, and presents them when it reconnects.
			sess.stateMachine.Drain(now, nil, "the credentials that opened the session have expired")
		}
		sess.stateMachine.Tick(now)
		leaving = sess.stateMachine.Leaving()

		sess.tickCount++
		if sess.tickCount%clusterInfoRetryTicks == 0 {
			sess.retryUnsavedClusterInfo()
		}
		if sess.tickCount%factsCheckTicks == 0 {
			sess.restoreAllListFailures()
			for account := range sess.accounts {
				sess.reconcileKinds(account, true)
			}
		}

		sess.isTickDue = false
		sess.service.ticker.schedule(sess, sess.nextTickAt(now))
	})
	if leaving {
		busy := sess.IsBusy()
		sess.updateStateMachine(func(now time.Time) { sess.stateMachine.Busy(now, busy) })
	}
}

// nextTickAt returns when the session needs a tick if nothing changes. The caller holds the session lock.
func (sess *session) nextTickAt(now time.Time) time.Time {
	if len(sess.unsavedClusterInfo) > 0 || sess.hasListFailures() {
		return now
	}
	next := sess.stateMachine.NextTickAt()
	if expiresAt := sess.identity.ExpiresAt; !expiresAt.IsZero() && expiresAt.Before(next) {
		return expiresAt
	}
	return next
}

// enforceIdentity ends the session if its identity is no longer valid.
func (sess *session) enforceIdentity() {
	if err := sess.checkIdentity(); errors.Is(err, identity.ErrAccountsAdded) {
		sess.updateStateMachine(func(now time.Time) { sess.stateMachine.Drain(now, nil, err.Error()) })
	} else if err != nil {
		sess.log.Warn("closing session because the agent's identity is no longer valid", "agent", sess.AgentName(),
			"identity", sess.identity.ID(), "reason", err.Error())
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
		if err := sess.identity.CheckKey(sess.AgentName()); err != nil {
			return err
		}
	}
	if sess.identity.Revalidate == nil {
		return nil
	}
	return sess.identity.Revalidate()
}
