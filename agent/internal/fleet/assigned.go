package fleet

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/credentials"
	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// This file is about accounts that bridges give to the agent. They are kept in memory alone.

const (
	// maximumAssigned bounds them.
	maximumAssigned = limits.AssignedAccounts
	// probeTime is how long an assigned account's API server may take to answer; the bridge waits a little longer.
	probeTime = 12 * time.Second
	// probesAtOnce bounds how many are asked at a time.
	probesAtOnce = 32
)

// accounts are those of the configuration and those that were assigned; the configuration's come first. The lock is
// held.
func (f *Fleet) accounts(cfg *config.Config) []config.Account {
	all := slices.Clone(cfg.Accounts)
	for _, name := range slices.Sorted(maps.Keys(f.assigned)) {
		if !named(cfg, name) {
			all = append(all, f.assigned[name])
		}
	}
	return all
}

// named tells whether the configuration has an account of that name, however it is spelt.
func named(cfg *config.Config, name string) bool {
	return slices.ContainsFunc(cfg.Accounts, func(a config.Account) bool { return strings.EqualFold(a.Name, name) }) ||
		slices.ContainsFunc(cfg.Refused, func(r config.Refused) bool { return strings.EqualFold(r.Name, name) })
}

// Take implements session.Assignments: the account is served once its API server has answered.
func (f *Fleet) Take(a *linkv1.Assign) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.following == nil {
		return // the agent stops, or has not started: the bridge asks again
	}
	if f.wanted == nil {
		f.wanted, f.assigned = map[string]uint64{}, map[string]config.Account{}
	}
	f.wanted[a.GetAccount()] = a.GetRevision()
	ctx, s := f.following, f.session
	f.watchers.Go(func() {
		err := f.take(ctx, a)
		if err == nil || ctx.Err() != nil {
			return
		}
		f.log.Warn("cannot serve dynamic account", "account", a.GetAccount(), "revision", a.GetRevision(),
			"error", err.Error())
		s.RefuseAssigned(&linkv1.Assigned{
			Account:  a.GetAccount(),
			Revision: a.GetRevision(),
			Problem:  strings.ToValidUTF8(err.Error(), "\uFFFD"),
		})
	})
}

// take serves an assigned account, or says why not.
func (f *Fleet) take(ctx context.Context, a *linkv1.Assign) error {
	f.mu.Lock()
	cfg, settings, others := f.configured, f.settings, len(f.assigned)
	_, known := f.assigned[a.GetAccount()]
	m := f.members[a.GetAccount()]
	served := known && m != nil && m.served != nil && m.account.Revision == a.GetRevision()
	f.mu.Unlock()
	if served {
		return nil // the bridge has not read yet that it is declared
	}
	if others >= maximumAssigned && !known {
		return fmt.Errorf("cannot add the account: this agent has reached its limit of %d dynamic accounts", others)
	}
	account, err := config.Assigned(a)
	if err != nil {
		return err
	}
	if named(cfg, account.Name) {
		return fmt.Errorf("name: account %q is already defined in the agent configuration", account.Name)
	}
	f.mu.Lock()
	err = f.fits(account)
	f.mu.Unlock()
	if err != nil {
		return err
	}
	if err := f.probe(ctx, account, settings); err != nil {
		return err
	}
	f.mu.Lock()
	latest := f.wanted[account.Name] == account.Revision
	if latest {
		err = f.fits(account) // others have come meanwhile
		latest = err == nil
	}
	if latest {
		f.assigned[account.Name] = account
	}
	f.mu.Unlock()
	if latest {
		f.log.Info("dynamic account assigned", "account", account.Name, "revision", account.Revision)
		f.reapply(ctx)
	}
	return err
}

// fits tells whether the agent can declare an account beside those that it has: the session would leave one out. The
// lock is held.
func (f *Fleet) fits(account config.Account) error {
	bytes := link.DeclaredBytes(account.Link())
	for name, m := range f.members {
		switch {
		case name == account.Name:
		case m.served != nil:
			bytes += link.DeclaredBytes(m.served.Declared)
		default:
			bytes += link.DeclaredBytes(m.account.Link())
		}
	}
	for name, taken := range f.assigned {
		if f.members[name] == nil && name != account.Name {
			bytes += link.DeclaredBytes(taken.Link())
		}
	}
	if bytes > link.MaxDeclaredBytes {
		return fmt.Errorf("adding the account would exceed the limit of %d bytes for this agent's account declarations",
			link.MaxDeclaredBytes)
	}
	return nil
}

func (f *Fleet) probe(ctx context.Context, account config.Account, s settings) error {
	select {
	case f.probing <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-f.probing }()
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	access, err := credentials.Load(ctx, credentials.Spec{Inline: account.Kubeconfig, Context: account.Context,
		Insecure: account.Insecure}, credentials.Options{Log: f.log,
		Policy: credentials.Policy{ExecPlugins: s.execPlugins, Cloud: f.clouds}})
	if err != nil {
		return err
	}
	err = cluster.Probe(ctx, account, cluster.Options{
		Log:            f.log,
		Access:         access,
		NoProxy:        s.noProxy,
		RequestTimeout: s.timeout,
		UserAgent:      "fairlead-agent/" + f.version,
	})
	if err != nil && !strings.Contains(err.Error(), access.Config.Host) { // some say which one it is
		return fmt.Errorf("API server %s: %w", access.Config.Host, err)
	}
	return err
}

// Drop implements session.Assignments.
func (f *Fleet) Drop(account string) {
	f.mu.Lock()
	_, served := f.assigned[account]
	delete(f.assigned, account)
	delete(f.wanted, account)
	ctx := f.following
	f.mu.Unlock()
	if served && ctx != nil {
		f.log.Info("dynamic account unassigned", "account", account)
		f.reapply(ctx)
	}
}
