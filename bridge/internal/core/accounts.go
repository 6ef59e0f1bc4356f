package core

import (
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/fiat"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/rejected"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/proto/cats"
)

// newDirectory creates the directory of connected bridges and agents.
func (c *Core) newDirectory() *directory.Directory {
	return directory.New(directory.Options{
		Store:         c.Store,
		BridgeName:    c.Config.Name,
		Version:       c.Version,
		AgentsAddress: c.Config.Agents.DirectAddress,
		Capacity:      func() string { return c.Sessions.Admission.Capacity().Encode(c.Version) },
		Metrics:       c.Metrics,
		Log:           c.Log,
	})
}

// newRegistry creates the account registry.
func (c *Core) newRegistry() *accounts.Registry {
	return accounts.New(accounts.Options{
		Store:                 c.Store,
		Directory:             c.Directory,
		Cache:                 c.cacheForMode(),
		Polling:               c.Config.Cache.IsPolling(),
		Log:                   c.Log,
		DisconnectedRetention: c.Config.Accounts.RemoveAfter,
		IsRejected:            c.isRejected,
		BridgeName:            c.Config.Name,
		Limits: decision.Limits{
			MaxAccounts: c.Config.Accounts.Maximum, MaxAccountsPerIdentity: c.Config.Accounts.MaximumPerIdentity,
			MaxBytes: c.Config.Accounts.MaximumBytes, MaxBytesPerIdentity: c.Config.Accounts.MaximumBytesPerIdentity,
		},
		ApplicationsTable: c.Store.Dialect().TableName(c.Config.Cache.TableNamespace, cats.Applications, false),
		ClustersTable:     c.Store.Dialect().TableName(c.Config.Cache.TableNamespace, cats.Clusters, false),
		IsPluginActive:    c.PluginCalls.IsPluginConnected,
		// These functions call components that are created or attached later.
		FindGroup: func(ctx context.Context, name string) (string, error) {
			return c.groups.FindName(ctx, name)
		},
		GroupNames:   c.GroupNames,
		LoadGroups:   c.loadGroups,
		CachedGroups: func() []groupspec.Spec { return c.groups.Specs() },
		IsSealed: func(ctx context.Context, name string) (bool, error) {
			return c.migrations.IsSealed(ctx, name)
		},
		PolicyFor: c.Policies.ForAccount,
		Metrics:   c.Metrics,
	})
}

// newDynamicAccountService creates the service that assigns dynamic accounts to agents.
func (c *Core) newDynamicAccountService() *dynamic.Service {
	return dynamic.New(dynamic.Options{
		Store:      c.Store,
		Registry:   c.Registry,
		Directory:  c.Directory,
		Keyring:    c.Keyring,
		BridgeName: c.Config.Name,
		Log:        c.Log,

		EnforcedBinding: c.Registry.EnforcedBinding,
		CheckHandover: func(ctx context.Context, r dynamic.ChangeRequest, d *dynamic.Definition) (string, string,
			error) {
			return c.migrations.CheckDefinition(ctx, r, d)
		},
	})
}

// Rejections returns the declarations of accounts that the bridges reject. It omits the accounts that a user has handed
// back to Clouddriver's built-in provider, because their rejection is intended.
func (c *Core) Rejections() []rejected.Account {
	returned := c.Registry.ReturnedAccounts()
	return slices.DeleteFunc(c.RejectionTracker.List(), func(r rejected.Account) bool {
		_, isReturned := returned[r.Name]
		return isReturned
	})
}

// isRejected reports whether any bridge rejects a declaration of an account.
func (c *Core) isRejected(account string) bool {
	return slices.ContainsFunc(c.RejectionTracker.List(), func(r rejected.Account) bool {
		return r.Name == account && r.LoadFailure == ""
	})
}

// GroupNames returns the names that groups use, which no account may take.
func (c *Core) GroupNames() (names []string) {
	for _, spec := range c.groups.Specs() {
		names = append(names, spec.Name)
	}
	return names
}

// loadGroups returns the definitions of all groups, including those that another bridge has just stored.
func (c *Core) loadGroups(ctx context.Context) ([]groupspec.Spec, error) {
	if err := c.groups.Refresh(ctx); err != nil {
		return nil, err
	}
	return c.groups.Specs(), nil
}

// ListWithGroups returns the accounts of the registry, followed by one account for each group.
func (c *Core) ListWithGroups() (all []accounts.Account, revision string, complete bool) {
	all, revision, complete = c.Registry.List()
	if c.Dispatcher.Groups == nil {
		return all, revision, complete
	}
	visible, _ := c.Dispatcher.Groups.ListGroups()
	for _, group := range visible {
		all = append(all, accounts.Account{Declaration: group.Declaration})
	}
	return all, revision, complete
}

// fiatAccounts implements fiat.Accounts.
type fiatAccounts struct{ core *Core }

func (f fiatAccounts) List() ([]accounts.Account, string, bool) { return f.core.ListWithGroups() }

func (f fiatAccounts) Changed() <-chan struct{} { return f.core.Registry.Changed() }

// newFiatSyncer creates the component that makes Fiat read the accounts after they change.
func (c *Core) newFiatSyncer() *fiat.Syncer {
	return fiat.New(fiat.Options{
		URL:               c.Config.Fiat.URL,
		BridgeName:        c.Config.Name,
		ListBridges:       c.Store.Bridges,
		Accounts:          fiatAccounts{c},
		MayReplaceBuiltIn: c.Registry.BuiltIn().MayReplace,
		Delegations:       c.Store,
		OutdatedPlugins:   c.Plugin.OutdatedPlugins(),
		Log:               c.Log,
	})
}
