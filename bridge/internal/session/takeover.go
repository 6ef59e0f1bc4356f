package session

import (
	"context"
	"errors"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/link"
)

// This file gives an account's caching to one of several sessions. Who has it keeps it until it goes, or until its
// share is given to another one (share.go): sessions of this bridge are asked for it in memory, those of other bridges
// in the database, in the transaction that raises the fence.

// hold makes e the holder of an account's caching, unless a live session of another process is; then e stands by.
func (s *Service) tryAcquire(sess *session, account, instance string) (heldBy string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if h := s.holders[account]; h != nil && h != sess && h.instanceID() != instance {
		return h.agentName()
	}
	s.holders[account] = sess
	return ""
}

// release takes from e the caching of an account ("": of all), and tells whether it had any.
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

// handOver lets sessions that stand by for an account ("": for any that e holds) attach.
func (sess *session) releaseToStandby(account string) {
	if sess.service.release(sess, account) {
		wake.Up(sess.service.wakeAssigner)
	}
}

func (a *actor) attach(ctx context.Context, act link.Attach) {
	sess := a.session
	result := link.AttachResult{Account: act.Account}
	displaceEpoch, previous := sess.takeGrant(act.Account), sess.service.holder(act.Account)
	if previous != nil && previous != sess && previous.epoch(act.Account) != displaceEpoch {
		displaceEpoch = 0 // it has attached again since
	}
	if reason := sess.service.pauseReason(act.Account); reason != "" {
		result.StandBy = reason
	} else if displaceEpoch == 0 {
		if holder := sess.service.tryAcquire(sess, act.Account, act.Instance); holder != "" {
			result.StandBy = "agent " + holder + " is caching the account"
		}
	}
	if result.StandBy == "" {
		var attached store.Attached
		attached, result.Err = sess.service.cfg.Fences.AttachUnlessHeld(ctx, store.Bid{
			Account:     act.Account,
			Instance:    act.Instance,
			ResumeEpoch: act.ResumeEpoch,
			Bridge:      sess.service.cfg.Bridge,
			Over:        displaceEpoch,
			Again:       sess.wasAttached(act.Account),
		})
		result.Epoch, result.Continues = attached.Epoch, attached.Continues
		if attached.HeldBy != "" {
			result.StandBy = "an agent on bridge " + attached.HeldBy + " is caching the account"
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
		// It was withdrawn meanwhile, or is another one's: nobody must wait for this session.
		sess.releaseToStandby(act.Account)
	}
}

func (s *Service) holder(account string) *session {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.holders[account]
}

// displace makes e the holder in the place of a session that is there still, and tells that one.
func (s *Service) replaceHolder(sess, previous *session, account string) {
	s.mu.Lock()
	s.holders[account] = sess
	s.mu.Unlock()
	if previous != nil && previous != sess {
		previous.step(func(now time.Time) { previous.machine.Fenced(now, account, previous.epochs[account]) })
	}
}

// grant has a session that stands by attach: over the holder that has the account at an epoch, or, if that is 0, if
// nobody has it.
func (sess *session) grantAttach(account string, displaceEpoch uint64) {
	sess.step(func(now time.Time) {
		if !sess.standby[account] {
			return // it does something already
		}
		delete(sess.standby, account)
		sess.grants[account] = displaceEpoch
		sess.machine.AttachAgain(now, account)
	})
}

// takeGrant takes the permission to displace a holder; 0: there is none.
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

// had tells whether the session was attached to an account before.
func (sess *session) wasAttached(account string) bool {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.everAttached[account]
}
