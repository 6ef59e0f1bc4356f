package core

import (
	"cmp"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/cacheprobe"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/internal/container"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// newCache creates the writer for Clouddriver's cache tables.
func (c *Core) newCache() *cache.Writer {
	return cache.New(cache.Options{
		Store:                  c.Store,
		TableNamespace:         c.Config.Cache.TableNamespace,
		MaxBodyBytes:           c.Config.Cache.MaximumBodyBytes,
		MaxQueueBytes:          c.Config.Cache.QueueBytes,
		MaxApplications:        c.Config.Cache.MaximumApplications,
		MaxLinks:               c.Config.Cache.MaximumLinks,
		WorkerCount:            c.Config.Cache.Workers,
		VerifyEntriesPerSecond: cmp.Or(c.Config.Cache.VerifyRowsPerSecond, -1),
		BridgeCount:            func() int { return len(c.Directory.OtherBridges()) + 1 },
		Log:                    c.Log,
		Metrics:                c.Metrics,
		PolicyForAccount: func(account string) *linkv1.CachePolicy {
			return c.Policies.ForAccount(account).Cache
		},
	})
}

// accountCache is the cache as the sessions and the account registry use it.
type accountCache interface {
	session.Cache
	accounts.Cache
}

// cacheForMode returns the cache writer, or a cache that stores nothing in polling mode.
func (c *Core) cacheForMode() accountCache {
	if c.Config.Cache.IsPolling() {
		return cache.Discard{Store: c.Store}
	}
	return c.Cache
}

// newSessions creates the service that handles agent sessions.
func (c *Core) newSessions() *session.Service {
	return session.New(session.Config{
		BridgeName:                c.Config.Name,
		Authenticator:             c.Trust.AgentAuthenticator(),
		InStreamAuthCertificate:   c.Trust.InStreamCertificateGetter(),
		Accounts:                  c.Registry,
		Directory:                 c.Directory,
		Peers:                     c.Peers,
		IsPolling:                 c.Config.Cache.IsPolling(),
		Fences:                    c.Store,
		DatabaseMarks:             c.RestoreDetector,
		Cache:                     c.cacheForMode(),
		Router:                    c.Runner.Router,
		DynamicAccounts:           c.DynamicAccounts,
		RejectionTracker:          c.RejectionTracker,
		MaxSessions:               c.Config.Agents.MaximumSessions,
		MaxSessionsPerIdentity:    c.Config.Agents.MaximumSessionsPerIdentity,
		MemoryLimitBytes:          container.MemoryLimit(),
		HeartbeatInterval:         c.Config.Agents.Heartbeat,
		MaxSessionAge:             maxSessionAge(c.Config.Agents.MaximumAge),
		MaxBodyBytes:              c.Config.Cache.MaximumBodyBytes,
		AgentMetrics:              c.AgentMetrics,
		MetricsInterval:           c.Config.Metrics.AgentInterval,
		CacheCheckInterval:        c.Config.Cache.CheckInterval,
		IsCacheCheckIntervalFixed: c.Config.Cache.HasCustomCheckInterval(),
		Metrics:                   c.Metrics,
		Log:                       c.Log,
	})
}

// maxSessionAge converts the configured maximum age to the convention of package link. In the configuration, 0 means no
// limit. In package link, 0 selects the default and a negative value means no limit.
func maxSessionAge(configured time.Duration) time.Duration {
	return cmp.Or(configured, -1)
}

// newCacheProber creates the check that each Clouddriver reads what the bridge writes.
func (c *Core) newCacheProber() *cacheprobe.Prober {
	return cacheprobe.New(cacheprobe.Options{Store: c.Store, TableNamespace: c.Config.Cache.TableNamespace,
		IsPolling: c.Config.Cache.IsPolling()})
}
