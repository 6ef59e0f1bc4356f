package deploy

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/backoff"
)

// This file keeps a rollout and Orca from waiting for each other.

// The interval between the reads that wait for a stage report grows from the minimum to the maximum. After that, the
// rollout's heartbeats find the report.
const minReportInterval, maxReportInterval = 10 * time.Millisecond, 250 * time.Millisecond

// notifyPlugin asks for the status of the stage once for each wait of the machine, and announces the end of the soaks.
func (d *actionDriver) notifyPlugin() {
	if d.onFinishing != nil && d.machine.IsFinishing() {
		d.onFinishing()
		d.onFinishing = nil
	}
	since := d.machine.AwaitsPollSince()
	if d.onStageQuery == nil || since.Equal(d.stageQueriedFor) {
		return
	}
	d.stageQueriedFor = since
	d.onStageQuery()
	d.actionGoroutines.Go(func() {
		if d.awaitStageReport(d.workCtx, since) {
			d.sendEvent(d.machine.RefreshSignals)
		}
	})
}

// awaitStageReport reports whether the journal has received news of the stage since the given time. It polls, because
// the plugin's report can reach another bridge.
func (d *actionDriver) awaitStageReport(ctx context.Context, since time.Time) bool {
	ctx, cancel := context.WithTimeout(ctx, rollout.StageCheckDelay)
	defer cancel()
	for delay := minReportInterval; delay < maxReportInterval && backoff.Sleep(ctx, delay) == nil; delay += delay / 2 {
		waited := time.Since(since)
		signals, err := d.Journal.RolloutSignals(ctx, d.id)
		if err != nil || signals.StopReason != "" || signals.TimeSinceLastPoll <= waited {
			return err == nil
		}
	}
	return false
}
