package fleet

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/agent/internal/session"
)

// Collectors returns the metrics of the configuration, the accounts and their clusters. The rejected function returns
// the bridge's reason for each account that it has rejected.
func (r *Reloader) Collectors(rejected func() map[string]session.Rejection) []prometheus.Collector {
	f := r.fleet
	list := r.configCollectors(func() []accountStatus { return withBridgeRejections(f.statuses(), rejected()) })
	list = append(list, f.sharedClusterState.Collectors()...)
	return append(list, newWatchCollector(f), f.credentialReadCounter)
}

// configCollectors returns the metrics of the configuration and of the accounts that statuses returns.
func (r *Reloader) configCollectors(statuses func() []accountStatus) []prometheus.Collector {
	gauge := func(name, help string, labels prometheus.Labels, value func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: labels}, value)
	}
	list := []prometheus.Collector{
		r.reloadCounter,
		gauge("fairlead_agent_config_valid",
			"Whether the configuration files are valid and applied (1), or the agent is using a previous configuration (0).",
			nil, func() float64 {
				if r.Status().Problem != "" {
					return 0
				}
				return 1
			}),
		gauge("fairlead_agent_config_applied_timestamp_seconds", "Time when the current configuration was applied.", nil,
			func() float64 {
				return float64(r.Status().AppliedAt.UnixMilli()) / 1000
			}),
	}
	for _, state := range []string{"served", "waiting", "troubled", "refused"} {
		list = append(list, gauge("fairlead_agent_accounts",
			"Configured accounts, by state: served, waiting (for credentials or a handover), troubled "+
				"(served, but with a configuration or credentials problem), or refused (rejected by the agent or the bridge).",
			prometheus.Labels{"state": state}, func() float64 { return float64(countByState(statuses())[state]) }))
	}
	return list
}

// watchCollector exports watch metrics summed over all accounts, because a series for each account would make the
// cardinality too high.
type watchCollector struct {
	fleet *Fleet

	statesDesc, objectsDesc, relistsDesc, resumesDesc *prometheus.Desc
}

func newWatchCollector(f *Fleet) *watchCollector {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("fairlead_agent_"+name, help, labels, nil)
	}
	return &watchCollector{
		fleet:       f,
		statesDesc:  desc("watches", "Watched kinds across all accounts, by watch state.", "state"),
		objectsDesc: desc("objects", "Resources across all accounts, as of the last complete list of each kind."),
		relistsDesc: desc("relisted_kinds", "Number of times that the currently watched kinds were relisted."),
		resumesDesc: desc("resumed_watches",
			"Number of times that the current watches resumed without a relist."),
	}
}

// watchStates lists the values of cluster.KindStatus.State.
var watchStates = []string{"listing", "live", "waiting", "resting", "forbidden", "gone", "unknown"}

// Describe implements prometheus.Collector.
func (w *watchCollector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{w.statesDesc, w.objectsDesc, w.relistsDesc, w.resumesDesc} {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (w *watchCollector) Collect(out chan<- prometheus.Metric) {
	states, objects, relists, resumes := map[string]int{}, 0, 0, 0
	for _, a := range w.fleet.statuses() {
		if a.sessionAccount == nil {
			continue
		}
		for _, k := range a.sessionAccount.Cluster.Status().Kinds {
			states[k.State]++
			objects += k.ListedCount
			relists += k.Relists
			resumes += k.Resumes
		}
	}
	for _, state := range watchStates {
		out <- prometheus.MustNewConstMetric(w.statesDesc, prometheus.GaugeValue, float64(states[state]), state)
	}
	out <- prometheus.MustNewConstMetric(w.objectsDesc, prometheus.GaugeValue, float64(objects))
	out <- prometheus.MustNewConstMetric(w.relistsDesc, prometheus.GaugeValue, float64(relists))
	out <- prometheus.MustNewConstMetric(w.resumesDesc, prometheus.GaugeValue, float64(resumes))
}
