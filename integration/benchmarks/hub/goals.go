package hub

import (
	"errors"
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

// recordAtMost prints a measurement with an upper limit that applies at any size.
func (b *bench) recordAtMost(description string, value, limit float64, unit string) {
	b.Record(atMost(description, value, limit, unit))
}

// missedGoals returns an error for each measurement that missed its goal.
func missedGoals(lines []measurement.Measurement) (err error) {
	for _, line := range lines {
		if line.Met != nil && !*line.Met {
			err = errors.Join(err, fmt.Errorf("missed goal: %s is %.4g, wanted %s", line.Description, line.Value,
				line.Target))
		}
	}
	return err
}
