package session

import (
	"context"
	"errors"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/link"
)

// This file decides which of several sessions caches an account. That session is the account's holder. It keeps the
// account until it disconnects or the account is reassigned (package assigner). A holder on this bridge is looked up
// in memory. A holder on another bridge is looked up in the database, in the transaction that increments the epoch.

func (a *actionRunner) attach(ctx context.Context, act link.Attach) {
	sess := a.session
	result := link.AttachResult{Account: act.Account}
	takeoverEpoch := sess.consumeTakeoverEpoch(act.Account)
	previous := sess.service.holders.find(act.Account)
	if previous != nil && previous != sess && previous.epoch(act.Account) != takeoverEpoch {
		takeoverEpoch = 0 // Do not take over: the other session has reattached in the meantime.
	}
	if reason := sess.service.cfg.Accounts.PauseReason(act.Account); reason != "" {
		result.StandBy = reason
	} else if takeoverEpoch == 0 {
		if holder := sess.service.holders.tryAcquire(sess, act.Account, act.Instance); holder != "" {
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
		result.Epoch = attached.Epoch
		result.Continues = attached.Resumed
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
		sess.takeOver(previous, act.Account)
	}
	sess.updateStateMachine(func(now time.Time) {
		sess.stateMachine.AttachDone(now, result)
		sess.dispatchActions() // The state machine may ignore the result, and only its events update the epoch.
		sess.beginRepair(act.Account, attached)
	})
	isReturned := errors.Is(result.Err, store.ErrAccountReturned)
	if !sess.servesAccount(act.Account) || result.StandBy != "" || isReturned {
		// The attach did not take effect, so other sessions must not wait for this one.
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

// takeOver makes the session cache an account, and makes the previous session, if any, stop caching it.
func (sess *session) takeOver(previous *session, account string) {
	sess.service.holders.replace(sess, account)
	if previous != nil && previous != sess {
		previous.updateStateMachine(func(now time.Time) {
			previous.stateMachine.Fenced(now, account, previous.accounts.get(account).epoch)
		})
	}
}

// giveUpCaching records that the session no longer caches an account, or any account if account is empty. It wakes the
// assigner, so that a standby session can attach the account.
func (sess *session) giveUpCaching(account string) {
	if vacated := sess.service.holders.remove(sess, account); len(vacated) > 0 {
		sess.service.assigner.MarkChanged(vacated...)
		sess.service.assigner.Wake()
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

// IsOnStandby reports whether the session could cache an account, but does not.
func (sess *session) IsOnStandby(account string) bool {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return !sess.draining && sess.accounts.get(account).isOnStandby
}

// releaseFencesTimeout is the timeout for the database write in releaseFences. If the write fails, other replicas wait
// for Config.ReconnectGracePeriod, as after any disconnect.
const releaseFencesTimeout = 3 * time.Second

// releaseFences records in the database that a process that has shut down cleanly no longer caches its accounts. Other
// replicas can then attach the accounts without waiting for Config.ReconnectGracePeriod.
func (sess *session) releaseFences(accounts []string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(sess.ctx), releaseFencesTimeout)
	defer cancel()
	if err := sess.service.cfg.Fences.ReleaseFences(ctx, sess.InstanceID(), accounts); err != nil {
		sess.log.Debug("failed to release the accounts of a stopped agent", "error", err)
	}
	sess.service.assigner.MarkChanged(accounts...)
	sess.service.assigner.Wake()
}
