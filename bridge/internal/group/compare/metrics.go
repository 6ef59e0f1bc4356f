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

// comparisonCounter counts previews and drift checks.
type comparisonCounter struct{ byResult *prometheus.CounterVec }

func newComparisonCounter(registry prometheus.Registerer) comparisonCounter {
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
	registry.MustRegister(counter)
	return comparisonCounter{counter}
}

func (c comparisonCounter) record(command string, report *diff.Report) {
	result := resultEqual
	switch {
	case report.Incomplete:
		result = resultIncomplete
	case report.HasChanges:
		result = resultDifferent
	}
	c.byResult.WithLabelValues(command, result).Inc()
}
