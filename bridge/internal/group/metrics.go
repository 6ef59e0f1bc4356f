package group

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
)

// metrics are the Prometheus metrics of groups.
type metrics struct {
	rolloutsByOutcome *prometheus.CounterVec
	soakFailures      prometheus.Counter
}

func newMetrics(registry prometheus.Registerer) *metrics {
	m := &metrics{rolloutsByOutcome: prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "group_changes_total",
		Help: "Finished group changes, by outcome: complete, partial (clusters were skipped or failed within the group's limits), " +
			"refused (nothing was changed), stopped (before all clusters were updated).",
	}, []string{"outcome"})}
	for _, outcome := range []rollout.Outcome{rollout.Complete, rollout.Partial, rollout.Rejected, rollout.Stopped} {
		m.rolloutsByOutcome.WithLabelValues(string(outcome)) // Initialize to 0, so that the first increase is visible.
	}
	m.soakFailures = prometheus.NewCounter(prometheus.CounterOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "group_soak_failures_total",
		Help:      "Group members that became unhealthy or lost their change during a soak.",
	})
	registry.MustRegister(m.rolloutsByOutcome, m.soakFailures)
	return m
}

func (m *metrics) recordOutcome(outcome rollout.Outcome) {
	m.rolloutsByOutcome.WithLabelValues(string(outcome)).Inc()
}
