package session

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file removes accounts from Clouddriver after they were removed from an agent's configuration. An account is kept
// if another agent serves it. In that case, either the account was moved to the other agent, or the other agent is
// replacing this agent.

// redeclareDelayFactor is how long scheduleReconnectToRedeclare waits, as a multiple of Config.ReconnectGracePeriod. An
// agent that is being uninstalled has stopped by then, so it does not declare the removed account again.
const redeclareDelayFactor = 10

// removeAccounts removes the accounts that the agent no longer declares, and returns the result for each account.
func (a *actionRunner) removeAccounts(ctx context.Context, names []string) ([]*linkv1.AccountVerdict, error) {
	sess, registry := a.session, a.session.service.cfg.Accounts
	verdicts := make([]*linkv1.AccountVerdict, 0, len(names))
	var retained []string
	var retryErr error // Set if some removals must be retried.
	for _, name := range names {
		if sess.identity.ActsForTeam() && !registry.IsComplete() {
			return verdicts, errors.New("accounts are not loaded yet")
		}
		verdict := &linkv1.AccountVerdict{Account: name, Accepted: true, Removed: true}
		if !sess.identity.Allows(name) {
			verdict.Reason = "this agent's identity does not allow the account"
		} else if sess.identity.ActsForTeam() {
			verdict.Reason = registry.CheckTeamTakeover(name)
		}
		if verdict.GetReason() != "" {
			verdicts, verdict.Accepted = append(verdicts, verdict), false
			sess.recordRejection(rejectedRemoval, name, verdict.GetReason())
			continue
		}
		keptReason, err := registry.CheckAgentRemoval(ctx, name, sess.identity.AgentKey())
		if err != nil {
			retryErr = err
			break
		}
		if keptReason != "" {
			verdict.Reason = keptReason
			verdicts = append(verdicts, verdict)
			sess.recordRejection(rejectedRemoval, name, keptReason)
			continue
		}
		others, err := a.otherAgentsServing(ctx, name)
		if errors.Is(err, errAgentNotInDirectory) {
			retryErr = err
			continue
		}
		if err != nil {
			retryErr = err
			break
		}
		if len(others) > 0 {
			verdict.Reason = "another agent serves the account: " + others[0].Name
			sess.log.Info("keeping an account that an agent removed, because another agent still serves it", "account", name,
				"agent", sess.AgentName(), "served_by", others[0].Name)
			retained, verdicts = append(retained, name), append(verdicts, verdict)
			continue
		}
		if verdict.Reason, err = registry.RemoveUnlessShared(ctx, name); err != nil {
			retryErr = err
			break
		}
		verdicts = append(verdicts, verdict)
	}
	if len(retained) > 0 {
		a.wg.Go(func() { a.removeAccountsWithoutAgent(ctx, retained) })
	}
	return verdicts, retryErr
}

// removeAccountsWithoutAgent waits for Config.ReconnectGracePeriod, and then removes those of the named accounts that
// no agent serves. This is needed when two replicas remove an account at the same time. removeAccounts then keeps the
// account, because each replica still sees the other replica serving it.
func (a *actionRunner) removeAccountsWithoutAgent(ctx context.Context, names []string) {
	select {
	case <-ctx.Done():
		a.session.log.Warn("session ended before the bridge could check whether other agents serve the removed accounts; "+
			"accounts without an agent remain as disconnected", "accounts", names)
		return
	case <-time.After(a.session.service.cfg.ReconnectGracePeriod):
	}
	cfg := a.session.service.cfg
	for _, name := range names {
		remaining, err := cfg.Directory.QuerySessions(ctx, name)
		if err == nil && len(remaining) == 0 {
			_, err = cfg.Accounts.RemoveUnlessShared(ctx, name)
		}
		if err != nil && ctx.Err() == nil {
			a.session.log.Warn("failed to remove an account that its agents no longer declare; run `fairlead account remove NAME --yes` to remove it", "account", name, "error", err.Error())
		}
	}
}

// errAgentNotInDirectory means that an agent has just connected and is not in the directory yet. The removal is retried
// shortly.
var errAgentNotInDirectory = errors.New(
	"an agent for this account has just connected to another bridge, and the agent's details are not available yet")

// otherAgentsServing returns the sessions of other agents that serve an account.
//
// A session that has never declared an account comes from `fairlead-agent leave`, which runs while agents are being
// uninstalled. For such a session, the result omits the agents with the same zone or identity (see
// directory.PlacementKey). Those agents are still running, but are about to stop.
func (a *actionRunner) otherAgentsServing(ctx context.Context, account string) ([]*store.Agent, error) {
	sess, cfg := a.session, a.session.service.cfg
	sessions, err := cfg.Directory.QuerySessions(ctx, account)
	if err != nil {
		return nil, err
	}
	// Also check this bridge's sessions in memory, because an account is accepted shortly before the directory lists
	// it.
	for _, local := range sess.service.allSessions() {
		listed := slices.ContainsFunc(sessions, func(s *store.Agent) bool { return s.SessionID == local.id })
		if !listed && local != sess && local.servesAccount(account) {
			return nil, fmt.Errorf("account %q: %w (bridge %s)", account, errAgentNotInDirectory, cfg.BridgeName)
		}
	}
	agent := sess.AgentInfo()
	sessions = slices.DeleteFunc(sessions, func(s *store.Agent) bool { return s.InstanceID == agent.GetInstance() })
	// Return all other sessions, unless the request comes from `fairlead-agent leave`. Also return them all if the
	// registry rejected this identity's declaration because the account name belongs to another cluster. In that case,
	// the rejected agent is the one being uninstalled, and another agent with the same token still serves the account.
	if len(sessions) == 0 || a.hasDeclaredAccounts || cfg.RejectionTracker != nil &&
		cfg.RejectionTracker.IsRejected(sess.identity.Subject(), account) {
		return sessions, nil
	}
	placement := directory.PlacementKey(agent, sess.identity)
	var others []*store.Agent
	for _, other := range sessions {
		if !other.HasAgentRow {
			return nil, fmt.Errorf("account %q: %w (bridge %s)", account, errAgentNotInDirectory, other.BridgeName)
		}
		if other.Placement != placement {
			others = append(others, other)
		}
	}
	return others, nil
}

// scheduleReconnectToRedeclare makes the agent reconnect after a delay, so that it declares its accounts again. Only a
// new declaration can restore a removed account that is still in the agent's configuration. The reconnect is skipped if
// the agent declares the account again before the delay has elapsed.
func (sess *session) scheduleReconnectToRedeclare(account string) {
	sess.mu.Lock()
	delete(sess.verdicts, account)
	sess.mu.Unlock()
	timer := time.AfterFunc(redeclareDelayFactor*sess.service.cfg.ReconnectGracePeriod, func() {
		sess.mu.Lock()
		_, declared := sess.verdicts[account]
		sess.mu.Unlock()
		if !declared {
			sess.updateStateMachine(func(now time.Time) {
				sess.stateMachine.Drain(now, nil,
					"an account that the agent may still declare was removed")
			})
		}
	})
	context.AfterFunc(sess.ctx, func() { timer.Stop() })
}
