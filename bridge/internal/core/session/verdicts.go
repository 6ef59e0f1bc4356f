package session

import (
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file evaluates the sessions' accounts again after the registry has changed.

// RemoveAccount makes all sessions stop serving an account that is being removed. A session normally also discards the
// agent's declaration of the account. It keeps the declaration in two cases:
//   - A user has returned the account to Clouddriver's built-in provider. The declaration is rejected but kept, so that
//     it can be accepted again if the user resumes the account. The agent would not declare it a second time.
//   - The declaration was already rejected, because the account name belonged to another cluster or was denied to a
//     manager. That name is about to become available.
func (s *Service) RemoveAccount(account string) {
	_, isReturned := s.cfg.Accounts.ReturnedAccounts()[account]
	entry, _ := s.cfg.Accounts.Get(account)
	for _, sess := range s.allSessions() {
		if !isReturned && s.cfg.Accounts.HasClusterConflict(account, sess.InstanceID()) {
			continue
		}
		served := sess.servesAccount(account)
		if !isReturned && !served && sess.identity.ActsForManager() {
			continue // retryManagerRejections accepts the declaration after the removal.
		}
		sess.updateStateMachine(func(now time.Time) {
			if isReturned {
				sess.stateMachine.Reconsider(now)
				return
			}
			sess.stateMachine.Removed(now, account)
		})
		if served && !isReturned && entry.Declaration.GetDynamic() == 0 {
			sess.scheduleReconnectToRedeclare(account)
		}
	}
}

// reevaluateStaleSessions checks a session's accounts against the registry again if the earlier decision to accept or
// reject one of them is out of date. That is the case if:
//   - a user has handed the account back to Clouddriver's built-in provider, or has reversed that
//   - an accepted account is missing from the registry, or a database restore has reverted its row
//   - the account's name no longer belongs to another cluster, or the reason for that rejection has changed
//   - an accepted account has moved to another cluster
//   - an operator's agent has taken an account of a manager's agent into a foreign group
func (s *Service) reevaluateStaleSessions() {
	if !s.cfg.Accounts.IsComplete() {
		return
	}
	changed := s.cfg.Accounts.TakeChangedNames()
	s.pending.verdicts.Add(changed...)
	s.Settings.MarkChanged(changed...)
	s.reconsiderPending(func(d declarer) bool { return d.session.hasStaleVerdict(d.declaration) })
}

// reconsiderPending evaluates the accounts of each session again for which isDue selects a pending declaration. An
// account stays pending until all of its declarations are accepted and current.
func (s *Service) reconsiderPending(isDue func(declarer) bool) {
	due := map[*session]bool{}
	for _, account := range s.pending.verdicts.Take() {
		for _, d := range s.declarers.find(account) {
			if d.session.isUnaccepted(account) || d.session.hasStaleVerdict(d.declaration) {
				s.pending.verdicts.Add(account)
			}
			if isDue(d) {
				due[d.session] = true
			}
		}
	}
	for sess := range due {
		sess.updateStateMachine(func(now time.Time) { sess.stateMachine.Reconsider(now) })
	}
}

// hasStaleVerdict reports whether one of the cases of reevaluateStaleSessions applies to a declaration.
func (sess *session) hasStaleVerdict(d *linkv1.Account) bool {
	registry := sess.service.cfg.Accounts
	account := d.GetName()
	isLost := registry.IsLostToForeignGroup(sess.identity, sess.service.cfg.DynamicAccounts, account)
	isOutdated := registry.IsRejectionOutdated(sess.service.cfg.DynamicAccounts, account, sess.InstanceID())

	sess.mu.Lock()
	defer sess.mu.Unlock()
	if isLost && sess.accounts.get(account).isAccepted {
		return true
	}
	if sess.servesFormerCluster(d) {
		return true
	}
	wasReturned, isDeclared := sess.declaredAccounts[account]
	if !isDeclared {
		return false
	}
	if isOutdated {
		return true
	}
	isRowLost := !registry.Has(account) || registry.NeedsRepair(account)
	if sess.accounts.get(account).isAccepted && isRowLost {
		return true
	}
	return registry.IsReturned(account) != wasReturned || registry.IsConflictResolved(account, sess.agent.GetInstance())
}

// servesFormerCluster reports whether the session serves an account that has since moved to another cluster or agent.
// The caller must hold sess.mu.
func (sess *session) servesFormerCluster(d *linkv1.Account) bool {
	if !sess.accounts.get(d.GetName()).isAccepted {
		return false
	}
	return !sess.service.cfg.Accounts.MatchesBinding(d, sess.identity.AgentKey())
}

// retryManagerRejections checks the rejected accounts of managers' agents again. Their limits depend on groups and on
// the owners of accounts, which any bridge can change.
func (s *Service) retryManagerRejections() {
	s.reconsiderPending(func(d declarer) bool {
		return d.session.identity.ActsForManager() && d.session.isUnaccepted(d.declaration.GetName())
	})
}

// isUnaccepted reports whether the agent declares an account that is not accepted.
func (sess *session) isUnaccepted(account string) bool {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	_, isDeclared := sess.declaredAccounts[account]
	return isDeclared && !sess.accounts.get(account).isAccepted
}

// ReevaluateAccounts checks the accounts of all sessions against the registry, and notifies the agents which accounts
// are accepted. Call it when the bridge configuration changes.
func (s *Service) ReevaluateAccounts() {
	for _, sess := range s.allSessions() {
		sess.updateStateMachine(func(now time.Time) { sess.stateMachine.Reconsider(now) })
	}
}

// ReevaluateRejectedAccounts is like ReevaluateAccounts, but skips the sessions whose accounts are all accepted.
func (s *Service) ReevaluateRejectedAccounts() {
	for _, sess := range s.allSessions() {
		sess.updateStateMachine(func(now time.Time) {
			for account := range sess.declaredAccounts {
				if !sess.accounts.get(account).isAccepted {
					sess.stateMachine.Reconsider(now)
					return
				}
			}
		})
	}
}

// recordDeclaredAccounts records the accounts that the agent has declared. For each account, it also records whether
// the account is in returned, the accounts that were handed back to Clouddriver's built-in provider.
func (sess *session) recordDeclaredAccounts(accounts []*linkv1.Account, returned map[string]time.Time) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	sess.isDeclaring = true
	sess.service.declarers.set(sess, accounts)
	sess.declaredAccounts = make(map[string]bool, len(accounts))
	for _, a := range accounts {
		_, sess.declaredAccounts[a.GetName()] = returned[a.GetName()]
		sess.service.pending.verdicts.Add(a.GetName())
	}
}
