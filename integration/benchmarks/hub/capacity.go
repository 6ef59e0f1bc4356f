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
	i, err := b.startInstallation(ctx, 1, agentOptions())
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
	b.recordWindow(w, min(b.offeredAgents, minAgentsPerBridge))
	b.record("session limit that the bridge reports", w.after["fairlead_bridge_sessions_limit"], "")
	b.record("refusals in the window", w.increase("fairlead_bridge_agents_refused_total"), "")
	b.record("CPU of the bridge and the database", w.hubCores(), "cores")
	b.recordAtMost("garbage collection in a full bridge", 100*w.gcShare, maxGCPercent, "%")

	connected, err := i.generator.ListConnected(ctx)
	if err != nil {
		return err
	}
	sample := connected[:min(len(connected), sampledDeploys)]
	deployed := i.deployToEach(ctx, i.clients, sample)
	// An agent that reaches its maximum age meanwhile can lose its place to another.
	b.recordAtMost(fmt.Sprintf("failed deploys to %d connected accounts", len(sample)),
		float64(len(sample)-len(deployed)), sampledDeploys/100, "")
	return nil
}
