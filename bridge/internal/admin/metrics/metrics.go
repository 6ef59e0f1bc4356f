// Package metrics serves the bridge's Prometheus endpoint and defines the collectors that span several components.
//
// A scrape reads only memory, never the database. The number of series with an account label is bounded.
package metrics

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/plugin"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/session/agentmetrics"
	"github.com/fairlead/fairlead/bridge/internal/migrate/scan"
)

// Sources are the components that the collectors read on each scrape.
type Sources struct {
	Config  *config.Config
	Version string
	// IsReady reports whether startup is complete.
	IsReady func() bool
	// IsDatabaseUp reports whether the last database ping succeeded.
	IsDatabaseUp func() bool
	// IsConfigInvalid reports whether the last reload rejected the configuration file.
	IsConfigInvalid func() bool
	// Problems returns the problems of this bridge and of the fleet.
	Problems func() []problem.Finding

	Accounts      *accounthealth.Observer
	Scanner       *scan.Scanner
	Sessions      *session.Service
	AgentMetrics  *agentmetrics.Store
	PluginCallers *plugin.CallTracker
	History       *operations.History
	Runner        *operations.CountingRunner
}

func gauge(name, help string, labels prometheus.Labels, value func() float64) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace:   "fairlead",
		Subsystem:   "bridge",
		Name:        name,
		Help:        help,
		ConstLabels: labels,
	}, value)
}

// RegisterReadiness adds the collectors that alerts need even from a bridge that cannot start.
func RegisterReadiness(registry prometheus.Registerer, version string, isReady func() bool) {
	registry.MustRegister(
		gauge("info", "Always 1. The version label is the bridge version.", prometheus.Labels{"version": version}, func() float64 {
			return 1
		}),
		gauge("ready", "Whether the bridge has finished starting (1) or not (0).", nil, func() float64 {
			return boolToFloat(isReady())
		}))
}

// Register adds the process-wide collectors to registry. Components register their other metrics themselves.
func Register(registry prometheus.Registerer, src Sources) {
	RegisterReadiness(registry, src.Version, src.IsReady)
	registry.MustRegister(
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		gauge("database_up", "Whether the database is available (1) or not (0).", nil, func() float64 {
			return boolToFloat(src.IsDatabaseUp())
		}),
		gauge("config_valid", "Whether the configuration file is valid (1) or not (0). While it is invalid, the previous settings stay in effect.", nil,
			func() float64 { return boolToFloat(!src.IsConfigInvalid()) }),
		gauge("forwarded_agents", "Agents whose metrics this bridge serves at /metrics/agents.", nil, func() float64 {
			return float64(src.AgentMetrics.AgentCount())
		}),
		gauge("plugin_calling",
			"Whether a Clouddriver plugin is connected to this bridge (1) or not (0). A running plugin stays connected.", prometheus.Labels{"from": pluginOriginLabel(src.Config)}, func() float64 { return boolToFloat(src.PluginCallers.Activity().CallInProgress) }),
		gauge("plugin_certificate_expiry_timestamp_seconds",
			"Earliest expiry time of any plugin certificate, or 0 if there is none (as with a sidecar bridge).", nil, func() float64 {
				if expiry := src.PluginCallers.CertificateExpiry(); !expiry.IsZero() {
					return float64(expiry.Unix())
				}
				return 0
			}),
		gauge("history_waiting", "Operation history rows queued for the database (at most 4,096).", nil,
			func() float64 { return float64(src.History.QueueLen()) }),
		&accountCollector{src}, &sessionCollector{src}, problemCollector(src.Problems),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      "operations_total",
			Help:      "Operations requested by callers.",
		},
			func() float64 { return float64(src.Runner.Count()) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      "history_dropped_total",
			Help:      "Operations dropped from the history because the queue was full while the database was unavailable.",
		}, func() float64 { return float64(src.History.DroppedRowCount()) }),
	)
}

// pluginOriginLabel returns the value of the "from" label, which shows where plugins connect from.
func pluginOriginLabel(cfg *config.Config) string {
	if cfg.Plugin.MutualTLS {
		return "network"
	}
	return "pod"
}

func boolToFloat(value bool) float64 {
	if value {
		return 1
	}
	return 0
}
