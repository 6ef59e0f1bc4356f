package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/session/agentversion"
)

var (
	sessionsDesc = prometheus.NewDesc("fairlead_bridge_sessions", "Agents connected to this bridge.", nil, nil)
	outdatedDesc = prometheus.NewDesc("fairlead_bridge_agents_outdated",
		"Agents that should be upgraded, by whether the bridge still accepts them.", []string{"served"}, nil)
)

// sessionCollector exports the numbers of connected and outdated agents from one list of the sessions.
type sessionCollector struct{ Sources }

// Describe implements prometheus.Collector.
func (*sessionCollector) Describe(out chan<- *prometheus.Desc) {
	out <- sessionsDesc
	out <- outdatedDesc
}

// Collect implements prometheus.Collector.
func (c *sessionCollector) Collect(out chan<- prometheus.Metric) {
	sessions := c.Sessions.Sessions()
	outdated := countOutdated(sessions, c.Version)
	unsupported := len(c.Sessions.UnsupportedAgents.List())

	out <- prometheus.MustNewConstMetric(sessionsDesc, prometheus.GaugeValue, float64(len(sessions)))
	out <- prometheus.MustNewConstMetric(outdatedDesc, prometheus.GaugeValue, float64(outdated), "yes")
	out <- prometheus.MustNewConstMetric(outdatedDesc, prometheus.GaugeValue, float64(unsupported), "no")
}

// countOutdated returns the number of agents that should be upgraded. It checks each build once, because parsing
// versions is slow.
func countOutdated(sessions []session.Summary, bridgeVersion string) int {
	type build struct {
		version    string
		capability uint32
	}

	count := 0
	isOutdated := map[build]bool{}
	for _, s := range sessions {
		key := build{s.Agent.GetVersion(), s.Agent.GetCapability()}
		if _, isChecked := isOutdated[key]; !isChecked {
			isOutdated[key] = agentversion.UpgradeCode(s.Agent, bridgeVersion) != ""
		}
		if isOutdated[key] {
			count++
		}
	}
	return count
}
