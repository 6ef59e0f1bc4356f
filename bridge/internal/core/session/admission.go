package session

import (
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/core/session/capacity"
	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file admits a session when its Hello arrives, because the accounts in the Hello determine the agent's size, and
// distinguish agents that share an identity. Until then, the session is pending. A rejected session does not use up the
// rate limit, and reaches neither the directory nor the registry.

const (
	// maxPendingSessions limits the sessions that wait for their Hello or for the rate limit. One identity cannot take
	// all of them.
	maxPendingSessions            = 600
	maxPendingSessionsPerIdentity = 500

	// busyRetryDelay is the minimum wait of a rejected agent that will soon be admitted.
	busyRetryDelay = 3 * time.Second
)

// retryError rejects a session for now. The agent retries on a new connection, which may reach another bridge.
type retryError struct {
	code   codes.Code
	reason string
	delay  time.Duration
}

var errBusy = &retryError{code: codes.Unavailable, delay: busyRetryDelay,
	reason: "too many agents are connecting to this bridge; retry later"}

func (e *retryError) Error() string { return e.reason }

// GRPCStatus returns the status of the session stream.
func (e *retryError) GRPCStatus() *status.Status { return status.New(e.code, e.reason) }

func (e *retryError) closeFrame() *linkv1.SessionDown {
	return &linkv1.SessionDown{Frame: &linkv1.SessionDown_Close{Close: &linkv1.Close{
		Code: linkv1.Close_CODE_RETRY, Reason: e.reason, RetryAfterMs: uint32(e.delay.Milliseconds())}}}
}

// hasTooManyPending reports whether an identity must wait before it opens a session. The caller holds s.mu.
func (s *Service) hasTooManyPending(subject string) bool {
	open, _ := s.ledger.Loads()
	pending := len(s.sessionsBySecret) - open.Sessions
	return pending >= maxPendingSessions || s.pendingPerIdentity[subject] >= maxPendingSessionsPerIdentity
}

// requestAdmission reports whether the session is admitted, and closes the session otherwise.
func (sess *session) requestAdmission(hello *linkv1.Hello) bool {
	if sess.ctx.Err() != nil {
		return false
	}
	agent := sizeOfAgent(sess, hello.GetAccounts())
	if hello.GetAccountsFollow() {
		agent = capacity.Agent{} // requestResize decides when the accounts arrive.
	}

	rejection := sess.service.admit(sess, agent)
	if rejection == nil {
		return true
	}
	sess.updateStateMachine(func(now time.Time) {
		sess.rejection = rejection
		sess.stateMachine.Close(now, linkv1.Close_CODE_RETRY, rejection.reason, rejection.delay)
	})
	return false
}

func sizeOfAgent(sess *session, accounts []*linkv1.Account) capacity.Agent {
	accounts = accounts[:min(len(accounts), limits.AccountsPerAgent)] // The state machine rejects more.
	agent := capacity.Agent{Key: capacity.AgentKey{Subject: sess.identity.Subject()}, Accounts: len(accounts)}
	for _, account := range accounts {
		name := account.GetName()
		isFirst := agent.Key.Account == "" || name < agent.Key.Account
		if isFirst && len(name) <= limits.AccountNameBytes && sess.identity.Allows(name) {
			agent.Key = capacity.AgentKey{Account: name}
		}
	}
	return agent
}

// admit waits for the rate limit, and records the session in the ledger if the bridge has room.
func (s *Service) admit(sess *session, agent capacity.Agent) *retryError {
	if !s.hasRoomFor(agent) {
		return s.rejectForCapacity(sess, agent)
	}
	if s.sessionRateLimiter.wait(sess.ctx, sess.identity.Subject()) != nil {
		return errBusy
	}
	if s.tryAdmit(sess, agent) {
		return nil
	}
	if sess.ctx.Err() != nil {
		return errBusy
	}
	return s.rejectForCapacity(sess, agent)
}

func (s *Service) hasRoomFor(agent capacity.Agent) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ledger.CanAdmit(s.limits, agent)
}

// tryAdmit records a session in the ledger, unless the session has ended or the bridge has no room.
func (s *Service) tryAdmit(sess *session, agent capacity.Agent) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sessionsBySecret[sess.secret] == nil || !s.ledger.CanAdmit(s.limits, agent) {
		return false
	}
	sess.ledgerEntry = &agent
	s.ledger.Add(agent)
	decrement(s.pendingPerIdentity, sess.identity.Subject())
	s.openSessionCount.Add(1)
	s.updateHealth()
	return true
}

// requestResize reports whether the session may declare accounts, and closes the session otherwise.
func (sess *session) requestResize(accounts []*linkv1.Account) bool {
	agent := sizeOfAgent(sess, accounts)
	if sess.service.tryResize(sess, agent) {
		return true
	}
	rejection := sess.service.rejectForCapacity(sess, agent)
	sess.updateStateMachine(func(now time.Time) {
		sess.stateMachine.Close(now, linkv1.Close_CODE_RETRY, rejection.reason, rejection.delay)
	})
	return false
}

// tryResize records that an admitted agent has declared other accounts. It fails only if the agent was admitted without
// a size and does not fit, because a bridge does not evict an agent that grows.
func (s *Service) tryResize(sess *session, agent capacity.Agent) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if sess.ledgerEntry == nil {
		return true
	}
	s.ledger.Remove(*sess.ledgerEntry)
	isAllowed := !sess.ledgerEntry.IsUnknown() || s.ledger.CanAdmit(s.limits, agent)
	if isAllowed {
		sess.ledgerEntry = &agent
	}
	s.ledger.Add(*sess.ledgerEntry)
	return isAllowed
}

// removeFromLedger records the end of a session, and reports whether the session was admitted. The caller holds s.mu.
func (s *Service) removeFromLedger(sess *session) bool {
	if sess.ledgerEntry == nil {
		decrement(s.pendingPerIdentity, sess.identity.Subject())
		return false
	}
	s.ledger.RemoveAndReserve(*sess.ledgerEntry, time.Now())
	sess.ledgerEntry = nil
	s.openSessionCount.Add(-1)
	return true
}

// decrement lowers a count, and deletes its entry at zero.
func decrement(counts map[string]int, key string) {
	counts[key]--
	if counts[key] == 0 {
		delete(counts, key)
	}
}
