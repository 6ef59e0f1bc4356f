package operations

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// metrics are what the router tells Prometheus. Verbs and outcomes are closed sets.
type metrics struct {
	seconds *prometheus.HistogramVec
	hops    *prometheus.HistogramVec
	ended   *prometheus.CounterVec
}

var buckets = []float64{0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 15, 60, 600}

func newMetrics(registry prometheus.Registerer, r *Router) *metrics {
	m := &metrics{
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      "operation_duration_seconds",
			Buckets:   buckets,
			Help:      "Duration of operations as seen by Clouddriver, by verb and outcome.",
		}, []string{"verb", "outcome"}),
		hops: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      "operation_hop_seconds",
			Buckets:   buckets,
			Help: "Duration of operations by hop: wait (until sent to an agent), way (network round trip and agent queue), " +
				"agent (execution in the agent), server (the part of the execution spent in the API server).",
		}, []string{"hop"}),
	}
	m.ended = prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "operations_ended_total",
		Help:      "Finished operations, by outcome.",
	}, []string{"outcome"})
	for _, outcome := range outcomes() {
		m.ended.WithLabelValues(outcome)
	}
	for _, hop := range []string{"wait", "way", "agent", "server"} {
		m.hops.WithLabelValues(hop)
	}
	// A series that begins at 0 is there before its first event, and its first increase is seen.
	m.seconds.WithLabelValues("apply", "succeeded")
	m.seconds.WithLabelValues("apply", "failed")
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
	registry.MustRegister(m.seconds, m.hops, m.ended,
		gauge("operations_open", "Operations in progress (at most 4,096).", func() int {
			return len(r.calls)
		}),
		gauge("operations_unserved_accounts", "Accounts with an operation waiting for an agent.", func() int {
			return len(r.tracker.Unserved())
		}))
	return m
}

// outcomes are all that conclude tells, as labels: a series of each is there from the start, so that the first
// operations that go wrong are seen.
func outcomes() []string {
	list := []string{"succeeded", "failed", "absent", refused, label(callerGone)}
	for state := range linkv1.Outcome_State_name {
		switch state := linkv1.Outcome_State(state); state {
		case linkv1.Outcome_STATE_UNSPECIFIED, linkv1.Outcome_STATE_DONE: // the latter succeeded or failed
		default:
			list = append(list, label(stateWord(state)))
		}
	}
	return list
}

func label(outcome string) string { return strings.ReplaceAll(outcome, " ", "_") }

// observe counts an operation that has ended.
func (m *metrics) observe(e ended) {
	outcome, _ := conclude(e)
	outcome = label(outcome)
	m.seconds.WithLabelValues(e.verb, outcome).Observe(e.answered.Sub(e.began).Seconds())
	m.ended.WithLabelValues(outcome).Inc()
	if e.sent.IsZero() {
		return
	}
	m.hops.WithLabelValues("wait").Observe(max(e.sent.Sub(e.began), 0).Seconds())
	if e.told.IsZero() {
		return
	}
	ran := time.Duration(e.outcome.GetRanMs()) * time.Millisecond
	server := time.Duration(e.outcome.GetDurationMs()) * time.Millisecond
	m.hops.WithLabelValues("way").Observe(max(e.told.Sub(e.sent)-ran, 0).Seconds())
	m.hops.WithLabelValues("agent").Observe(ran.Seconds())
	m.hops.WithLabelValues("server").Observe(server.Seconds())
}
