package bridge

import (
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/rejected"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/migrate/handover"
	"github.com/fairlead/fairlead/bridge/internal/migrate/ownership"
	"github.com/fairlead/fairlead/bridge/internal/migrate/scan"
	"github.com/fairlead/fairlead/proto/cats"
)

// newDirectory creates the directory of connected bridges and agents.
func (b *Bridge) newDirectory() *directory.Directory {
	return directory.New(directory.Options{
		Store:         b.store,
		BridgeName:    b.cfg.Name,
		Version:       b.version,
		AgentsAddress: b.cfg.Agents.Own,
		Capacity:      func() string { return b.sessionService.Capacity().Encode(b.version) },
		Metrics:       b.metricsRegistry,
		Log:           b.log,
	})
}

// newRegistry creates the account registry.
func (b *Bridge) newRegistry() *accounts.Registry {
	return accounts.New(accounts.Options{
		Store:                 b.store,
		Directory:             b.directory,
		Cache:                 b.cacheForMode(),
		Polling:               b.cfg.Cache.IsPolling(),
		Log:                   b.log,
		DisconnectedRetention: b.cfg.Accounts.RemoveAfter,
		RequireMoveApproval:   b.cfg.Accounts.RequireMoveApproval,
		IsRejected:            b.isRejected,
		BridgeName:            b.cfg.Name,
		Limits: accounts.Limits{
			MaxAccounts: b.cfg.Accounts.Maximum, MaxAccountsPerIdentity: b.cfg.Accounts.MaximumOfIdentity,
			MaxBytes: b.cfg.Accounts.MaximumBytes, MaxBytesPerIdentity: b.cfg.Accounts.MaximumBytesOfIdentity,
		},
		ApplicationsTable: b.store.Dialect().TableName(b.cfg.Cache.TableNamespace, cats.Applications, false),
		ClustersTable:     b.store.Dialect().TableName(b.cfg.Cache.TableNamespace, cats.Clusters, false),
		IsPluginActive:    b.pluginCallTracker.IsPluginConnected,
		FindGroup:         registry.NameIndex{Store: b.store, ConfiguredSpecs: b.policies.Groups}.FindGroupName,
		GroupNames:        b.groupNames,
		LoadGroups:        b.loadGroups,
		CachedGroups:      b.cachedGroups,
		Reconsider:        func() { b.sessionService.ReevaluateAccounts() },
		IsSealed:          b.isSealed,
		IsOlderTeamToken:  func(subject string) bool { return b.teamOwnership.IsOlderTeamToken(subject) },
		PolicyFor:         b.policies.ForAccount,
		Metrics:           b.metricsRegistry,
	})
}

// isSealed calls the scanner, which is created after the registry.
func (b *Bridge) isSealed(ctx context.Context, account string) (bool, error) {
	return b.accountScanner.HasKubeconfigReference(ctx, account)
}

// newDynamicAccountService creates the service that assigns dynamic accounts to agents.
func (b *Bridge) newDynamicAccountService() *dynamic.Service {
	return dynamic.New(dynamic.Options{
		Store:      b.store,
		Registry:   b.accountRegistry,
		Directory:  b.directory,
		Keyring:    b.keyring,
		BridgeName: b.cfg.Name,
		Log:        b.log,

		EnforcedBinding: b.accountRegistry.EnforcedBinding,
		CheckHandover: func(ctx context.Context, r dynamic.ChangeRequest, d *dynamic.Definition) (string, string,
			error) {
			return b.handover.CheckDefinition(ctx, r, d)
		},
	})
}

// newHandover creates the service that moves accounts between the built-in provider and agents.
func (b *Bridge) newHandover() *handover.Service {
	return handover.New(handover.Options{
		Store:      b.store,
		Registry:   b.accountRegistry,
		BuiltIn:    handover.BuiltIn{Inspector: b.inspector, Index: b.accountRegistry.BuiltIn()},
		Check:      b.sessionService.CheckHandover,
		BridgeName: b.cfg.Name,
		Directory:  b.directory,
		Rejections: b.rejectionTracker.List,
		Log:        b.log,
	})
}

// newTeamOwnership creates the reconciler that returns the accounts of release 0.4.0 to their teams.
func (b *Bridge) newTeamOwnership() *ownership.Reconciler {
	return &ownership.Reconciler{
		Store:           b.store,
		DynamicAccounts: b.dynamicAccounts,
		NewestTeamToken: func() int64 { return b.trustManager.Tokens().NewestTeamToken() },
		OnChange:        func() { b.sessionService.ReevaluateAccounts() },
		Log:             b.log,
	}
}

// scanOptions returns the options for scanning Clouddriver's accounts.
func (b *Bridge) scanOptions() scan.Options {
	d := b.cfg.Accounts.Dynamic
	opts := scan.Options{
		Store:            b.store,
		DynamicAccounts:  b.dynamicAccounts,
		ReturnedAccounts: b.accountRegistry.ReturnedOrUnlistedAccounts,
		BridgeName:       b.cfg.Name,
		InterceptChanges: !d.Scan.WithoutInterception,
		AllowedServers:   d.Servers,
		Interval:         d.Scan.Interval,
		BatchSize:        d.Scan.Batch,
		Log:              b.log,
	}
	if !d.Disabled {
		opts.Rules = scan.Rules{StoredPatterns: d.Scan.Stored, ConfiguredPatterns: d.Scan.Configured,
			ExcludePatterns: d.Scan.Except}
	}
	return opts
}

// rejections returns the declarations of accounts that the bridges reject. It omits the accounts that a user has handed
// back to Clouddriver's built-in provider, because their rejection is intended.
func (b *Bridge) rejections() []rejected.Account {
	released := b.accountRegistry.ReturnedAccounts()
	return slices.DeleteFunc(b.rejectionTracker.List(), func(r rejected.Account) bool {
		_, isReleased := released[r.Name]
		return isReleased
	})
}

// isRejected reports whether any bridge rejects a declaration of an account.
func (b *Bridge) isRejected(account string) bool {
	return slices.ContainsFunc(b.rejectionTracker.List(), func(r rejected.Account) bool {
		return r.Name == account && r.LoadFailure == ""
	})
}
