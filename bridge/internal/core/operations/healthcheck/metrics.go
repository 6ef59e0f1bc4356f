package healthcheck

import "github.com/prometheus/client_golang/prometheus"

// The values of the result label of a hold.
const (
	resultStable   = "stable"
	resultFailed   = "failed"
	resultDeleted  = "deleted"
	resultExpired  = "expired"
	resultError    = "error"
	resultRejected = "rejected"
)

// The values of the source label of an early failure.
const (
	sourceStage   = "stage"
	sourceRollout = "rollout"
)

type metrics struct{ heldReadsByResult, earlyFailures *prometheus.CounterVec }

func newMetrics(registry prometheus.Registerer, openHolds func() int) *metrics {
	m := &metrics{
		heldReadsByResult: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      "holds_total",
			Help: "Held status reads, by result: stable, failed, deleted, expired (still progressing), " +
				"error (a read failed), rejected (too many holds).",
		}, []string{"result"}),
		earlyFailures: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      "early_failures_total",
			Help: "Resources that failed because of fail-after or a custom resource rule, by source: " +
				"stage (a status read by Orca), rollout (a member's health check).",
		}, []string{"source"}),
	}
	// Initialize the series to 0, so that their first increase is visible.
	for _, result := range []string{resultStable, resultFailed, resultDeleted, resultExpired, resultError,
		resultRejected} {
		m.heldReadsByResult.WithLabelValues(result)
	}
	m.earlyFailures.WithLabelValues(sourceStage)
	m.earlyFailures.WithLabelValues(sourceRollout)
	registry.MustRegister(m.heldReadsByResult, m.earlyFailures, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "holds_open",
		Help:      "Status reads that are being held (at most 128).",
	}, func() float64 { return float64(openHolds()) }))
	return m
}
