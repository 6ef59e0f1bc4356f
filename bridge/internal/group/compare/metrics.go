package compare

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
)

// The values of the counter's labels.
const (
	diffCommand, driftCommand                      = "diff", "drift"
	resultEqual, resultDifferent, resultIncomplete = "equal", "different", "incomplete"
)

// newComparisonCounter returns the counter of previews and drift checks.
func newComparisonCounter(metrics prometheus.Registerer) *prometheus.CounterVec {
	counter := prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "diffs_total",
		Help:      "Finished diffs and drift checks, by command (diff, drift) and result (equal, different, incomplete).",
	}, []string{"command", "result"})
	for _, command := range []string{diffCommand, driftCommand} {
		for _, result := range []string{resultEqual, resultDifferent, resultIncomplete} {
			counter.WithLabelValues(command, result) // Initialize to 0, so that the first increase is visible.
		}
	}
	metrics.MustRegister(counter)
	return counter
}

func resultLabel(report *diff.Report) string {
	switch {
	case report.Incomplete:
		return resultIncomplete
	case report.HasChanges:
		return resultDifferent
	}
	return resultEqual
}
