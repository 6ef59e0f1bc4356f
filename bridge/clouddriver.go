package bridge

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/admin/api/deckapi"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/annotations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/plugin"
)

// newPluginServer creates the server that Clouddriver's plugin calls.
func (b *Bridge) newPluginServer() (*plugin.Server, error) {
	return plugin.New(plugin.Options{
		Address:       b.cfg.Plugin.Address,
		SecretFile:    b.cfg.Plugin.SecretFile,
		RemoteAuth:    b.pluginRemoteAuth(),
		Accounts:      b.groups.Directory,
		TaskLeases:    b.groups.Supervisor.TaskLeases,
		RoleSyncs:     b.store,
		Polling:       b.pluginPolling(),
		CacheProber:   b.cacheProber,
		Runner:        b.groupRunner(),
		Groups:        b.groups,
		RolloutURL:    b.cfg.Admin.RolloutURL,
		IsGroup:       b.groups.Directory.IsGroup,
		HealthChecker: b.groups.Reader,
		Prefetcher:    b.prefetcher,
		Scanner:       b.accountScanner,
		BuiltIn:       b.accountRegistry.BuiltIn(),
		Inspections:   b.inspections,
		CallTracker:   b.pluginCallTracker,
		Status:        b.statusMonitor.PluginStatus,
		Metrics:       b.metricsRegistry,
		Log:           b.log,

		UsesRightDatabase: b.usesRightDatabase,
		DeckViews: &deckapi.Views{Groups: b.groups.Directory, Rollouts: b.groups.Statuses, Accounts: b.accountRegistry,
			FindFreeze: b.freezes.Lookup, RolloutURL: b.cfg.Admin.RolloutURL,
			ListMissed: (&deckapi.BehindIndex{Monitor: b.groups.Monitor, DesiredState: b.groups.Desired}).List},
	})
}

// pluginRemoteAuth returns the mutual TLS settings of the plugin endpoint, or nil if the plugin connects over loopback.
func (b *Bridge) pluginRemoteAuth() *plugin.RemoteAuth {
	if !b.cfg.Plugin.MutualTLS {
		return nil
	}
	return &plugin.RemoteAuth{TLS: identity.PluginTLSConfig(b.trustManager.PluginCertificate),
		Identify: b.trustManager.PluginAuthenticator().Identify}
}

// groupRunner returns a runner for operations whose target is either a group or a single account.
func (b *Bridge) groupRunner() call.Runner {
	return annotations.Guard{Next: operations.FreezeGuard{GroupRunner: b.groups, Router: b.countingRunner,
		Freezes: b.freezes}, IsGroup: b.groups.Directory.IsGroup}
}

// usesRightDatabase reports whether the database has accounts or Clouddriver's cache. Any other database is a new
// installation only once Clouddriver has created its tables there. In polling mode, Clouddriver has no such tables.
func (b *Bridge) usesRightDatabase(ctx context.Context) bool {
	if b.cfg.Cache.IsPolling() {
		return true
	}
	accounts, isLoaded := b.accountRegistry.ListWithoutSessions()
	if !isLoaded {
		return false
	}
	return len(accounts) > 0 || b.store.HasTemplates(ctx)
}
