package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/credentials"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// This file handles dynamic accounts, which bridges assign to the agent. They are kept only in memory.

const (
	// maxDynamicAccounts limits the number of dynamic accounts per agent.
	maxDynamicAccounts = limits.AssignedAccounts
	// probeTimeout is how long a dynamic account's API server has to respond. The bridge waits slightly longer.
	probeTimeout = 12 * time.Second
	// maxConcurrentProbes limits how many API servers are probed concurrently.
	maxConcurrentProbes = 32
)

var errDynamicAccountsDisabled = errors.New("the agent configuration has dynamicAccountsEnabled: false")

// desiredAccounts returns the configured accounts followed by the dynamic accounts. The caller must hold f.mu.
func (f *Fleet) desiredAccounts(cfg *config.Config) []config.Account {
	all := slices.Clone(cfg.Accounts)
	for _, name := range slices.Sorted(maps.Keys(f.dynamicAccounts)) {
		if !isConfigured(cfg, name) {
			all = append(all, f.dynamicAccounts[name])
		}
	}
	return all
}

// isConfigured reports whether cfg has an account with the given name, ignoring case.
func isConfigured(cfg *config.Config, name string) bool {
	return slices.ContainsFunc(cfg.Accounts, func(a config.Account) bool { return strings.EqualFold(a.Name, name) }) ||
		slices.ContainsFunc(cfg.Refused, func(r config.Refused) bool { return strings.EqualFold(r.Name, name) })
}

// Assign implements session.AssignmentHandler. The account is served once its API server has responded.
func (f *Fleet) Assign(a *linkv1.Assign) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.runCtx == nil {
		return // Ignore the assignment, because the agent is not running. The bridge sends the assignment again.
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
			Account:     a.GetAccount(),
			Revision:    a.GetRevision(),
			Problem:     strings.ToValidUTF8(err.Error(), "\uFFFD"),
			ProblemCode: string(cmp.Or(reasoncode.FromError(err), reasoncode.AssignmentRejected)),
		})
	})
}

// addDynamicAccount validates and probes an assigned account, and then starts serving it.
func (f *Fleet) addDynamicAccount(ctx context.Context, a *linkv1.Assign) error {
	f.mu.Lock()
	cfg, settings, count := f.cfg, f.settings, len(f.dynamicAccounts)
	_, exists := f.dynamicAccounts[a.GetAccount()]
	m := f.accounts[a.GetAccount()]
	served := exists && m != nil && m.sessionAccount != nil && m.config.Revision == a.GetRevision()
	f.mu.Unlock()
	if served {
		// The agent already serves this revision. The bridge repeated the assignment because it has not processed the
		// agent's updated account list yet.
		return nil
	}
	if count >= maxDynamicAccounts && !exists {
		return fmt.Errorf("cannot add the account: this agent has reached its limit of %d dynamic accounts", count)
	}
	account, err := parseAssignment(cfg, a)
	if err != nil {
		return err
	}
	f.mu.Lock()
	err = f.checkDeclarationSize(account)
	f.mu.Unlock()
	if err != nil {
		return err
	}
	if err := f.probeAPIServer(ctx, a, account, settings); err != nil {
		return err
	}
	f.mu.Lock()
	isLatest := f.latestRevisions[account.Name] == account.Revision
	if isLatest {
		// Check the size again, because other accounts may have been added during the probe.
		err = f.checkDeclarationSize(account)
		isLatest = err == nil
	}
	if isLatest {
		f.dynamicAccounts[account.Name] = account
	}
	f.mu.Unlock()
	if isLatest {
		f.log.Info("dynamic account assigned", "account", account.Name, "revision", account.Revision)
		f.reapplyConfig(ctx)
	}
	return err
}

func parseAssignment(cfg *config.Config, a *linkv1.Assign) (config.Account, error) {
	if cfg.OwnAccountsOnly {
		// The cluster's owner decides, whatever a bridge sends.
		return config.Account{}, errDynamicAccountsDisabled
	}
	account, err := config.ParseDynamicAccount(a)
	if err != nil {
		return account, err
	}
	if isConfigured(cfg, account.Name) {
		return account, fmt.Errorf("name: account %q is already defined in the agent configuration", account.Name)
	}
	return account, nil
}

// checkDeclarationSize returns an error if adding account would make the account list too large to send to the bridge.
// Above that size, the session would omit an account from the list. The caller must hold f.mu.
func (f *Fleet) checkDeclarationSize(account config.Account) error {
	bytes := link.DeclaredBytes(account.Link())
	for name, m := range f.accounts {
		switch {
		case name == account.Name:
		case m.sessionAccount != nil:
			bytes += link.DeclaredBytes(m.sessionAccount.Declaration)
		default:
			bytes += link.DeclaredBytes(m.config.Link())
		}
	}
	for name, assigned := range f.dynamicAccounts {
		if f.accounts[name] == nil && name != account.Name {
			bytes += link.DeclaredBytes(assigned.Link())
		}
	}
	if bytes > link.MaxDeclaredBytes {
		return fmt.Errorf("adding the account would exceed the limit of %d bytes for this agent's account declarations",
			link.MaxDeclaredBytes)
	}
	return nil
}

func (f *Fleet) probeAPIServer(ctx context.Context, a *linkv1.Assign, account config.Account, s sharedSettings) error {
	select {
	case f.probeSlots <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-f.probeSlots }()
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	opts, err := f.loadDynamicCredentials(ctx, account, s)
	if err != nil {
		return err
	}
	err = cluster.Probe(ctx, account, opts)
	if err == nil {
		return checkAssignedCluster(ctx, a, account, opts)
	}
	// Add the API server's address only if the error does not already include it.
	if server := opts.Access.RESTConfig.Host; !strings.Contains(err.Error(), server) {
		return fmt.Errorf("API server %s: %w", server, err)
	}
	return err
}

// loadDynamicCredentials returns the options for a temporary connection to a dynamic account's API server.
func (f *Fleet) loadDynamicCredentials(ctx context.Context, account config.Account,
	s sharedSettings) (cluster.Options, error) {
	access, err := credentials.Load(ctx, credentials.Location{InlineKubeconfig: account.Kubeconfig,
		Context: account.Context, Insecure: account.Insecure}, credentials.Options{Log: f.log,
		Policy: credentials.Policy{AllowedExecPlugins: s.execPlugins, Cloud: f.cloudClient}})
	if err != nil {
		return cluster.Options{}, err
	}
	return cluster.Options{
		Log:            f.log,
		Access:         access,
		NoProxy:        s.noProxy,
		RequestTimeout: s.requestTimeout,
		UserAgent:      "fairlead-agent/" + f.agentVersion,
	}, nil
}

// Drop implements session.AssignmentHandler.
func (f *Fleet) Drop(account string) {
	f.mu.Lock()
	_, served := f.dynamicAccounts[account]
	delete(f.dynamicAccounts, account)
	delete(f.latestRevisions, account)
	ctx := f.runCtx
	f.mu.Unlock()
	if served && ctx != nil {
		f.log.Info("dynamic account unassigned", "account", account)
		f.reapplyConfig(ctx)
	}
}
