package group

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/rollout"
)

// metrics are the Prometheus metrics of groups.
type metrics struct{ changes *prometheus.CounterVec }

func newMetrics(registry prometheus.Registerer) *metrics {
	m := &metrics{changes: prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "group_changes_total",
		Help: "Finished group changes, by outcome: complete, partial (clusters were skipped or failed within the group's limits), " +
			"refused (nothing was changed), stopped (before all clusters were updated).",
	}, []string{"outcome"})}
	for _, outcome := range []rollout.Outcome{rollout.Complete, rollout.Partial, rollout.Rejected, rollout.Stopped} {
		m.changes.WithLabelValues(string(outcome)) // Initialize to 0, so that the first increase is visible.
	}
	registry.MustRegister(m.changes)
	return m
}

func (m *metrics) recordOutcome(outcome rollout.Outcome) {
	m.changes.WithLabelValues(string(outcome)).Inc()
}
