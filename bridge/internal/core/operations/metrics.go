package operations

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// metrics holds the router's Prometheus metrics. The verb and outcome labels have a fixed set of values.
type metrics struct {
	operationDuration    *prometheus.HistogramVec
	hopDuration          *prometheus.HistogramVec
	finishedOperations   *prometheus.CounterVec
	overloadedOperations prometheus.Counter
}

var durationBuckets = []float64{0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 15, 60, 600}

func newMetrics(registry prometheus.Registerer, r *Router) *metrics {
	m := &metrics{
		operationDuration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      "operation_duration_seconds",
			Buckets:   durationBuckets,
			Help:      "Duration of operations as seen by Clouddriver, by verb and outcome.",
		}, []string{"verb", "outcome"}),
		hopDuration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      "operation_hop_seconds",
			Buckets:   durationBuckets,
			Help: "Duration of operations by hop: wait (until sent to an agent), way (network round trip and agent queue), " +
				"agent (execution in the agent), server (the part of the execution spent in the API server).",
		}, []string{"hop"}),
	}
	m.finishedOperations = prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "operations_ended_total",
		Help:      "Finished operations, by outcome.",
	}, []string{"outcome"})
	m.overloadedOperations = prometheus.NewCounter(prometheus.CounterOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "operations_overloaded_total",
		Help:      "Operations that were rejected because the bridge or an account had too many operations in progress.",
	})
	for _, outcome := range outcomeLabels() {
		m.finishedOperations.WithLabelValues(outcome)
	}
	for _, hop := range []string{"wait", "way", "agent", "server"} {
		m.hopDuration.WithLabelValues(hop)
	}
	// Initialize these series to 0, so that their first increase is visible.
	m.operationDuration.WithLabelValues("apply", "succeeded")
	m.operationDuration.WithLabelValues("apply", "failed")
	if registry == nil {
		return m
	}
	gauge := func(name, help string, value func() int) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      name,
			Help:      help,
		}, func() float64 {
			r.mu.Lock()
			defer r.mu.Unlock()
			return float64(value())
		})
	}
	registry.MustRegister(m.operationDuration, m.hopDuration, m.finishedOperations, m.overloadedOperations,
		gauge("operations_open", "Operations in progress (at most 4,096).", func() int {
			return len(r.pendingCalls)
		}),
		gauge("operations_unserved_accounts", "Accounts with an operation waiting for an agent.", func() int {
			return len(r.operationTracker.Unserved())
		}))
	return m
}

// outcomeLabels returns the metric label of every outcome that classifyOutcome can return. newMetrics initializes a
// series for each label to 0, so that Prometheus sees the first failure as an increase.
func outcomeLabels() []string {
	list := []string{"succeeded", "failed", "absent", outcomeRejected, outcomeLabel(outcomeCallerGone)}
	for state := range linkv1.Outcome_State_name {
		switch state := linkv1.Outcome_State(state); state {
		case linkv1.Outcome_STATE_UNSPECIFIED, linkv1.Outcome_STATE_DONE: // DONE is counted as "succeeded" or "failed".
		default:
			list = append(list, outcomeLabel(outcomeStateName(state)))
		}
	}
	return list
}

func outcomeLabel(outcome string) string { return strings.ReplaceAll(outcome, " ", "_") }

// observe records a finished operation.
func (m *metrics) observe(e operationRecord) {
	outcome, _ := classifyOutcome(e)
	outcome = outcomeLabel(outcome)
	m.operationDuration.WithLabelValues(e.verb, outcome).Observe(e.respondedAt.Sub(e.receivedAt).Seconds())
	m.finishedOperations.WithLabelValues(outcome).Inc()
	if e.sentAt.IsZero() {
		return
	}
	m.hopDuration.WithLabelValues("wait").Observe(max(e.sentAt.Sub(e.receivedAt), 0).Seconds())
	if e.resultAt.IsZero() {
		return
	}
	ran := time.Duration(e.outcome.GetRanMs()) * time.Millisecond
	server := time.Duration(e.outcome.GetDurationMs()) * time.Millisecond
	m.hopDuration.WithLabelValues("way").Observe(max(e.resultAt.Sub(e.sentAt)-ran, 0).Seconds())
	m.hopDuration.WithLabelValues("agent").Observe(ran.Seconds())
	m.hopDuration.WithLabelValues("server").Observe(server.Seconds())
}
