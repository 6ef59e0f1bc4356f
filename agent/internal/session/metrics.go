package session

import (
	"crypto/x509"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/proto/busy"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// metrics holds the session's Prometheus metrics.
type metrics struct {
	commitSeconds        prometheus.Histogram
	outboxBlockedSeconds prometheus.Counter
	objectsRejected      prometheus.Counter

	connections, disconnections prometheus.Counter
	batchSize                   prometheus.Histogram
	changesSent                 *prometheus.CounterVec
	rowsSent, rowBytesSent      *prometheus.CounterVec
	operations                  *prometheus.CounterVec
	operationSeconds            *prometheus.HistogramVec
	kindLabels                  *kindLabelLimiter

	objectsUnchanged prometheus.Counter
	// sendBusyTime measures the time spent sending batches of cache changes. renderBusyTime measures the time spent
	// converting resources to rows under Session.mu. operationBusyTime measures the time spent running operations.
	sendBusyTime, renderBusyTime, operationBusyTime busy.Loop
}

// kindLabelLimiter limits the cardinality of the kind label.
type kindLabelLimiter struct {
	mu   sync.Mutex
	seen map[string]bool
}

// maxKindLabels is the number of distinct values of the kind label. It matches the limit in package cluster.
const maxKindLabels = 64

func (k *kindLabelLimiter) label(kind string) string {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.seen[kind] {
		if len(k.seen) >= maxKindLabels {
			return "other"
		}
		k.seen[kind] = true
	}
	return kind
}

func newMetrics() metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: "fairlead_agent_" + name, Help: help})
	}
	vec := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: "fairlead_agent_" + name, Help: help}, labels)
	}
	loop := func(name string) busy.Loop { return busy.New("fairlead_agent", name) }
	m := metrics{
		connections:    counter("connections_total", "Sessions established with a bridge."),
		disconnections: counter("disconnections_total", "Sessions closed by either side."),
		batchSize: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "fairlead_agent_batch_changes",
			Help:    "Number of row and link changes in each batch sent to the bridge.",
			Buckets: prometheus.ExponentialBuckets(1, 4, 7),
		}),
		changesSent: vec("changes_sent_total", "Cache changes sent to the bridge, including retries, by type of change.", "change"),
		rowsSent: vec("rows_sent_total", "Cache rows sent to the bridge, including retries, by kind. Kinds after the first 64 are counted as other.",
			"kind"),
		rowBytesSent: vec("row_bytes_sent_total",
			"Uncompressed bytes of cache rows sent to the bridge, by kind. Kinds after the first 64 are counted as other.",
			"kind"),
		operations: vec("operations_total", "Completed operations, by verb and outcome.", "verb", "outcome"),
		operationSeconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "fairlead_agent_operation_duration_seconds",
			Help:    "Duration of operations in the agent, by verb.",
			Buckets: prometheus.ExponentialBuckets(0.005, 3, 10),
		}, []string{"verb"}),
		objectsUnchanged: counter("objects_unchanged_total",
			"Resources received from API servers that required no cache update."),
		sendBusyTime:      loop("inventory_sender"),
		renderBusyTime:    loop("rendering"),
		operationBusyTime: loop("operations"),
		kindLabels:        &kindLabelLimiter{seen: map[string]bool{}},
		commitSeconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "fairlead_agent_commit_seconds",
			Help: "Cache lag: time from a watch event until its change is committed. Excludes events that change nothing.",
			Buckets: []float64{0.005, 0.01, 0.025, 0.05, 0.1, 0.15, 0.2, 0.25, 0.35, 0.5, 0.75, 1, 1.5, 2.5, 5, 10, 30,
				60, 300},
		}),
		outboxBlockedSeconds: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "fairlead_agent_outbox_blocked_seconds_total",
			Help: "Time that watches and list requests were blocked by a full outbox.",
		}),
		objectsRejected: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "fairlead_agent_objects_rejected_total",
			Help: "Resources that could not be sent or stored. The agent log shows their names.",
		}),
	}
	for _, change := range []string{"put_row", "delete_row", "put_link", "delete_link"} {
		m.changesSent.WithLabelValues(change)
	}
	// Initialize the series to 0, so that their first increase is visible.
	m.rowsSent.WithLabelValues(m.kindLabels.label("pod"))
	m.rowBytesSent.WithLabelValues("pod")
	m.operations.WithLabelValues("apply", "succeeded")
	m.operations.WithLabelValues("apply", "failed")
	m.operationSeconds.WithLabelValues("apply")
	return m
}

// instrumentSend wraps send to record metrics for each batch.
func (m *metrics) instrumentSend(send func(*linkv1.InventoryUp) error) func(*linkv1.InventoryUp) error {
	return func(frame *linkv1.InventoryUp) error {
		if b := frame.GetBatch(); b != nil {
			m.batchSize.Observe(float64(len(b.GetChanges())))
			for _, change := range b.GetChanges() {
				m.countChange(change)
			}
		}
		defer m.sendBusyTime.Since(time.Now())
		return send(frame)
	}
}

