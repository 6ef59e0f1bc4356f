package operations

import (
	"errors"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
)

// This file decides who waits for a disconnected agent. The router waits only for a reconnect, because it blocks a
// thread of its caller. It leaves longer absences, such as a node drain, to the caller, which can send the operation
// again while IsAgentExpected is true. Only the caller knows whether its stage still wants the operation.

// maxReconnectTimeout is the longest time that the router waits for an agent.
const maxReconnectTimeout = 15 * time.Second

// IsAgentExpected reports whether err means that an operation was not started, and that its agent may return soon.
func IsAgentExpected(err error) bool {
	disconnected, isDisconnected := errors.AsType[*DisconnectedError](err)
	return isDisconnected && disconnected.IsAgentExpected
}

// StartDrain makes every wait for an agent end before the bridge exits. Otherwise, the caller would lose its
// connection, and could not know that its operation was never started.
//
// Without another bridge, no agent can return before this one has restarted. A wait would only delay that restart,
// and use up the time for which callers wait for a bridge.
func (r *Router) StartDrain(hasOtherBridges bool) {
	if hasOtherBridges {
		r.waitsEndAt.Store(new(time.Now().Add(maxReconnectTimeout)))
		return
	}
	r.waitsEndAt.Store(new(time.Now()))
	r.updateTracker(r.operationTracker.EndSessionWaits)
}

// reconnectTimeout returns how long an operation that starts now waits in the router for an agent.
func (r *Router) reconnectTimeout(caller call.Caller, account accounts.Account, isMutation bool) time.Duration {
	limit := min(maxReconnectTimeout, r.cfg.AgentWaitTimeout)
	if endAt := r.waitsEndAt.Load(); endAt != nil {
		limit = min(limit, max(time.Until(*endAt), 0))
	}
	if isMutation || account.IsConnected() {
		return limit
	}
	if caller.IsDeck && account.IsDisconnected() {
		return 0
	}
	// Reads are repeated, so a limit for each of them would keep Orca's and Clouddriver's threads busy.
	return max(limit-r.absence(account), 0)
}

// isAgentExpected reports whether the agent of an account may return soon, after no agent has accepted an operation.
func (r *Router) isAgentExpected(account accounts.Account) bool {
	if len(account.OtherBridges) > 0 {
		return false // The agent is connected, and its bridge is unreachable.
	}
	if account.IsConnected() {
		return r.cfg.AgentWaitTimeout > 0 // The agent is shutting down, or has just connected.
	}
	return r.absence(account) < r.cfg.AgentWaitTimeout
}

// absence returns how long a disconnected account has had no agent. The time before this bridge started does not count,
// because the agent may have had no bridge to connect to.
func (r *Router) absence(account accounts.Account) time.Duration {
	return min(time.Since(account.LastSeen), time.Since(r.startedAt))
}
