package session

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file keeps each session's verdicts equal to the registry's decision. It has no rules of its own: after any
// change to a name, the registry decides again, and a session with another result declares its accounts again.

// redeclareOutdated visits the names that have changed.
func (s *Service) redeclareOutdated() {
	if !s.cfg.Accounts.IsComplete() {
		return
	}
	changed := s.cfg.Accounts.TakeChangedNames()
	if i := slices.Index(changed, accounts.AnyUnacceptedName); i >= 0 {
		changed = slices.Delete(changed, i, i+1)
		s.pending.verdicts.Add(s.pending.unaccepted.Take()...)
	}
	s.pending.verdicts.Add(changed...)
	s.Settings.MarkChanged(changed...)

	due := map[*session]bool{}
	for _, account := range s.pending.verdicts.Take() {
		for _, d := range s.declarers.find(account) {
			if d.session.hasOutdatedVerdict(account) {
				due[d.session] = true
			}
		}
	}
	for sess := range due {
		sess.redeclare()
	}
}

// hasOutdatedVerdict also schedules the next visit of an account that is not accepted.
func (sess *session) hasOutdatedVerdict(account string) bool {
	sess.mu.Lock()
	verdict := sess.verdicts[account]
	isServed, isDeclaring := sess.accounts.get(account).isAccepted, sess.isDeclaring
	sess.mu.Unlock()
	if isDeclaring || verdict.AccountVerdict == nil {
		return false // recordVerdicts schedules the next visit.
	}
	if verdict.GetAccepted() && !isServed {
		return false // The account was withdrawn or removed.
	}
	if !verdict.GetAccepted() {
		sess.service.pending.unaccepted.Add(account)
	}
	return sess.service.cfg.Accounts.IsOutdated(verdict)
}

func (sess *session) redeclare() {
	sess.updateStateMachine(func(now time.Time) { sess.stateMachine.Reconsider(now) })
}

// RecheckVerdicts visits all names at the registry's next notification. Call it when the groups change.
func (s *Service) RecheckVerdicts() { s.pending.verdicts.Add(s.declarers.names()...) }

// ReevaluateAccounts declares the accounts of all sessions again. Call it after a change of what the registry stores
// for an unchanged declaration, or sends with its verdict, such as a policy.
func (s *Service) ReevaluateAccounts() {
	for _, sess := range s.allSessions() {
		sess.redeclare()
	}
}

// RemoveAccount makes all sessions stop serving an account that is being removed. They also discard its declaration,
// which would otherwise add the account again. A declaration that is or will be rejected is kept for a later decision,
// because the agent would not send it a second time.
func (s *Service) RemoveAccount(account string) {
	isReturned := s.cfg.Accounts.IsReturned(account)
	for _, d := range s.declarers.find(account) {
		sess := d.session
		if isReturned {
			sess.redeclare()
			continue
		}
		if verdict := sess.lastVerdict(account); verdict.AccountVerdict != nil && !verdict.GetAccepted() {
			continue
		}
		sess.updateStateMachine(func(now time.Time) { sess.stateMachine.Removed(now, account) })
		if d.declaration.GetDynamic() == 0 {
			sess.scheduleReconnectToRedeclare(account)
		}
	}
}

// lastVerdict returns the zero value if the account has no verdict.
func (sess *session) lastVerdict(account string) accounts.Verdict {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.verdicts[account]
}

// recordDeclaredAccounts records the accounts that the agent has declared. They keep their previous verdicts.
func (sess *session) recordDeclaredAccounts(declared []*linkv1.Account) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	sess.isDeclaring = true
	sess.service.declarers.set(sess, declared)
	previous := sess.verdicts
	sess.verdicts = make(map[string]accounts.Verdict, len(declared))
	for _, d := range declared {
		sess.verdicts[d.GetName()] = previous[d.GetName()]
	}
}

// recordVerdicts also schedules a visit, because a name may have changed during its decision. The caller must hold
// sess.mu.
func (sess *session) recordVerdicts(verdicts []accounts.Verdict) {
	for _, verdict := range verdicts {
		if _, isDeclared := sess.verdicts[verdict.GetAccount()]; isDeclared {
			sess.verdicts[verdict.GetAccount()] = verdict
			sess.service.pending.verdicts.Add(verdict.GetAccount())
		}
	}
}
