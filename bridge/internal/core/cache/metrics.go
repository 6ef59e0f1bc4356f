package cache

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/busy"
)

// metrics holds the writer's Prometheus metrics.
type metrics struct {
	rowsCommitted, linksCommitted, deletesCommitted prometheus.Counter
	skippedRows, skippedLinks                       prometheus.Counter
	rejectedChanges                                 prometheus.Counter
	fencedWrites                                    prometheus.Counter
	failedWrites                                    prometheus.Counter
	verifiedEntries                                 prometheus.Counter
	retries                                         *prometheus.CounterVec
	transactionDuration                             prometheus.Histogram
	writesPerTransaction                            prometheus.Histogram
	busyWorkers                                     prometheus.Gauge
	workerTime                                      busy.Loop

	// totalRows and totalLinks have the same values as rowsCommitted and linksCommitted. Writer.CommittedTotals reads
	// them for the admin API.
	totalRows, totalLinks atomic.Uint64
}

const metricsNamespace = "fairlead_bridge"

func newMetrics(r prometheus.Registerer, q *writeQueue, workers int) *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: metricsNamespace,
			Subsystem: "cache",
			Name:      name,
			Help:      help,
		})
	}
	m := &metrics{
		rowsCommitted: counter("rows_put_total",
			"Rows committed to Clouddriver's cache tables, including unchanged rows."),
		linksCommitted: counter("links_put_total",
			"Links committed to Clouddriver's cache tables, including unchanged links."),
		skippedRows: counter("rows_skipped_total",
			"Rows skipped because the stored body was identical (a lower bound)."),
		skippedLinks: counter("links_skipped_total",
			"Links skipped because they already existed."),
		deletesCommitted: counter("deletes_total", "Row and link deletions committed."),
		rejectedChanges:  counter("rejected_total", "Rows and links that could not be stored and were reported back to the agent."),
		fencedWrites: counter("fenced_total",
			"Writes rejected because a newer session had attached the account."),
		failedWrites: counter("failed_total", "Writes that failed with a permanent database error and restarted their session's cache sync."),
		verifiedEntries: counter("verified_total",
			"Rows and links read in full for comparison with the cluster."),
		retries: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: metricsNamespace,
			Subsystem: "cache",
			Name:      "retries_total",
			Help:      "Transactions retried after a conflict or a failure.",
		}, []string{"cause"}),
		transactionDuration: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: metricsNamespace,
			Subsystem: "cache",
			Name:      "transaction_duration_seconds",
			Help:      "Duration of committed transactions.",
			Buckets:   prometheus.ExponentialBuckets(0.001, 2, 14),
		}),
		writesPerTransaction: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: metricsNamespace,
			Subsystem: "cache",
			Name:      "transaction_writes",
			Help:      "Number of writes batched into each transaction.",
			Buckets:   prometheus.ExponentialBuckets(1, 2, 10),
		}),
	}
	m.busyWorkers = prometheus.NewGauge(prometheus.GaugeOpts{Namespace: metricsNamespace, Subsystem: "cache",
		Name: "workers_busy", Help: "Transactions in progress."})
	limit := prometheus.NewGauge(prometheus.GaugeOpts{
		Namespace: metricsNamespace,
		Subsystem: "cache",
		Name:      "workers",
		Help:      "Maximum number of concurrent transactions (cache.workers).",
	})
	limit.Set(float64(workers))
	m.workerTime = busy.New(metricsNamespace, "cache_worker")
	for _, cause := range []string{"conflict", "failure"} {
		m.retries.WithLabelValues(cause)
	}
	if r == nil {
		return m
	}
	gauge := func(name, help string, value func(queueStats) float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: metricsNamespace,
			Subsystem: "cache_queue",
			Name:      name,
			Help:      help,
		},
			func() float64 { return value(q.currentStats()) })
	}
	r.MustRegister(m.rowsCommitted, m.linksCommitted, m.skippedRows, m.skippedLinks, m.workerTime, m.deletesCommitted,
		m.rejectedChanges, m.fencedWrites,
		m.failedWrites, m.verifiedEntries, m.retries, m.transactionDuration, m.writesPerTransaction, m.busyWorkers,
		limit, gauge("bytes", "Bytes of inventory queued or being written.", func(s queueStats) float64 {
			return float64(s.bytes)
		}),
		gauge("changes", "Rows and links queued or being written.", func(s queueStats) float64 {
			return float64(s.changeCount)
		}),
		gauge("writes", "Writes queued or in progress.", func(s queueStats) float64 {
			return float64(s.writeCount)
		}),
		gauge("saturation_ratio",
			"Fraction of the write queue in use. At 1, agents have to wait.",
			func(s queueStats) float64 { return s.fillRatio }),
		gauge("oldest_seconds", "Age of the oldest unfinished write.", func(s queueStats) float64 {
			if s.oldestEnqueuedAt.IsZero() {
				return 0
			}
			return time.Since(s.oldestEnqueuedAt).Seconds()
		}),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Namespace: metricsNamespace,
			Subsystem: "cache_queue",
			Name:      "blocked_seconds_total",
			Help:      "Time that sessions spent waiting for space in the write queue.",
		}, func() float64 { return q.currentStats().totalCapacityWait.Seconds() }))
	return m
}

func (m *metrics) observeTransaction(duration time.Duration, tasks []*writeTask, result store.CacheWriteResult) {
	m.skippedRows.Add(float64(result.SkippedRows))
	m.skippedLinks.Add(float64(result.SkippedLinks))
	m.transactionDuration.Observe(duration.Seconds())
	m.writesPerTransaction.Observe(float64(len(tasks)))
}

// observeTask records the outcome of a finished task.
func (m *metrics) observeTask(t *writeTask, o taskResult) {
	m.rejectedChanges.Add(float64(len(o.rejections)))
	switch {
	case errors.Is(o.err, ErrFenced):
		m.fencedWrites.Inc()
	case errors.Is(o.err, ErrStopped):
	case o.err != nil:
		m.failedWrites.Inc()
	default:
		rows, links, deletes := t.countItems()
		m.rowsCommitted.Add(float64(rows))
		m.linksCommitted.Add(float64(links))
		m.totalRows.Add(uint64(rows))
		m.totalLinks.Add(uint64(links))
		m.deletesCommitted.Add(float64(deletes))
	}
}

func (t *writeTask) countItems() (rows, links, deletes int) {
	for i := range t.items {
		switch it := &t.items[i]; {
		case !it.isPut:
			deletes++
		case it.link != nil:
			links++
		default:
			rows++
		}
	}
	return rows, links, deletes
}
