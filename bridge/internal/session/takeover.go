package session

import (
	"context"
	"errors"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/link"
)

// This file decides which of several sessions caches an account. The holder keeps the account until it disconnects or
// the account is reassigned (assigner.go). Sessions on this bridge are checked in memory. Sessions on other bridges are
// checked in the database, in the transaction that increments the fence.

// tryAcquire makes sess the holder of an account. If a live session of another process holds the account, tryAcquire
// returns that agent's name instead, and sess must stand by.
func (s *Service) tryAcquire(sess *session, account, instance string) (heldBy string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if h := s.holders[account]; h != nil && h != sess && h.instanceID() != instance {
		return h.agentName()
	}
	s.holders[account] = sess
	return ""
}

// release removes sess as the holder of an account, or of all accounts if account is empty. It reports whether sess
// held any of them.
func (s *Service) release(sess *session, account string) (held bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, h := range s.holders {
		if h == sess && (account == "" || account == name) {
			delete(s.holders, name)
			held = true
		}
	}
	return held
}

// releaseToStandby releases an account, or all accounts if account is empty, so that standby sessions can attach.
func (sess *session) releaseToStandby(account string) {
	if sess.service.release(sess, account) {
		wake.Notify(sess.service.wakeAssigner)
	}
}

func (a *actor) attach(ctx context.Context, act link.Attach) {
	sess := a.session
	result := link.AttachResult{Account: act.Account}
	displaceEpoch, previous := sess.takeGrant(act.Account), sess.service.holder(act.Account)
	if previous != nil && previous != sess && previous.epoch(act.Account) != displaceEpoch {
		displaceEpoch = 0 // The holder has reattached since the grant.
	}
	if reason := sess.service.pauseReason(act.Account); reason != "" {
		result.StandBy = reason
	} else if displaceEpoch == 0 {
		if holder := sess.service.tryAcquire(sess, act.Account, act.Instance); holder != "" {
			result.StandBy = "agent " + holder + " is caching the account"
		}
	}
	if result.StandBy == "" {
		var attached store.AttachResult
		attached, result.Err = sess.service.cfg.Fences.AttachUnlessHeld(ctx, store.AttachRequest{
			Account:       act.Account,
			Instance:      act.Instance,
			ResumeEpoch:   act.ResumeEpoch,
			Bridge:        sess.service.cfg.Bridge,
			TakeoverEpoch: displaceEpoch,
			Reattach:      sess.wasAttached(act.Account),
		})
		result.Epoch, result.Continues = attached.Epoch, attached.Resumed
		if attached.HolderBridge != "" {
			result.StandBy = "an agent on bridge " + attached.HolderBridge + " is caching the account"
		}
	}
	switch {
	case result.Err != nil && ctx.Err() == nil:
		sess.log.Warn("failed to attach account; retrying", "account", act.Account, "error", result.Err.Error())
	case result.Err == nil && result.StandBy == "" && displaceEpoch != 0:
		sess.service.replaceHolder(sess, previous, act.Account)
	}
	sess.step(func(now time.Time) { sess.machine.AttachDone(now, result) })
	if !sess.serves(act.Account) || result.StandBy != "" || result.Err != nil &&
		errors.Is(result.Err, store.ErrReleased) {
		// The account was withdrawn in the meantime or has another holder, so other sessions must not wait for this
		// one.
		sess.releaseToStandby(act.Account)
	}
}

func (s *Service) holder(account string) *session {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.holders[account]
}

// replaceHolder makes sess the holder of an account, and notifies the previous holder that it is fenced.
func (s *Service) replaceHolder(sess, previous *session, account string) {
	s.mu.Lock()
	s.holders[account] = sess
	s.mu.Unlock()
	if previous != nil && previous != sess {
		previous.step(func(now time.Time) { previous.machine.Fenced(now, account, previous.epochs[account]) })
	}
}

// grantAttach makes a standby session attach the account. The attach displaces the holder that has displaceEpoch. If
// displaceEpoch is 0, it succeeds only if the account is vacant.
func (sess *session) grantAttach(account string, displaceEpoch uint64) {
	sess.step(func(now time.Time) {
		if !sess.standby[account] {
			return // The session has already left standby.
		}
		delete(sess.standby, account)
		sess.grants[account] = displaceEpoch
		sess.machine.AttachAgain(now, account)
	})
}

// takeGrant consumes the permission to displace a holder and returns that holder's epoch, or 0 if there is no grant.
func (sess *session) takeGrant(account string) (displaceEpoch uint64) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	displaceEpoch = sess.grants[account]
	delete(sess.grants, account)
	return displaceEpoch
}

func (sess *session) epoch(account string) uint64 {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.epochs[account]
}

// wasAttached reports whether the session has ever attached the account.
func (sess *session) wasAttached(account string) bool {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.everAttached[account]
}
