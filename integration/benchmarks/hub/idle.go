package hub

import (
	"context"
	"time"
)

// These are the goals for an idle fleet.
const (
	maxHubCores       = 0.5
	maxSeriesPerAgent = 10
)

func (b *bench) measureIdle(ctx context.Context, period time.Duration) error {
	w, err := b.fleet.measureWindow(ctx, period)
	if err != nil {
		return err
	}
	b.recordIdle(w, period)
	return nil
}

func (b *bench) recordIdle(w *window, period time.Duration) {
	b.recordSessions(w, len(b.fleet.accounts))
	b.recordWindow(w)
	b.recordGoal(b.hasGoalFleet() && isGoalWindow(period),
		atMost("CPU of the bridges and the database", w.hubCores(), maxHubCores, "cores"))
	b.recordGoal(b.hasGoalFleet(),
		atLeast("lowest session limit", w.after.lowest("fairlead_bridge_sessions_limit"), minAgentsPerBridge, ""))
	b.recordGoal(true, atMost("series for each agent", w.seriesPerAgent, maxSeriesPerAgent, ""))
}
