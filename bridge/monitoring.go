package bridge

import (
	"github.com/fairlead/fairlead/bridge/internal/admin/metrics"
	"github.com/fairlead/fairlead/bridge/internal/admin/status"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/rejected"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/cacheprobe"
	"github.com/fairlead/fairlead/bridge/internal/core/plugin"
)

// buildMonitoring creates the metrics endpoint and the monitor of readiness and problems.
func (b *Bridge) buildMonitoring() {
	agentMetrics := b.agentMetrics.All()
	if b.cfg.Metrics.SummarizeAgents {
		agentMetrics = b.agentMetrics.Summary()
	}
	b.metricsServer = metrics.NewServer(b.cfg.Metrics.Address, b.metricsRegistry, agentMetrics, b.log)
	b.statusMonitor = status.NewMonitor(status.Options{
		Directory:       b.directory,
		Config:          b.cfg,
		Version:         b.version,
		StartedAt:       b.startedAt,
		Store:           b.store,
		Trust:           b.trustManager,
		Cache:           b.cache,
		Registry:        b.accountRegistry,
		Sessions:        b.sessionService,
		Groups:          b.groups,
		PluginCallers:   b.pluginCallTracker,
		Peers:           b.peerClient,
		CacheProber:     b.cacheProber,
		IsConfigInvalid: b.configWatcher.IsInvalid,
		MetricsErr:      b.metricsServer.ListenErr,
		Plugin:          func() *plugin.Server { return b.pluginServer },
		Log:             b.log,
	})
}

// newCacheProber creates the check that each Clouddriver reads what the bridge writes.
func (b *Bridge) newCacheProber() *cacheprobe.Prober {
	return cacheprobe.New(cacheprobe.Options{Store: b.store, TableNamespace: b.cfg.Cache.TableNamespace,
		IsPolling: b.cfg.Cache.IsPolling()})
}

// registerMetrics registers the collectors that span several components.
func (b *Bridge) registerMetrics() {
	metrics.Register(b.metricsRegistry, metrics.Sources{
		Config:           b.cfg,
		Version:          b.version,
		IsReady:          b.statusMonitor.IsReady,
		IsDatabaseUp:     b.statusMonitor.IsDatabaseUp,
		IsConfigInvalid:  b.configWatcher.IsInvalid,
		Problems:         b.statusMonitor.RecentProblems,
		RejectedAccounts: func() []rejected.Account { return rejected.FirstPerAccount(b.rejections()) },
		Registry:         b.accountRegistry,
		DynamicAccounts:  b.dynamicAccounts,
		Scanner:          b.accountScanner,
		Sessions:         b.sessionService,
		AgentMetrics:     b.agentMetrics,
		PluginCallers:    b.pluginCallTracker,
		History:          b.operationHistory,
		Runner:           b.countingRunner,
	})
}
