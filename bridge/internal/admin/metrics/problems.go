package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
)

var problemsDesc = prometheus.NewDesc("fairlead_bridge_problems",
	`Entries in the list of "fairlead status", by check, level and reason code. A bridge reports its own problems and those of all accounts and groups.`,
	[]string{"check", "level", "reason"}, nil)

// problemCollector counts the problems that the function returns.
type problemCollector func() []problem.Finding

// Describe implements prometheus.Collector.
func (problemCollector) Describe(out chan<- *prometheus.Desc) { out <- problemsDesc }

// Collect implements prometheus.Collector.
func (list problemCollector) Collect(out chan<- prometheus.Metric) {
	counts := map[[3]string]float64{}
	for _, f := range list() {
		counts[[3]string{f.Check, string(f.Level), string(f.Code)}]++
	}
	for values, count := range counts {
		out <- prometheus.MustNewConstMetric(problemsDesc, prometheus.GaugeValue, count, values[:]...)
	}
}
