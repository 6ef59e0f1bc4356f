package session

import (
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// registerInDirectory records in the directory that the agent is connected.
func (sess *session) registerInDirectory() {
	d := sess.service.cfg.Directory
	d.AddSession(sess.id, sess.AgentInfo(), sess.identity, func(reason string) {
		sess.updateStateMachine(func(now time.Time) {
			sess.stateMachine.Close(now, linkv1.Close_CODE_RETRY, reason, 0)
		})
	})
	if sess.ctx.Err() != nil {
		d.RemoveSession(sess.id) // The session has ended, and cleanUp may have run before AddSession.
	}
}

// publishDeclaredAccounts passes the agent's current accounts to the dynamic account service.
func (sess *session) publishDeclaredAccounts(accounts []*linkv1.Account) {
	d := sess.service.cfg.DynamicAccounts
	if d == nil {
		return
	}
	sess.mu.Lock()
	agent := sess.agent
	sess.mu.Unlock()
	d.OnAccountsDeclared(dynamic.Session{
		ID: sess.id, Agent: agent, Identity: sess.identity,
		SendAssignment: func(a *linkv1.Assign) {
			sess.updateStateMachine(func(now time.Time) { sess.stateMachine.Assign(now, a) })
		},
		WithdrawAccount: func(account string) {
			sess.updateStateMachine(func(now time.Time) { sess.stateMachine.Withdraw(now, account) })
		},
	}, accounts)
	if sess.ctx.Err() != nil {
		d.OnSessionClosed(sess.id) // The session has ended, and cleanUp may have run before OnAccountsDeclared.
	}
}

// publishAssignFailures passes the queued assignment failures to the dynamic account service. Each failure explains why
// the agent does not serve a dynamic account.
func (sess *session) publishAssignFailures() {
	sess.mu.Lock()
	pending := sess.assignFailures
	sess.assignFailures = nil
	sess.mu.Unlock()
	for _, a := range pending {
		if d := sess.service.cfg.DynamicAccounts; d != nil {
			d.OnAssignmentFailed(sess.id, a)
		}
	}
}
