package session

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file takes accounts out of Clouddriver that were taken out of an agent's configuration. One that another agent
// serves stays: it was moved there, or that agent was installed in the place of this one.

// missedAfter is after how many times the grace an agent that has a removed account still is asked for it again: one
// that is being uninstalled has gone by then.
const redeclareGracePeriods = 10

// remove answers what the agent says of accounts that it has no more.
func (a *actor) removeAccounts(ctx context.Context, names []string) ([]*linkv1.AccountVerdict, error) {
	sess, registry := a.session, a.session.service.cfg.Accounts
	verdicts := make([]*linkv1.AccountVerdict, 0, len(names))
	var retained []string
	var retryErr error // why some are asked about again
	for _, name := range names {
		verdict := &linkv1.AccountVerdict{Account: name, Accepted: true, Removed: true}
		if !sess.identity.Allows(name) {
			verdicts = append(verdicts, verdict)
			verdict.Accepted, verdict.Reason = false, "this agent's identity does not allow the account"
			sess.recordRejection(rejectedRemoval, name, verdict.GetReason())
			continue
		}
		others, err := a.otherAgents(ctx, name)
		if errors.Is(err, errAgentNotListed) {
			retryErr = err
			continue
		}
		if err != nil {
			retryErr = err
			break
		}
		if len(others) > 0 {
			verdict.Reason = "another agent serves the account: " + others[0].Agent
			sess.log.Info("keeping an account that an agent removed, because another agent still serves it", "account", name,
				"agent", sess.agentName(), "served_by", others[0].Agent)
			retained, verdicts = append(retained, name), append(verdicts, verdict)
			continue
		}
		if _, _, err := registry.Remove(ctx, name); err != nil {
			retryErr = err
			break
		}
		verdicts = append(verdicts, verdict)
	}
	if len(retained) > 0 {
		a.wg.Go(func() { a.recheckRemovals(ctx, retained) })
	}
	return verdicts, retryErr
}

// lookAgain takes out accounts whose last agents gave them up together, as replicas do that read the same change: each
// of them saw the other one.
func (a *actor) recheckRemovals(ctx context.Context, names []string) {
	select {
	case <-ctx.Done():
		a.session.log.Warn("session ended before the bridge could check whether other agents serve the removed accounts; "+
			"accounts without an agent remain as disconnected", "accounts", names)
		return
	case <-time.After(a.session.service.cfg.GracePeriod):
	}
	cfg := a.session.service.cfg
	for _, name := range names {
		remaining, err := cfg.Directory.Servers(ctx, name)
		if err == nil && len(remaining) == 0 {
			_, _, err = cfg.Accounts.Remove(ctx, name)
		}
		if err != nil && ctx.Err() == nil {
			a.session.log.Warn("failed to remove an account that its agents no longer declare; run `fairlead account remove NAME --yes` to remove it", "account", name, "error", err.Error())
		}
	}
}

// errUnplaced says that an agent has just connected: it is asked about again in a moment.
var errAgentNotListed = errors.New(
	"an agent for this account has just connected to another bridge, and the agent's details are not available yet")

// others are the sessions of other agents that serve an account. A session that never declared one speaks for agents
// that are being uninstalled (`fairlead-agent leave`): these still run, and do not count.
func (a *actor) otherAgents(ctx context.Context, account string) ([]*store.Agent, error) {
	sess, cfg := a.session, a.session.service.cfg
	sessions, err := cfg.Directory.Servers(ctx, account)
	if err != nil {
		return nil, err
	}
	// An agent may hear that it has an account a moment before the directory does.
	for _, local := range sess.service.allSessions() {
		listed := slices.ContainsFunc(sessions, func(s *store.Agent) bool { return s.Session == local.id })
		if !listed && local != sess && local.serves(account) {
			return nil, fmt.Errorf("account %q: %w (bridge %s)", account, errAgentNotListed, cfg.Bridge)
		}
	}
	agent := sess.agentInfo()
	sessions = slices.DeleteFunc(sessions, func(s *store.Agent) bool { return s.Instance == agent.GetInstance() })
	// One with the same token may be refused the account, because the name is another cluster's: then it is that one
	// that is being uninstalled.
	if len(sessions) == 0 || a.hasDeclaredAccounts || cfg.Rejected != nil &&
		cfg.Rejected.Denied(sess.identity.Subject(), account) {
		return sessions, nil
	}
	placement := directory.Place(agent, sess.identity)
	var others []*store.Agent
	for _, other := range sessions {
		if !other.Listed {
			return nil, fmt.Errorf("account %q: %w (bridge %s)", account, errAgentNotListed, other.Bridge)
		}
		if other.Place != placement {
			others = append(others, other)
		}
	}
	return others, nil
}

// missed has the agent of a session connect again if it has an account still that was removed: only what it declares
// then brings the account back.
func (sess *session) scheduleRedeclare(account string) {
	sess.mu.Lock()
	delete(sess.declared, account)
	sess.mu.Unlock()
	timer := time.AfterFunc(redeclareGracePeriods*sess.service.cfg.GracePeriod, func() {
		sess.mu.Lock()
		_, declared := sess.declared[account]
		sess.mu.Unlock()
		if !declared {
			sess.step(func(now time.Time) {
				sess.machine.Drain(now, nil,
					"an account that the agent may still declare was removed")
			})
		}
	})
	context.AfterFunc(sess.ctx, func() { timer.Stop() })
}
