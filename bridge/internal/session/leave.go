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
const missedAfter = 10

// remove answers what the agent says of accounts that it has no more.
func (a *actor) remove(ctx context.Context, names []string) ([]*linkv1.AccountVerdict, error) {
	e, registry := a.session, a.session.service.cfg.Accounts
	verdicts := make([]*linkv1.AccountVerdict, 0, len(names))
	var stay []string
	var later error // why some are asked about again
	for _, name := range names {
		verdict := &linkv1.AccountVerdict{Account: name, Accepted: true, Removed: true}
		if !e.identity.Allows(name) {
			verdicts = append(verdicts, verdict)
			verdict.Accepted, verdict.Reason = false, "this agent's identity does not allow the account"
			e.refuse(refusedRemoval, name, verdict.GetReason())
			continue
		}
		others, err := a.others(ctx, name)
		if errors.Is(err, errUnplaced) {
			later = err
			continue
		}
		if err != nil {
			later = err
			break
		}
		if len(others) > 0 {
			verdict.Reason = "another agent serves the account: " + others[0].Agent
			e.log.Info("keeping an account that an agent removed, because another agent still serves it", "account", name,
				"agent", e.name(), "served_by", others[0].Agent)
			stay, verdicts = append(stay, name), append(verdicts, verdict)
			continue
		}
		if _, _, err := registry.Remove(ctx, name); err != nil {
			later = err
			break
		}
		verdicts = append(verdicts, verdict)
	}
	if len(stay) > 0 {
		a.calls.Go(func() { a.lookAgain(ctx, stay) })
	}
	return verdicts, later
}

// lookAgain takes out accounts whose last agents gave them up together, as replicas do that read the same change: each
// of them saw the other one.
func (a *actor) lookAgain(ctx context.Context, names []string) {
	select {
	case <-ctx.Done():
		a.session.log.Warn("session ended before the bridge could check whether other agents serve the removed accounts; "+
			"accounts without an agent remain as disconnected", "accounts", names)
		return
	case <-time.After(a.session.service.cfg.Grace):
	}
	cfg := a.session.service.cfg
	for _, name := range names {
		left, err := cfg.Directory.Servers(ctx, name)
		if err == nil && len(left) == 0 {
			_, _, err = cfg.Accounts.Remove(ctx, name)
		}
		if err != nil && ctx.Err() == nil {
			a.session.log.Warn("failed to remove an account that its agents no longer declare; run `fairlead account remove NAME --yes` to remove it", "account", name, "error", err.Error())
		}
	}
}

// errUnplaced says that an agent has just connected: it is asked about again in a moment.
var errUnplaced = errors.New(
	"an agent for this account has just connected to another bridge, and the agent's details are not available yet")

// others are the sessions of other agents that serve an account. A session that never declared one speaks for agents
// that are being uninstalled (`fairlead-agent leave`): these still run, and do not count.
func (a *actor) others(ctx context.Context, account string) ([]*store.Agent, error) {
	e, cfg := a.session, a.session.service.cfg
	sessions, err := cfg.Directory.Servers(ctx, account)
	if err != nil {
		return nil, err
	}
	// An agent may hear that it has an account a moment before the directory does.
	for _, here := range e.service.all() {
		listed := slices.ContainsFunc(sessions, func(s *store.Agent) bool { return s.Session == here.id })
		if !listed && here != e && here.serves(account) {
			return nil, fmt.Errorf("account %q: %w (bridge %s)", account, errUnplaced, cfg.Bridge)
		}
	}
	agent := e.described()
	sessions = slices.DeleteFunc(sessions, func(s *store.Agent) bool { return s.Instance == agent.GetInstance() })
	// One with the same token may be refused the account, because the name is another cluster's: then it is that one
	// that is being uninstalled.
	if len(sessions) == 0 || a.declares || cfg.Refused != nil && cfg.Refused.Denied(e.identity.Subject(), account) {
		return sessions, nil
	}
	own := directory.Place(agent, e.identity)
	var rest []*store.Agent
	for _, other := range sessions {
		if !other.Listed {
			return nil, fmt.Errorf("account %q: %w (bridge %s)", account, errUnplaced, other.Bridge)
		}
		if other.Place != own {
			rest = append(rest, other)
		}
	}
	return rest, nil
}

// missed has the agent of a session connect again if it has an account still that was removed: only what it declares
// then brings the account back.
func (e *session) missed(account string) {
	e.mu.Lock()
	delete(e.judged, account)
	e.mu.Unlock()
	timer := time.AfterFunc(missedAfter*e.service.cfg.Grace, func() {
		e.mu.Lock()
		_, declared := e.judged[account]
		e.mu.Unlock()
		if !declared {
			e.step(func(now time.Time) {
				e.core.Drain(now, nil,
					"an account that the agent may still declare was removed")
			})
		}
	})
	context.AfterFunc(e.ctx, func() { timer.Stop() })
}
