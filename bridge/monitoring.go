package bridge

import (
	"github.com/fairlead/fairlead/bridge/internal/metrics"
	"github.com/fairlead/fairlead/bridge/internal/status"
)

// buildMonitoring creates the metrics endpoint and the monitor of readiness and problems.
func (b *Bridge) buildMonitoring() {
	b.metricsServer = metrics.NewServer(b.cfg.Metrics.Address, b.metricsRegistry, b.agentMetrics, b.log)
	b.monitor = status.NewMonitor(status.Options{
		Config:        b.cfg,
		Version:       b.version,
		Started:       b.startedAt,
		Store:         b.store,
		Trust:         b.trust,
		Cache:         b.cache,
		Registry:      b.registry,
		Sessions:      b.sessions,
		Groups:        b.groups,
		PluginCallers: b.pluginCallers,
		ConfigInvalid: b.configWatcher.IsInvalid,
		MetricsErr:    b.metricsServer.Err,
		Log:           b.log,
	})
}

// registerMetrics registers the collectors that span several components.
func (b *Bridge) registerMetrics() {
	metrics.Register(b.metricsRegistry, metrics.Sources{
		Config:        b.cfg,
		Version:       b.version,
		Ready:         b.monitor.Ready,
		DatabaseUp:    b.monitor.DatabaseUp,
		ConfigInvalid: b.configWatcher.IsInvalid,
		Rejected:      b.rejectedAccounts,
		Registry:      b.registry,
		Dynamic:       b.dynamicAccounts,
		Scan:          b.scanner,
		Sessions:      b.sessions,
		AgentMetrics:  b.agentMetrics,
		PluginCallers: b.pluginCallers,
		History:       b.history,
		Runner:        b.runner,
	})
}
