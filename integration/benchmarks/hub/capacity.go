package hub

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	// minAgentsPerBridge and maxGCPercent are the goals for a full bridge with the provided memory limit.
	minAgentsPerBridge = 4000
	maxGCPercent       = 50
	// sampledDeploys is the number of accounts that deploy through a full bridge.
	sampledDeploys = 200
)

// measureCapacity offers one bridge more agents than it can hold. The refused agents keep retrying.
func (b *bench) measureCapacity(ctx context.Context, period time.Duration) error {
	i, err := b.startInstallation(ctx, installationSpec{bridges: 1})
	if err != nil {
		return err
	}
	return errors.Join(b.overloadBridge(ctx, i, period), i.recordMemory("in this phase"), i.stop())
}

func (b *bench) overloadBridge(ctx context.Context, i *installation, period time.Duration) error {
	b.record("offered agents", float64(b.offeredAgents), "")
	if err := i.offer(ctx, b.offeredAgents, b.resources); err != nil {
		return err
	}
	w, err := i.measureWindow(ctx, period)
	if err != nil {
		return err
	}
	hasGoals := b.hasGoalMemory() && b.offeredAgents > minAgentsPerBridge
	b.recordGoal(hasGoals, atLeast("sessions", w.sessions(), minAgentsPerBridge, ""))
	b.recordWindow(w)
	b.record("session limit that the bridge reports", w.after.sum("fairlead_bridge_sessions_limit"), "")
	// Without refusals, the bridge is not full, and -capacity.agents must be higher.
	b.recordGoal(hasGoals, atLeast("refusals in the window", w.increase("fairlead_bridge_agents_refused_total"), 1, ""))
	b.record("CPU of the bridge and the database", w.hubCores(), "cores")
	b.recordGoal(hasGoals, atMost("garbage collection in a full bridge", 100*w.gcShare, maxGCPercent, "%"))

	connected, err := i.generator.ListConnected(ctx)
	if err != nil {
		return err
	}
	if len(connected) == 0 {
		return errors.New("no agent is connected")
	}
	sample := connected[:min(len(connected), sampledDeploys)]
	deployed := i.deployToEach(ctx, i.clients, sample)
	// An agent that reaches its maximum age meanwhile can lose its place to another.
	b.requireAtMost(fmt.Sprintf("failed deploys to %d connected accounts", len(sample)),
		float64(len(sample)-len(deployed)), float64(len(sample)/100), "")
	return nil
}
