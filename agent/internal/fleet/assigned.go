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
	maxDynamicAccounts = limits.AssignedAccounts
	// probeTime is how long an assigned account's API server may take to answer; the bridge waits a little longer.
	probeTimeout = 12 * time.Second
	// probesAtOnce bounds how many are asked at a time.
	maxConcurrentProbes = 32
)

// accounts are those of the configuration and those that were assigned; the configuration's come first. The lock is
// held.
func (f *Fleet) desiredAccounts(cfg *config.Config) []config.Account {
	all := slices.Clone(cfg.Accounts)
	for _, name := range slices.Sorted(maps.Keys(f.dynamicAccounts)) {
		if !isConfigured(cfg, name) {
			all = append(all, f.dynamicAccounts[name])
		}
	}
	return all
}

// named tells whether the configuration has an account of that name, however it is spelt.
func isConfigured(cfg *config.Config, name string) bool {
	return slices.ContainsFunc(cfg.Accounts, func(a config.Account) bool { return strings.EqualFold(a.Name, name) }) ||
		slices.ContainsFunc(cfg.Refused, func(r config.Refused) bool { return strings.EqualFold(r.Name, name) })
}

// Take implements session.Assignments: the account is served once its API server has answered.
func (f *Fleet) Assign(a *linkv1.Assign) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.runCtx == nil {
		return // the agent stops, or has not started: the bridge asks again
	}
	if f.latestRevisions == nil {
		f.latestRevisions, f.dynamicAccounts = map[string]uint64{}, map[string]config.Account{}
	}
	f.latestRevisions[a.GetAccount()] = a.GetRevision()
	ctx, s := f.runCtx, f.session
	f.wg.Go(func() {
		err := f.addDynamicAccount(ctx, a)
		if err == nil || ctx.Err() != nil {
			return
		}
		f.log.Warn("cannot serve dynamic account", "account", a.GetAccount(), "revision", a.GetRevision(),
			"error", err.Error())
		s.RejectAssignment(&linkv1.Assigned{
			Account:  a.GetAccount(),
			Revision: a.GetRevision(),
			Problem:  strings.ToValidUTF8(err.Error(), "\uFFFD"),
		})
	})
}

// take serves an assigned account, or says why not.
func (f *Fleet) addDynamicAccount(ctx context.Context, a *linkv1.Assign) error {
	f.mu.Lock()
	cfg, settings, count := f.cfg, f.settings, len(f.dynamicAccounts)
	_, exists := f.dynamicAccounts[a.GetAccount()]
	m := f.managed[a.GetAccount()]
	served := exists && m != nil && m.served != nil && m.account.Revision == a.GetRevision()
	f.mu.Unlock()
	if served {
		return nil // the bridge has not read yet that it is declared
	}
	if count >= maxDynamicAccounts && !exists {
		return fmt.Errorf("cannot add the account: this agent has reached its limit of %d dynamic accounts", count)
	}
	account, err := config.Assigned(a)
	if err != nil {
		return err
	}
	if isConfigured(cfg, account.Name) {
		return fmt.Errorf("name: account %q is already defined in the agent configuration", account.Name)
	}
	f.mu.Lock()
	err = f.checkDeclarationSize(account)
	f.mu.Unlock()
	if err != nil {
		return err
	}
	if err := f.probe(ctx, account, settings); err != nil {
		return err
	}
	f.mu.Lock()
	isLatest := f.latestRevisions[account.Name] == account.Revision
	if isLatest {
		err = f.checkDeclarationSize(account) // others have come meanwhile
		isLatest = err == nil
	}
	if isLatest {
		f.dynamicAccounts[account.Name] = account
	}
	f.mu.Unlock()
	if isLatest {
		f.log.Info("dynamic account assigned", "account", account.Name, "revision", account.Revision)
		f.reapply(ctx)
	}
	return err
}

// fits tells whether the agent can declare an account beside those that it has: the session would leave one out. The
// lock is held.
func (f *Fleet) checkDeclarationSize(account config.Account) error {
	bytes := link.DeclaredBytes(account.Link())
	for name, m := range f.managed {
		switch {
		case name == account.Name:
		case m.served != nil:
			bytes += link.DeclaredBytes(m.served.Declared)
		default:
			bytes += link.DeclaredBytes(m.account.Link())
		}
	}
	for name, assigned := range f.dynamicAccounts {
		if f.managed[name] == nil && name != account.Name {
			bytes += link.DeclaredBytes(assigned.Link())
		}
	}
	if bytes > link.MaxDeclaredBytes {
		return fmt.Errorf("adding the account would exceed the limit of %d bytes for this agent's account declarations",
			link.MaxDeclaredBytes)
	}
	return nil
}

func (f *Fleet) probe(ctx context.Context, account config.Account, s sharedSettings) error {
	select {
	case f.probeSlots <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-f.probeSlots }()
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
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
		RequestTimeout: s.requestTimeout,
		UserAgent:      "fairlead-agent/" + f.version,
	})
	if err != nil && !strings.Contains(err.Error(), access.Config.Host) { // some say which one it is
		return fmt.Errorf("API server %s: %w", access.Config.Host, err)
	}
	return err
}

// Drop implements session.Assignments.
func (f *Fleet) Unassign(account string) {
	f.mu.Lock()
	_, served := f.dynamicAccounts[account]
	delete(f.dynamicAccounts, account)
	delete(f.latestRevisions, account)
	ctx := f.runCtx
	f.mu.Unlock()
	if served && ctx != nil {
		f.log.Info("dynamic account unassigned", "account", account)
		f.reapply(ctx)
	}
}
