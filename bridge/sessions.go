package bridge

import (
	"cmp"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/internal/container"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// newCache creates the writer for Clouddriver's cache tables.
func (b *Bridge) newCache() *cache.Writer {
	return cache.New(cache.Options{
		Store:                  b.store,
		TableNamespace:         b.cfg.Cache.TableNamespace,
		MaxBodyBytes:           b.cfg.Cache.MaximumBodyBytes,
		MaxQueueBytes:          b.cfg.Cache.QueueBytes,
		MaxApplications:        b.cfg.Cache.MaximumApplications,
		MaxLinks:               b.cfg.Cache.MaximumLinks,
		WorkerCount:            b.cfg.Cache.Workers,
		VerifyEntriesPerSecond: cmp.Or(b.cfg.Cache.VerifyRowsPerSecond, -1),
		BridgeCount:            func() int { return len(b.directory.OtherBridges()) + 1 },
		Log:                    b.log,
		Metrics:                b.metricsRegistry,
		PolicyForAccount: func(account string) *linkv1.CachePolicy {
			return b.policies.ForAccount(account).Cache
		},
	})
}

// accountCache is the cache as the sessions and the account registry use it.
type accountCache interface {
	session.Cache
	accounts.Cache
}

// cacheForMode returns the cache writer, or a cache that stores nothing in polling mode.
func (b *Bridge) cacheForMode() accountCache {
	if b.cfg.Cache.IsPolling() {
		return cache.Discard{Store: b.store}
	}
	return b.cache
}

// newSessions creates the service that handles agent sessions.
func (b *Bridge) newSessions() *session.Service {
	return session.New(session.Config{
		BridgeName:              b.cfg.Name,
		Authenticator:           b.trustManager.AgentAuthenticator(),
		InStreamAuthCertificate: b.trustManager.InStreamCertificateGetter(),
		Accounts:                b.accountRegistry,
		Directory:               b.directory,
		Peers:                   b.peerClient,
		IsPolling:               b.cfg.Cache.IsPolling(),
		Fences:                  b.store,
		DatabaseMarks:           b.restoreDetector,
		Cache:                   b.cacheForMode(),
		Router:                  b.countingRunner.Router,
		DynamicAccounts:         b.dynamicAccounts,
		RejectionTracker:        b.rejectionTracker,
		MaxSessions:             b.cfg.Agents.MaximumSessions,
		MaxSessionsPerIdentity:  b.cfg.Agents.MaximumSessionsOfIdentity,
		MemoryLimitBytes:        container.MemoryLimit(),
		HeartbeatInterval:       b.cfg.Agents.Heartbeat,
		MaxSessionAge:           maxSessionAge(b.cfg.Agents.MaximumAge),
		MaxBodyBytes:            b.cfg.Cache.MaximumBodyBytes,
		AgentMetrics:            b.agentMetrics,
		MetricsInterval:         b.cfg.Metrics.Agents,
		CacheCheckInterval:      b.cfg.Cache.CheckInterval,
		AuditThreshold:          auditThreshold(b.cfg.Cache.HasCustomCheckInterval()),
		Metrics:                 b.metricsRegistry,
		Log:                     b.log,
	})
}

// auditThreshold returns session.Config.AuditThreshold. An interval that a user has set applies at any size.
func auditThreshold(hasCustomCheckInterval bool) int {
	if hasCustomCheckInterval {
		return 0
	}
	return session.DefaultAuditThreshold
}

// maxSessionAge converts the configured maximum age to the convention of package link. In the configuration, 0 means no
// limit. In package link, 0 selects the default and a negative value means no limit.
func maxSessionAge(configured time.Duration) time.Duration {
	return cmp.Or(configured, -1)
}