func (m *metrics) countChange(c *linkv1.Change) {
	switch c := c.GetChange().(type) {
	case *linkv1.Change_PutRow:
		m.changesSent.WithLabelValues("put_row").Inc()
		kind := m.kindLabels.label(c.PutRow.GetKey().GetType())
		m.rowsSent.WithLabelValues(kind).Inc()
		m.rowBytesSent.WithLabelValues(kind).Add(float64(len(c.PutRow.GetBody())))
	case *linkv1.Change_DeleteRow:
		m.changesSent.WithLabelValues("delete_row").Inc()
	case *linkv1.Change_PutLink:
		m.changesSent.WithLabelValues("put_link").Inc()
	case *linkv1.Change_DeleteLink:
		m.changesSent.WithLabelValues("delete_link").Inc()
	}
}

// observeOperation records a completed operation.
func (m *metrics) observeOperation(op *linkv1.Operation, outcome *linkv1.Outcome, duration time.Duration) {
	verb := operationVerb(op)
	result := strings.ToLower(strings.TrimPrefix(outcome.GetState().String(), "STATE_"))
	switch {
	case outcome.GetState() == linkv1.Outcome_STATE_DONE && len(outcome.GetFailures()) > 0:
		result = "failed"
	case outcome.GetState() == linkv1.Outcome_STATE_DONE:
		result = "succeeded"
	}
	m.operations.WithLabelValues(verb, result).Inc()
	m.operationSeconds.WithLabelValues(verb).Observe(duration.Seconds())
}

// Collectors returns the session's metrics.
func (s *Session) Collectors() []prometheus.Collector {
	outbox := func(value func(changes, bytes int) int) func() float64 {
		return func() float64 {
			s.mu.Lock()
			defer s.mu.Unlock()
			sum := 0
			for name := range s.accounts {
				sum += value(s.stateMachine.Outbox(name))
			}
			return float64(sum)
		}
	}
	ledger := func(name, help string, value func(active, results, bytes int) int) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "fairlead_agent_" + name, Help: help},
			func() float64 {
				s.mu.Lock()
				defer s.mu.Unlock()
				return float64(value(s.stateMachine.Ledger()))
			})
	}
	unsettled := func(name, help string, value func(rowGroups, items int) int) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "fairlead_agent_" + name, Help: help},
			func() float64 {
				s.mu.Lock()
				defer s.mu.Unlock()
				return float64(value(s.stateMachine.Unsettled()))
			})
	}
	m := &s.metrics
	return []prometheus.Collector{
		unsettled("kinds_differing",
			"Kinds whose cached rows or links still differ from the cluster after a resync.",
			func(rowGroups, _ int) int { return rowGroups }),
		unsettled("rows_missing",
			"Rows and links missing from the cache because they cannot be stored. The agent log shows their names.",
			func(_, items int) int { return items }),
		m.commitSeconds, m.outboxBlockedSeconds, m.objectsRejected, m.connections, m.disconnections, m.batchSize,
		m.changesSent, m.rowsSent, m.rowBytesSent, m.operations, m.operationSeconds,
		m.objectsUnchanged, m.sendBusyTime, m.renderBusyTime, m.operationBusyTime,
		ledger("operations_active", "Operations that are queued or running.",
			func(active, _, _ int) int { return active }),
		ledger("ledger_results", "Operation results that the bridge has not acknowledged. The limit is 1,024.",
			func(_, results, _ int) int { return results }),
		ledger("ledger_bytes", "Bytes of operation output retained for the bridge.",
			func(_, _, bytes int) int { return bytes }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "fairlead_agent_outbox_bytes", Help: "Bytes of cache changes that the bridge has not acknowledged, across all accounts.",
		}, outbox(func(_, bytes int) int { return bytes })),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "fairlead_agent_outbox_changes", Help: "Cache changes that the bridge has not acknowledged, across all accounts.",
		}, outbox(func(changes, _ int) int { return changes })),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "fairlead_agent_certificate_expiry_timestamp_seconds",
			Help: "Expiration time of the agent's client certificate, or 0 if the agent has no certificate.",
		}, s.certificateExpiry),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "fairlead_agent_connected", Help: "Whether the agent is connected to a bridge (1) or not (0).",
		}, func() float64 {
			if s.State().Connected {
				return 1
			}
			return 0
		}),
	}
}

// observeOutboxWait records the time that a watch spent waiting for outbox space.
func (m metrics) observeOutboxWait(since time.Time) {
	m.outboxBlockedSeconds.Add(time.Since(since).Seconds())
}

func (s *Session) certificateExpiry() float64 {
	certificate, _ := s.cfg.Credential.Certificate(time.Now())
	if s.cfg.ClientCert != nil {
		certificate = s.cfg.ClientCert.Get()
	}
	if certificate == nil || len(certificate.Certificate) == 0 {
		return 0
	}
	leaf, err := x509.ParseCertificate(certificate.Certificate[0])
	if err != nil {
		return 0
	}
	return float64(leaf.NotAfter.Unix())
}
