// Package busy measures the time that the loops of a bridge or agent spend working, to distinguish a saturated loop
// from an idle loop.
package busy

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Loop counts the seconds that one kind of loop spends working, summed over its concurrent instances. All Loop counters
// share a metric name and differ in a constant label, so that each package can register its own.
type Loop struct{ prometheus.Counter }

// New returns the counter PREFIX_loop_busy_seconds_total{loop}.
func New(prefix, loop string) Loop {
	return Loop{prometheus.NewCounter(prometheus.CounterOpts{
		Name:        prefix + "_loop_busy_seconds_total",
		ConstLabels: prometheus.Labels{"loop": loop},
		Help:        "Time spent working rather than waiting, by loop.",
	})}
}

// Since adds the time elapsed since began to the counter.
func (l Loop) Since(began time.Time) { l.Add(max(time.Since(began), 0).Seconds()) }
