package session

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/link"
)

// This file decides which of several sessions caches an account. That session is the account's holder. It keeps the
// account until it disconnects or the account is reassigned (assigner.go). A holder on this bridge is looked up in
// memory. A holder on another bridge is looked up in the database, in the transaction that increments the epoch.

// tryAcquireAccount makes sess the session that caches an account. If a session of another process already caches the
// account, it returns that agent's name instead, and sess must go on standby.
func (s *Service) tryAcquireAccount(sess *session, account, instance string) (heldBy string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if h := s.cachingSessions[account]; h != nil && h != sess && h.InstanceID() != instance {
		return h.AgentName()
	}
	s.setCachingSession(sess, account)
	return ""
}

// setCachingSession records that sess caches an account. The caller holds s.mu.
func (s *Service) setCachingSession(sess *session, account string) {
	s.cachingSessions[account] = sess
	if !slices.Contains(sess.acquiredAccounts, account) {
		sess.acquiredAccounts = append(sess.acquiredAccounts, account)
	}
}

// clearCachingSession records that sess no longer caches an account, or any account if account is empty. It reports
// whether sess was caching such an account.
func (s *Service) clearCachingSession(sess *session, account string) (held bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isCleared := func(name string) bool { return account == "" || account == name }
	for _, name := range sess.acquiredAccounts {
		if isCleared(name) && s.cachingSessions[name] == sess {
			delete(s.cachingSessions, name)
			s.pending.assignments.Add(name)
			held = true
		}
	}
	sess.acquiredAccounts = slices.DeleteFunc(sess.acquiredAccounts, isCleared)
	return held
}

// giveUpCaching records that the session no longer caches an account, or any account if account is empty. It wakes the
// assigner, so that a standby session can attach the account.
func (sess *session) giveUpCaching(account string) {
	if sess.service.clearCachingSession(sess, account) {
		wake.Notify(sess.service.wakeAssigner)
	}
}

func (a *actionRunner) attach(ctx context.Context, act link.Attach) {
	sess := a.session
	result := link.AttachResult{Account: act.Account}
	takeoverEpoch, previous := sess.consumeTakeoverEpoch(act.Account), sess.service.cachingSession(act.Account)
	if previous != nil && previous != sess && previous.epoch(act.Account) != takeoverEpoch {
		takeoverEpoch = 0 // Do not take over: the other session has reattached in the meantime.
	}
	if reason := sess.service.cfg.Accounts.PauseReason(act.Account); reason != "" {
		result.StandBy = reason
	} else if takeoverEpoch == 0 {
		if holder := sess.service.tryAcquireAccount(sess, act.Account, act.Instance); holder != "" {
			result.StandBy = "agent " + holder + " is caching the account"
		}
	}
	var attached store.AttachResult
	if result.StandBy == "" {
		attached, result.Err = sess.service.cfg.Fences.AttachUnlessHeld(ctx, store.AttachRequest{
			Account:       act.Account,
			Instance:      act.Instance,
			ResumeEpoch:   act.ResumeEpoch,
			Bridge:        sess.service.cfg.BridgeName,
			TakeoverEpoch: takeoverEpoch,
			IsReattach:    sess.wasAttached(act.Account),
			IsPolling:     sess.service.cfg.IsPolling,
		})
		result.Epoch, result.Continues = attached.Epoch, attached.Resumed
		if attached.HolderBridge != "" {
			result.StandBy = "an agent on bridge " + attached.HolderBridge + " is caching the account"
		}
	}
	if result.Err == nil && result.StandBy == "" && !attached.Resumed {
		a.linkPolledRows(ctx, store.Fence{Account: act.Account, HolderInstance: act.Instance, Epoch: attached.Epoch})
	}
	switch {
	case result.Err != nil && ctx.Err() == nil:
		sess.log.Warn("failed to attach account; retrying", "account", act.Account, "error", result.Err.Error())
	case result.Err == nil && result.StandBy == "" && takeoverEpoch != 0:
		sess.service.replaceCachingSession(sess, previous, act.Account)
	}
	sess.updateStateMachine(func(now time.Time) {
		sess.stateMachine.AttachDone(now, result)
		sess.dispatchActions() // The state machine may ignore the result, and only its events update the epoch.
		sess.beginRepair(act.Account, attached)
	})
	if !sess.servesAccount(act.Account) || result.StandBy != "" || result.Err != nil &&
		errors.Is(result.Err, store.ErrAccountReturned) {
		// Give up the account, so that other sessions need not wait for this session. The attach did not take effect
		// for one of three reasons: this session no longer serves the account, the account was handed back to
		// Clouddriver's built-in provider, or this session is on standby.
		sess.giveUpCaching(act.Account)
	}
}

// linkPolledRows keeps the views of a built-in account complete while its agent replaces the polled rows. A failure
// does not fail the attach, because the agent's resync also completes the views.
func (a *actionRunner) linkPolledRows(ctx context.Context, fence store.Fence) {
	const linkTimeout = time.Minute
	if !a.session.service.cfg.Accounts.BuiltIn().IsReported(fence.Account) {
		return
	}

	linkCtx, cancel := context.WithTimeout(ctx, linkTimeout)
	defer cancel()
	if err := a.cache().LinkPolledRows(linkCtx, fence); err != nil && ctx.Err() == nil {
		a.session.log.Warn("failed to keep the relationships of polled rows; views may be incomplete until the account is synced",
			"account", fence.Account, "error", err.Error())
	}
}

func (s *Service) cachingSession(account string) *session {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cachingSessions[account]
}

// replaceCachingSession makes sess the session that caches an account, and notifies the previous session that it must
// stop caching the account.
func (s *Service) replaceCachingSession(sess, previous *session, account string) {
	s.mu.Lock()
	s.setCachingSession(sess, account)
	s.mu.Unlock()
	if previous != nil && previous != sess {
		previous.updateStateMachine(func(now time.Time) {
			previous.stateMachine.Fenced(now, account, previous.accounts.get(account).epoch)
		})
	}
}

// RequestAttach makes a standby session attach the account. The attach takes the account over from the session whose
// epoch is takeoverEpoch. If takeoverEpoch is 0, the attach succeeds only if no connected agent caches the account.
func (sess *session) RequestAttach(account string, takeoverEpoch uint64) {
	sess.updateStateMachine(func(now time.Time) {
		if !sess.accounts.get(account).isOnStandby {
			return // The session has already left standby.
		}
		sess.accounts.ensure(account).isOnStandby = false
		sess.accounts.ensure(account).takeoverEpoch = takeoverEpoch
		sess.stateMachine.AttachAgain(now, account)
	})
}

// consumeTakeoverEpoch returns and clears the epoch that RequestAttach recorded for the account. It returns 0 if no
// epoch was recorded.
func (sess *session) consumeTakeoverEpoch(account string) (takeoverEpoch uint64) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if state := sess.accounts[account]; state != nil {
		takeoverEpoch = state.takeoverEpoch
		state.takeoverEpoch = 0
	}
	return takeoverEpoch
}

func (sess *session) epoch(account string) uint64 {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.accounts.get(account).epoch
}

// wasAttached reports whether the session has ever attached the account.
func (sess *session) wasAttached(account string) bool {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.accounts.get(account).wasAttached
}
