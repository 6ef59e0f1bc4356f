package session

import (
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/session/admission"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file admits a session when its Hello arrives, because the accounts in the Hello determine the agent's size, and
// distinguish agents that share an identity. A rejected session reaches neither the directory nor the registry.

// requestAdmission reports whether the session is admitted, and closes the session otherwise.
func (sess *session) requestAdmission(hello *linkv1.Hello) bool {
	if sess.ctx.Err() != nil {
		return false
	}
	agent := admission.NewDeclaration(sess.identity, hello.GetAccounts())
	if hello.GetAccountsFollow() {
		agent = admission.Declaration{} // requestResize decides when the accounts arrive.
	}

	rejection := sess.ticket.Admit(sess.ctx, agent)
	if rejection == nil {
		return true
	}
	sess.mu.Lock()
	sess.rejection = rejection
	sess.mu.Unlock()
	sess.closeForRetry(agent, rejection)
	return false
}

// requestResize reports whether the session may declare accounts, and closes the session otherwise.
func (sess *session) requestResize(accounts []*linkv1.Account) bool {
	agent := admission.NewDeclaration(sess.identity, accounts)
	rejection := sess.ticket.Resize(agent)
	if rejection == nil {
		return true
	}
	sess.closeForRetry(agent, rejection)
	return false
}

// IsBusy implements admission.Session.
func (sess *session) IsBusy() bool { return sess.service.cfg.Router.IsBusy(sess.id) }

func (sess *session) closeForRetry(agent admission.Declaration, rejection *admission.RetryError) {
	s := sess.service
	if rejection.IsBridgeFull() {
		s.rejections.WithLabelValues(rejectedCapacity).Inc()
		if allowed, _ := s.logLimiter.allow(rejectedCapacity, time.Now()); allowed {
			s.cfg.Log.Warn("agent rejected", "what", rejectedCapacity, "identity", sess.identity.ID(),
				"account", agent.Key.Account, "remote", sess.remoteAddr, "reason", rejection.Reason)
		}
	}
	sess.updateStateMachine(func(now time.Time) {
		sess.stateMachine.Close(now, linkv1.Close_CODE_RETRY, rejection.Reason, rejection.Delay)
	})
}
