package main

import (
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/fairlead/fairlead/agent/internal/session"
	"github.com/fairlead/fairlead/internal/wake"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// given serves the accounts that bridges give to a resting agent. Their kubeconfigs are not looked at.
type given struct {
	log *slog.Logger
	// session is set before it runs.
	session *session.Session
	declare wake.Errand

	mu       sync.Mutex
	accounts map[string]session.Account
}

func newGiven(own []session.Account, log *slog.Logger) *given {
	g := &given{log: log, accounts: map[string]session.Account{}}
	for _, a := range own {
		g.accounts[a.Declared.GetName()] = a
	}
	g.declare.Do = g.serve
	return g
}

// Take implements session.Assignments.
func (g *given) Take(assign *linkv1.Assign) {
	a := restingAccount(assign.GetAccount())
	a.Declared.Dynamic = assign.GetRevision()
	g.mu.Lock()
	g.accounts[assign.GetAccount()] = a
	g.mu.Unlock()
	g.declare.Up()
}

// Drop implements session.Assignments.
func (g *given) Drop(account string) {
	g.mu.Lock()
	delete(g.accounts, account)
	g.mu.Unlock()
	g.declare.Up()
}

func (g *given) serve() {
	g.mu.Lock()
	accounts := slices.Collect(maps.Values(g.accounts))
	g.mu.Unlock()
	if err := g.session.SetAccounts(accounts, nil); err != nil {
		g.log.Error("cannot serve accounts", "error", err)
	}
}
