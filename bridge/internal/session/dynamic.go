package session

import (
	"time"

	"github.com/fairlead/fairlead/bridge/internal/accounts/dynamic"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// tellDirectory tells that the agent is connected.
func (e *session) tellDirectory() {
	d := e.service.cfg.Directory
	d.Open(e.id, e.described(), e.identity, func(reason string) {
		e.step(func(now time.Time) { e.core.Close(now, linkv1.Close_CODE_RETRY, reason, 0) })
	})
	if e.ctx.Err() != nil {
		d.Lost(e.id) // it may have left before it was told of
	}
}

// tellDynamic tells who gives accounts at run time what the agent declares now.
func (e *session) tellDynamic(accounts []*linkv1.Account) {
	d := e.service.cfg.Dynamic
	if d == nil {
		return
	}
	e.mu.Lock()
	agent := e.agent
	e.mu.Unlock()
	d.Declared(dynamic.Session{
		ID: e.id, Agent: agent, Identity: e.identity,
		Assign:   func(a *linkv1.Assign) { e.step(func(now time.Time) { e.core.Assign(now, a) }) },
		Withdraw: func(account string) { e.step(func(now time.Time) { e.core.Withdraw(now, account) }) },
	}, accounts)
	if e.ctx.Err() != nil {
		d.Left(e.id) // it may have left before it was told of
	}
}

// tellUnassigned passes on why the agent does not serve dynamic accounts.
func (e *session) tellUnassigned() {
	e.mu.Lock()
	said := e.unassigned
	e.unassigned = nil
	e.mu.Unlock()
	for _, a := range said {
		if d := e.service.cfg.Dynamic; d != nil {
			d.Unassigned(e.id, a)
		}
	}
}

// rests says why nobody is given an account's caching; "": somebody may be.
func (s *Service) rests(account string) (reason string) {
	if reason := s.cfg.Accounts.Rests(account); reason != "" {
		return reason
	}
	if s.cfg.Dynamic == nil || !s.cfg.Dynamic.Leaves(account) {
		return ""
	}
	if known, _ := s.cfg.Accounts.Get(account); known.Declared.GetDynamic() == 0 {
		return "" // an agent has it in its own file
	}
	return "the account is being removed from Clouddriver"
}
