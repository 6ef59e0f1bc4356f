package core

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/catalog"
	"github.com/fairlead/fairlead/bridge/internal/core/dispatch"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/plugin"
)

// newDispatcher creates the component that serves Clouddriver's account list, commands and status reads.
func (c *Core) newDispatcher() *dispatch.Dispatcher {
	return &dispatch.Dispatcher{
		Accounts:    catalog.New(c.Registry, c.Policies.CachePolicy, c.DynamicAccounts),
		Router:      c.Runner,
		Checker:     c.HealthChecker,
		CheckFreeze: c.Freezes.Check,
	}
}

// newPluginServer creates the server that Clouddriver's plugin calls.
func (c *Core) newPluginServer() (*plugin.Server, error) {
	return plugin.New(plugin.Options{
		Address:       c.Config.Plugin.Address,
		SecretFile:    c.Config.Plugin.SecretFile,
		RemoteAuth:    c.pluginRemoteAuth(),
		Accounts:      c.Dispatcher,
		Runner:        c.Dispatcher,
		HealthChecker: c.Dispatcher,
		Planner:       c.Dispatcher,
		IsGroup:       c.Dispatcher.IsGroup,
		RoleSyncs:     c.Store,
		Polling:       c.pluginPolling(),
		CacheProber:   c.CacheProber,
		Prefetcher:    c.prefetcher,
		BuiltIn:       c.Registry.BuiltIn(),
		Returning:     c.Registry.Returning,
		CallTracker:   c.PluginCalls,
		Status:        c.pluginStatus,
		Metrics:       c.Metrics,
		Log:           c.Log,

		UsesRightDatabase: c.usesRightDatabase,
	})
}

// pluginStatus returns the status that the plugin shows in Clouddriver's /health.
func (c *Core) pluginStatus() plugin.Status {
	accountCount := c.Registry.Len()
	return plugin.Status{
		Version:      c.Version,
		AgentCount:   c.Directory.SessionCounts()[c.Config.Name],
		AccountCount: accountCount,
		// The directory can learn of a new account before the registry does.
		ConnectedAccountCount: min(c.Directory.ServedAccountCount(), accountCount),
		Problems:              c.monitor.PluginProblems(),
	}
}

// pluginRemoteAuth returns the mutual TLS settings of the plugin endpoint, or nil if the plugin connects over loopback.
func (c *Core) pluginRemoteAuth() *plugin.RemoteAuth {
	if !c.Config.Plugin.MutualTLS {
		return nil
	}
	return &plugin.RemoteAuth{TLS: identity.PluginTLSConfig(c.Trust.PluginCertificate),
		Identify: c.Trust.PluginAuthenticator().Identify}
}

// usesRightDatabase reports whether the database has accounts or Clouddriver's cache. Any other database is a new
// installation only once Clouddriver has created its tables there. In polling mode, Clouddriver has no such tables.
func (c *Core) usesRightDatabase(ctx context.Context) bool {
	if c.Config.Cache.IsPolling() {
		return true
	}
	accounts, isLoaded := c.Registry.ListWithoutSessions()
	if !isLoaded {
		return false
	}
	return len(accounts) > 0 || c.Store.HasTemplates(ctx)
}
