package hub

import (
	"fmt"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/integration/internal/measurement"
)

// These are the sizes for which the goals are stated, and the defaults of the flags.
const (
	goalAgents        = 10_000
	goalBridges       = 4
	goalRealAgents    = 200
	goalFullResources = 501
	// Both fleets of the phase marginal are large enough for hourly checks.
	goalSmallFleet = 60
	goalLargeFleet = 260
	// goalWindowPeriod is the interval of the bridges' full reloads, which a shorter window can miss.
	goalWindowPeriod = 5 * time.Minute
)

func isGoalWindow(period time.Duration) bool { return period%goalWindowPeriod == 0 }

func (o *options) hasGoalMemory() bool { return o.memoryMiB == setup.BridgeMemoryLimitMiB }

// hasGoalFleet reports whether the main installation has the size for which its goals are stated.
func (b *bench) hasGoalFleet() bool {
	return len(b.fleet.accounts) == goalAgents && b.bridges == goalBridges && b.hasGoalMemory()
}

func atMost(description string, value, limit float64, unit string) measurement.Measurement {
	return measurement.Measurement{
		Description: description, Value: value, Unit: unit,
		Target: fmt.Sprintf("≤ %g", limit), Met: measurement.AtMost(value, limit),
	}
}

func atLeast(description string, value, limit float64, unit string) measurement.Measurement {
	return measurement.Measurement{
		Description: description, Value: value, Unit: unit,
		Target: fmt.Sprintf("≥ %g", limit), Met: measurement.AtLeast(value, limit),
	}
}

// recordGoal prints a measurement, with its goal only if the goal applies to this run.
func (b *bench) recordGoal(applies bool, m measurement.Measurement) {
	if !applies {
		m.Target = ""
		m.Met = nil
	}
	b.Record(m)
}

// requireAtMost prints a measurement with an upper limit that applies at any size, and fails the phase above it.
func (b *bench) requireAtMost(description string, value, limit float64, unit string) {
	m := atMost(description, value, limit, unit)
	b.Record(m)
	if !*m.Met {
		b.violations = append(b.violations, fmt.Errorf("%s is %.4g, but must be %s", description, value, m.Target))
	}
}
