package bridge

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/fairlead/fairlead/bridge/internal/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/accounts/rejected"
	"github.com/fairlead/fairlead/bridge/internal/config"
	"github.com/fairlead/fairlead/bridge/internal/session"
)

// registerMetrics adds what the bridge itself knows; the parts have added theirs.
func (b *Bridge) registerMetrics() {
	gauge := func(name, help string, labels prometheus.Labels, value func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace:   "fairlead",
			Subsystem:   "bridge",
			Name:        name,
			Help:        help,
			ConstLabels: labels,
		}, value)
	}
	b.metrics.MustRegister(
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		gauge("info", "Always 1. The version label is the bridge version.", prometheus.Labels{"version": b.version}, func() float64 {
			return 1
		}),
		gauge("ready", "Whether the bridge has finished starting (1) or not (0).", nil, func() float64 {
			return oneIf(b.ready.Load())
		}),
		gauge("database_up", "Whether the database is available (1) or not (0).", nil, func() float64 {
			return oneIf(b.health.database.Load() == nil)
		}),
		gauge("config_valid", "Whether the configuration file is valid (1) or not (0). While it is invalid, the previous settings stay in effect.", nil,
			func() float64 { return oneIf(!b.configWatcher.Invalid()) }),
		gauge("sessions", "Agents connected to this bridge.", nil, func() float64 {
			return float64(len(b.sessions.Sessions()))
		}),
		gauge("agents_outdated",
			"Agents that should be upgraded, by whether the bridge still accepts them.",
			prometheus.Labels{"served": "yes"}, func() float64 {
				old := 0
				for _, s := range b.sessions.Sessions() {
					if session.Outdated(s.Agent, b.version) != "" {
						old++
					}
				}
				return float64(old)
			}),
		gauge("agents_outdated",
			"Agents that should be upgraded, by whether the bridge still accepts them.",
			prometheus.Labels{"served": "no"}, func() float64 {
				return float64(len(b.sessions.TurnedAway()))
			}),
		gauge("forwarded_agents", "Agents whose metrics this bridge serves at /metrics/agents.", nil, func() float64 {
			return float64(b.agentMetrics.Agents())
		}),
		gauge("plugin_calling",
			"Whether a Clouddriver plugin is connected to this bridge (1) or not (0). A running plugin stays connected.", prometheus.Labels{"from": pluginFrom(b.cfg)}, func() float64 { return oneIf(b.pluginCallers.Calling().Now) }),
		gauge("plugin_certificate_expiry_timestamp_seconds",
			"Earliest expiry time of any plugin certificate, or 0 if there is none (as with a sidecar bridge).", nil, func() float64 {
				if end := b.pluginCallers.CertificateEnd(); !end.IsZero() {
					return float64(end.Unix())
				}
				return 0
			}),
		gauge("history_waiting", "Operation history rows queued for the database (at most 4,096).", nil,
			func() float64 { return float64(b.history.Waiting()) }),
		&accountMetrics{bridge: b},
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      "operations_total",
			Help:      "Operations requested by callers.",
		},
			func() float64 { return float64(b.runner.Count()) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      "history_dropped_total",
			Help:      "Operations dropped from the history because the queue was full while the database was unavailable.",
		}, func() float64 { return float64(b.history.Dropped()) }),
	)
}

// pluginFrom is where plugins call from.
func pluginFrom(cfg *config.Config) string {
	if cfg.Plugin.MutualTLS {
		return "network"
	}
	return "pod"
}

// accountMetrics shows accounts by state, and those that are unwell one by one.
type accountMetrics struct{ bridge *Bridge }

// maximumUnwell bounds how many accounts are shown one by one: those that have been unwell for longest.
const maximumUnwell = 100

var (
	accountsDesc = prometheus.NewDesc("fairlead_bridge_accounts",
		"Accounts by state: connected, stale (disconnected), paused (caching is paused) or released (served by the built-in Kubernetes provider).", []string{"state"}, nil)
	unwellDesc = prometheus.NewDesc("fairlead_bridge_account_unwell_seconds",
		"How long an account has been unhealthy, by reason: agent_away (disconnected), problem (cluster or credentials error) or refused (rejected by the bridge). Limited to the 100 longest durations.", []string{"account", "why"}, nil)
	unwellCountDesc = prometheus.NewDesc("fairlead_bridge_accounts_unwell", "Unhealthy accounts, by reason.",
		[]string{"why"}, nil)
	dynamicDesc = prometheus.NewDesc("fairlead_bridge_dynamic_accounts",
		"Dynamic accounts by state. Every bridge reports all dynamic accounts.", []string{"state"}, nil)
	scanFailedDesc = prometheus.NewDesc("fairlead_bridge_scan_failed",
		"Whether the scan of Clouddriver's accounts is failing (1) or not (0), by source. Reported by the bridge that runs the scan.",
		[]string{"source"}, nil)
	scanRefusedDesc = prometheus.NewDesc("fairlead_bridge_scan_refused_accounts",
		"Clouddriver accounts that match the scan patterns but cannot be imported, by source. Reported by the bridge that runs the scan.",
		[]string{"source"}, nil)
)

