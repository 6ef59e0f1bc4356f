// Package busy measures how long the loops of a bridge or an agent work, so that one that is at its limit can be told
// from one that waits.
package busy

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Loop counts the seconds of one kind of loop; of several that run at once it counts the sum. Loops of one process
// differ in a label alone, so that each package registers its own.
type Loop struct{ prometheus.Counter }

// New makes the counter PREFIX_loop_busy_seconds_total{loop}.
func New(prefix, loop string) Loop {
	return Loop{prometheus.NewCounter(prometheus.CounterOpts{
		Name:        prefix + "_loop_busy_seconds_total",
		ConstLabels: prometheus.Labels{"loop": loop},
		Help:        "Time spent working rather than waiting, by loop.",
	})}
}

// Since counts work that began then and has ended now.
func (l Loop) Since(start time.Time) { l.Add(max(time.Since(start), 0).Seconds()) }
