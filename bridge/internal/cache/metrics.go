package cache

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/proto/busy"
)

// metrics are what the writer tells Prometheus.
type metrics struct {
	rows, links, deletes prometheus.Counter
	sameRows, sameLinks  prometheus.Counter
	rejected             prometheus.Counter
	fenced               prometheus.Counter
	failed               prometheus.Counter
	verified             prometheus.Counter
	retries              *prometheus.CounterVec
	seconds              prometheus.Histogram
	writes               prometheus.Histogram
	busy                 prometheus.Gauge
	worked               busy.Loop

	// The same as rows and links, for the admin API.
	rowsPut, linksPut atomic.Uint64
}

const namespace = "fairlead_bridge"

func newMetrics(r prometheus.Registerer, q *queue, workers int) *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: namespace,
			Subsystem: "cache",
			Name:      name,
			Help:      help,
		})
	}
	m := &metrics{
		rows: counter("rows_put_total",
			"Rows committed to Clouddriver's cache tables, including unchanged rows."),
		links: counter("links_put_total",
			"Links committed to Clouddriver's cache tables, including unchanged links."),
		sameRows: counter("rows_skipped_total",
			"Rows skipped because the stored body was identical (a lower bound)."),
		sameLinks: counter("links_skipped_total",
			"Links skipped because they already existed."),
		deletes:  counter("deletes_total", "Row and link deletions committed."),
		rejected: counter("rejected_total", "Rows and links that could not be stored and were reported back to the agent."),
		fenced: counter("fenced_total",
			"Writes rejected because a newer session had attached the account."),
		failed: counter("failed_total", "Writes that failed with a permanent database error and restarted their session's cache sync."),
		verified: counter("verified_total",
			"Rows and links read in full for comparison with the cluster."),
		retries: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: namespace,
			Subsystem: "cache",
			Name:      "retries_total",
			Help:      "Transactions retried after a conflict or a failure.",
		}, []string{"cause"}),
		seconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: namespace,
			Subsystem: "cache",
			Name:      "transaction_duration_seconds",
			Help:      "Duration of committed transactions.",
			Buckets:   prometheus.ExponentialBuckets(0.001, 2, 14),
		}),
		writes: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: namespace,
			Subsystem: "cache",
			Name:      "transaction_writes",
			Help:      "Number of writes batched into each transaction.",
			Buckets:   prometheus.ExponentialBuckets(1, 2, 10),
		}),
	}
	m.busy = prometheus.NewGauge(prometheus.GaugeOpts{Namespace: namespace, Subsystem: "cache", Name: "workers_busy",
		Help: "Transactions in progress."})
	limit := prometheus.NewGauge(prometheus.GaugeOpts{
		Namespace: namespace,
		Subsystem: "cache",
		Name:      "workers",
		Help:      "Maximum number of concurrent transactions (cache.workers).",
	})
	limit.Set(float64(workers))
	m.worked = busy.New(namespace, "cache_worker")
	for _, cause := range []string{"conflict", "failure"} {
		m.retries.WithLabelValues(cause)
	}
	if r == nil {
		return m
	}
	gauge := func(name, help string, value func(queueStats) float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: namespace,
			Subsystem: "cache_queue",
			Name:      name,
			Help:      help,
		},
			func() float64 { return value(q.look()) })
	}
	r.MustRegister(m.rows, m.links, m.sameRows, m.sameLinks, m.worked, m.deletes, m.rejected, m.fenced, m.failed,
		m.verified, m.retries, m.seconds, m.writes, m.busy, limit,
		gauge("bytes", "Bytes of inventory queued or being written.", func(s queueStats) float64 {
			return float64(s.bytes)
		}),
		gauge("changes", "Rows and links queued or being written.", func(s queueStats) float64 {
			return float64(s.changes)
		}),
		gauge("writes", "Writes queued or in progress.", func(s queueStats) float64 {
			return float64(s.writes)
		}),
		gauge("saturation_ratio",
			"Fraction of the write queue in use. At 1, agents have to wait.",
			func(s queueStats) float64 { return s.saturation }),
		gauge("oldest_seconds", "Age of the oldest unfinished write.", func(s queueStats) float64 {
			if s.oldest.IsZero() {
				return 0
			}
			return time.Since(s.oldest).Seconds()
		}),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Namespace: namespace,
			Subsystem: "cache_queue",
			Name:      "blocked_seconds_total",
			Help:      "Time that sessions spent waiting for space in the write queue.",
		}, func() float64 { return q.look().blocked.Seconds() }))
	return m
}

func (m *metrics) transaction(took time.Duration, tasks []*task, done store.CacheResult) {
	m.sameRows.Add(float64(done.SkippedRows))
	m.sameLinks.Add(float64(done.SkippedLinks))
	m.seconds.Observe(took.Seconds())
	m.writes.Observe(float64(len(tasks)))
}

// ended counts a task that is over.
func (m *metrics) ended(t *task, o outcome) {
	m.rejected.Add(float64(len(o.rejected)))
	switch {
	case errors.Is(o.err, ErrFenced):
		m.fenced.Inc()
	case errors.Is(o.err, ErrStopped):
	case o.err != nil:
		m.failed.Inc()
	default:
		rows, links, deletes := t.count()
		m.rows.Add(float64(rows))
		m.links.Add(float64(links))
		m.rowsPut.Add(uint64(rows))
		m.linksPut.Add(uint64(links))
		m.deletes.Add(float64(deletes))
	}
}

func (t *task) count() (rows, links, deletes int) {
	for i := range t.items {
		switch it := &t.items[i]; {
		case !it.put:
			deletes++
		case it.link != nil:
			links++
		default:
			rows++
		}
	}
	return rows, links, deletes
}