// Describe implements prometheus.Collector.
func (*accountMetrics) Describe(out chan<- *prometheus.Desc) {
	out <- accountsDesc
	out <- unwellDesc
	out <- unwellCountDesc
	out <- dynamicDesc
	out <- scanFailedDesc
	out <- scanRefusedDesc
}

// unwell is an account that is not as it should be.
type unwell struct {
	account, why string
	since        time.Time
}

// Collect implements prometheus.Collector.
func (m *accountMetrics) Collect(out chan<- prometheus.Metric) {
	m.collectDynamic(out)
	all, _, _ := m.bridge.registry.List()
	paused, released := m.bridge.registry.Paused(), m.bridge.registry.Released()
	states := map[string]int{"connected": 0, "stale": 0, "paused": 0, "released": len(released)}
	counts := map[string]int{"agent_away": 0, "problem": 0, "refused": 0}
	var list []unwell
	for _, r := range m.bridge.refusals() {
		counts["refused"]++
		list = append(list, unwell{r.Name, "refused", r.Since})
	}
	for _, a := range all {
		name := a.Declared.GetName()
		_, stands := paused[name]
		switch {
		case !a.Connected():
			states["stale"]++
			counts["agent_away"]++
			list = append(list, unwell{name, "agent_away", a.LastSeen})
			continue
		case stands:
			states["paused"]++
		default:
			states["connected"]++
		}
		if a.Facts.GetProblem() != "" {
			counts["problem"]++
			list = append(list, unwell{name, "problem", a.ProblemSince})
		}
	}
	for state, n := range states {
		out <- prometheus.MustNewConstMetric(accountsDesc, prometheus.GaugeValue, float64(n), state)
	}
	for why, n := range counts {
		out <- prometheus.MustNewConstMetric(unwellCountDesc, prometheus.GaugeValue, float64(n), why)
	}
	now := time.Now()
	for _, u := range longestUnwell(list) {
		since := 0.0
		if !u.since.IsZero() {
			since = max(now.Sub(u.since), 0).Seconds()
		}
		out <- prometheus.MustNewConstMetric(unwellDesc, prometheus.GaugeValue, since, u.account, u.why)
	}
}

// longestUnwell are the accounts that are shown one by one. An agent may declare any names and be refused, so that
// these have half of the places while others need the rest.
func longestUnwell(list []unwell) []unwell {
	slices.SortFunc(list, func(a, b unwell) int {
		return cmp.Or(a.since.Compare(b.since), cmp.Compare(a.account, b.account))
	})
	var refusals, others []unwell
	for _, u := range list {
		if u.why == "refused" {
			refusals = append(refusals, u)
		} else {
			others = append(others, u)
		}
	}
	refusals = refusals[:min(len(refusals), max(maximumUnwell/2, maximumUnwell-len(others)))]
	return append(refusals, others[:min(len(others), maximumUnwell-len(refusals))]...)
}

// refusals are the accounts that agents declare and do not get, but for those that a person handed back to Clouddriver.
func (b *Bridge) refusals() []rejected.Account {
	released := b.registry.Released()
	return slices.DeleteFunc(b.refused.List(), func(r rejected.Account) bool {
		_, is := released[r.Name]
		return is
	})
}

// collectDynamic tells of accounts that may be known to nobody else: one that failed is declared by no agent.
func (m *accountMetrics) collectDynamic(out chan<- prometheus.Metric) {
	states := map[string]int{}
	for _, state := range dynamic.States() {
		states[string(state)] = 0
	}
	rows, _ := m.bridge.dynamic.List()
	for _, row := range rows {
		states[row.State]++
	}
	for state, n := range states {
		out <- prometheus.MustNewConstMetric(dynamicDesc, prometheus.GaugeValue, float64(n), strings.ToLower(state))
	}
	for source, look := range m.bridge.scan.Health() {
		out <- prometheus.MustNewConstMetric(scanFailedDesc, prometheus.GaugeValue, oneIf(look.Failed), string(source))
		out <- prometheus.MustNewConstMetric(scanRefusedDesc, prometheus.GaugeValue, float64(look.Refused),
			string(source))
	}
}
