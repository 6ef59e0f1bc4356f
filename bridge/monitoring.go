package bridge

import (
	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/admin/metrics"
	"github.com/fairlead/fairlead/bridge/internal/admin/status"
	"github.com/fairlead/fairlead/bridge/internal/core/plugin"
)

// buildMonitoring creates the metrics endpoint, the observer of accounts, and the monitor of readiness and problems.
func (a *adminPart) buildMonitoring() {
	agentMetrics := a.AgentMetrics.All()
	if a.Config.Metrics.SummarizeAgents {
		agentMetrics = a.AgentMetrics.Summary()
	}
	a.metricsServer = metrics.NewServer(a.Config.Metrics.Address, a.Metrics, agentMetrics, a.Log)
	a.accountObserver = &accounthealth.Observer{Registry: a.Registry, DynamicAccounts: a.DynamicAccounts,
		Rejections: a.Rejections, IsBuiltIn: a.Registry.BuiltIn().IsReported}
	a.statusMonitor = status.NewMonitor(status.Options{
		Directory:       a.Directory,
		Config:          a.Config,
		Version:         a.Version,
		StartedAt:       a.StartedAt,
		Store:           a.Store,
		Trust:           a.Trust,
		Cache:           a.Cache,
		Registry:        a.Registry,
		Sessions:        a.Sessions,
		Groups:          a.groups.Groups,
		PluginCallers:   a.PluginCalls,
		Peers:           a.Peers,
		CacheProber:     a.CacheProber,
		IsReady:         a.IsReady,
		IsConfigInvalid: a.ConfigWatcher.IsInvalid,
		MetricsErr:      a.metricsServer.ListenErr,
		Plugin:          func() *plugin.Server { return a.Plugin },
		Log:             a.Log,
	})
}

// registerMetrics registers the collectors that span several components.
func (a *adminPart) registerMetrics() {
	metrics.Register(a.Metrics, metrics.Sources{
		Config:          a.Config,
		Version:         a.Version,
		IsReady:         a.statusMonitor.IsReady,
		IsDatabaseUp:    a.statusMonitor.IsDatabaseUp,
		IsConfigInvalid: a.ConfigWatcher.IsInvalid,
		Problems:        a.statusMonitor.RecentProblems,
		Accounts:        a.accountObserver,
		Scanner:         a.migrations.scanner,
		Sessions:        a.Sessions,
		AgentMetrics:    a.AgentMetrics,
		PluginCallers:   a.PluginCalls,
		History:         a.History,
		Runner:          a.Runner,
	})
}
