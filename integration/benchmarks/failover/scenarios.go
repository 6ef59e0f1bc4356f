package failover

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/testenv/fakekube"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

// underLoad runs f while resources change and callers run operations through bridges 0 and 2. It then stops the
// changes, compares every row with its resource, and compares the reported outcomes with the clusters.
func (b *bench) underLoad(ctx context.Context, f func(ctx context.Context) error) (c callStats, took []float64,
	err error) {
	churnCtx, stopChurn := context.WithCancel(ctx)
	callCtx, stopCallers := context.WithCancel(ctx)
	var changes, callers sync.WaitGroup
	changes.Go(func() { fakekube.Churn(churnCtx, b.applications[2*b.probeClusters:], b.rate, 1) })
	changes.Go(func() { took = b.measureCacheLag(churnCtx) })
	callers.Go(func() { c = b.runCallers(callCtx, 0, 2) })
	if err = backoff.Sleep(ctx, 2*time.Second); err == nil {
		err = f(ctx)
	}
	stopChurn()
	changes.Wait()
	if err == nil {
		began := time.Now()
		if err = b.awaitInSync(ctx); err == nil {
			b.Record(measurement.Measurement{
				Description: "every row is as its object after the last change",
				Value:       time.Since(began).Seconds(),
				Unit:        "s",
			})
		}
	}
	stopCallers()
	callers.Wait()
	return c, took, err
}

// measureBridgeKill kills bridge 1, which has a third of the agents. The hub benchmark times their reconnects.
func measureBridgeKill(ctx context.Context, b *bench) error {
	// Let the sessions age, because a new session reconnects after a different delay than an established one.
	if err := backoff.Sleep(ctx, 15*time.Second); err != nil {
		return err
	}
	if err := b.logDisconnected(ctx); err != nil {
		return err
	}
	c, _, err := b.underLoad(ctx, func(ctx context.Context) error {
		began := time.Now()
		if err := b.env.Stop(ctx, "bridge", 1, true); err != nil {
			return err
		}
		// The changes in this second affect clusters whose agents have no bridge.
		if err := backoff.Sleep(ctx, time.Second); err != nil {
			return err
		}
		afterKill := b.snapshotClusters()
		return b.recordRecovery(ctx, "after the kill, what happened up to a second later is in the tables", began, afterKill, 0)
	})
	if err != nil {
		return err
	}
	b.recordCalls(c)
	if err := b.recordNeedlessWrites(ctx); err != nil {
		return err
	}
	began := time.Now()
	if err := b.env.Start(ctx, "bridge", 1); err != nil {
		return err
	}
	return b.awaitRebalance(ctx, began)
}

// awaitRebalance waits until the restarted bridge has most of its share of the agents.
func (b *bench) awaitRebalance(ctx context.Context, began time.Time) error {
	for time.Since(began) < 3*time.Minute {
		others, err := b.countConnected(ctx, "bridge-1")
		if err != nil {
			return err
		}
		if atBridge := b.agents - others; 10*atBridge*3 >= 8*b.agents {
			b.Record(measurement.Measurement{
				Description: "the bridge that came back has four fifths of its share",
				Value:       time.Since(began).Seconds(),
				Unit:        "s",
				Target:      "≤ 60 s",
				Met:         measurement.AtMost(time.Since(began).Seconds(), 60),
			})
			return nil
		}
		if err := backoff.Sleep(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
	others, err := b.countConnected(ctx, "bridge-1")
	b.Record(measurement.Measurement{
		Description: "agents at the bridge that came back, after three minutes",
		Value:       float64(b.agents - others),
		Target:      "a third",
		Met:         measurement.AtMost(1, 0),
	})
	return err
}

// measureDatabaseOutage kills MariaDB and restarts it after the outage duration.
func measureDatabaseOutage(ctx context.Context, b *bench) error {
	before := b.residentByProcess()
	peak := slices.Clone(before)
	c, _, err := b.underLoad(ctx, func(ctx context.Context) error {
		if err := b.env.Stop(ctx, "mysql", 0, true); err != nil {
			return err
		}
		for until := time.Now().Add(b.outageDuration); time.Now().Before(until); {
			if err := backoff.Sleep(ctx, time.Second); err != nil {
				return err
			}
			for i, now := range b.residentByProcess() {
				peak[i] = max(peak[i], now)
			}
		}
		recoveredAt, missed := time.Now(), b.snapshotClusters()
		if err := b.env.Start(ctx, "mysql", 0); err != nil {
			return err
		}
		return b.recordRecovery(ctx, fmt.Sprintf("away for %s: after its return, all that happened meanwhile is in the tables",
			b.outageDuration), recoveredAt, missed, 120)
	})
	if err != nil {
		return err
	}
	grown := 0.0
	for i := range 3 {
		grown = max(grown, peak[i]-before[i])
	}
	b.Record(measurement.Measurement{
		Description: "more resident memory of a bridge meanwhile",
		Value:       grown,
		Unit:        "MiB",
		Target:      "≤ 64 MiB",
		Met:         measurement.AtMost(grown, 64),
	})
	b.Record(measurement.Measurement{
		Description: fmt.Sprintf("more resident memory of %d agents in one process", b.agents),
		Value:       peak[3] - before[3],
		Unit:        "MiB",
		Target:      "≤ 64 MiB",
		Met:         measurement.AtMost(peak[3]-before[3], 64),
	})
	b.recordCalls(c)
	return b.recordNeedlessWrites(ctx)
}

// measureRollingRestart restarts each bridge in turn and then all agents. The callers use bridges 0 and 2.
func measureRollingRestart(ctx context.Context, b *bench) error {
	c, took, err := b.underLoad(ctx, func(ctx context.Context) error {
		for _, n := range []int{0, 1, 2} {
			began := time.Now()
			if err := b.env.Stop(ctx, "bridge", n, false); err != nil {
				return err
			}
			stopped := b.snapshotClusters()
			if err := b.env.Start(ctx, "bridge", n); err != nil {
				return err
			}
			if err := b.recordRecovery(ctx,
				fmt.Sprintf("bridge %d is told to stop: all that happened until it has is in the tables", n), began,
				stopped, 0); err != nil {
				return err
			}
			if err := backoff.Sleep(ctx, b.rollingRestartDelay); err != nil {
				return err
			}
		}
		began := time.Now()
		b.stopFleet()
		stopped := b.snapshotClusters()
		if err := b.startFleet(); err != nil {
			return err
		}
		if err := b.recordRecovery(ctx, "all agents are told to stop: all that happened until they have is in the tables",
			began, stopped, 0); err != nil {
			return err
		}
		return backoff.Sleep(ctx, b.rollingRestartDelay)
	})
	if err != nil {
		return err
	}
	b.Record(measurement.Measurement{
		Description: fmt.Sprintf("three bridges, then %d agents at once: a change is in the table, p50 of %d", b.agents,
			len(took)),
		Value: measurement.Percentile(took, 0.5),
		Unit:  "s",
	})
	b.Record(measurement.Measurement{
		Description: "… p99",
		Value:       measurement.Percentile(took, 0.99),
		Unit:        "s",
		Target:      "≤ 10 s",
		Met:         measurement.AtMost(measurement.Percentile(took, 0.99), 10),
	})
	b.recordCalls(c)
	return b.recordNeedlessWrites(ctx)
}

// measureFlapping interrupts the network at random times. Each flap resets all connections, and every second flap also
// rejects new connections for up to three seconds.
func measureFlapping(ctx context.Context, b *bench) error {
	var memory [][]float64
	var watches []int
	flaps := 0
	desired := b.agents * len(cachedKinds)
	c, took, err := b.underLoad(ctx, func(ctx context.Context) error {
		for until := time.Now().Add(b.flappingDuration); time.Now().Before(until); flaps++ {
			if err := backoff.Sleep(ctx, b.minFlapInterval+
				randomDuration(b.maxFlapInterval-b.minFlapInterval)); err != nil {
				return err
			}
			if err := b.flap(ctx, flaps%2 == 1); err != nil {
				return err
			}
			memory, watches = append(memory, b.residentByProcess()), append(watches, b.openWatches())
		}
		last := time.Now()
		if err := backoff.Sleep(ctx, time.Second); err != nil {
			return err
		}
		return b.recordRecovery(ctx, "after the last flap, what happened up to a second later is in the tables", last, b.snapshotClusters(),
			0)
	})
	if err != nil {
		return err
	}
	b.Record(measurement.Measurement{
		Description: fmt.Sprintf("%d flaps in %s: watches of the cached kinds in the end, beside the kinds of all clusters",
			flaps, b.flappingDuration),
		Value:    float64(b.openWatches()),
		Baseline: float64(desired),
	})
	b.Record(measurement.Measurement{Description: "… the most at any flap", Value: float64(slices.Max(watches)),
		Baseline: float64(desired)})
	for i, what := range []string{"bridge 0", "bridge 1", "bridge 2", "all agents"} {
		b.Record(measurement.Measurement{
			Description: "resident memory of " + what + ", median of the last quarter beside that of the second",
			Value:       quarterMedian(memory, i, 3),
			Baseline:    quarterMedian(memory, i, 1),
			Unit:        "MiB",
		})
	}
	b.Record(measurement.Measurement{
		Description: fmt.Sprintf("a change is in the table, p50 of %d", len(took)),
		Value:       measurement.Percentile(took, 0.5),
		Unit:        "s",
	})
	b.Record(measurement.Measurement{Description: "… p99", Value: measurement.Percentile(took, 0.99), Unit: "s"})
	b.recordCalls(c)
	return b.recordNeedlessWrites(ctx)
}

// flap resets all connections. If down is true, it also rejects new connections for a while.
func (b *bench) flap(ctx context.Context, down bool) error {
	if !down {
		return b.env.ResetNetwork(ctx)
	}
	if err := b.env.SetNetwork(ctx, faultnet.Faults{Cut: true}); err != nil {
		return err
	}
	if err := backoff.Sleep(ctx, randomDuration(3*time.Second)); err != nil {
		return err
	}
	return b.env.SetNetwork(ctx, faultnet.Faults{})
}

func randomDuration(d time.Duration) time.Duration {
	return time.Duration(rand.Float64() * float64(d))
}

// openWatches returns the number of open watches on the cached kinds in all clusters.
func (b *bench) openWatches() (n int) {
	for _, c := range b.clusters {
		for _, plural := range cachedKinds {
			n += c.WatchCount(plural)
		}
	}
	return n
}

// quarterMedian returns the median memory of one process in the nth quarter of the samples.
func quarterMedian(memory [][]float64, process, n int) float64 {
	var values []float64
	for _, m := range memory[n*len(memory)/4 : (n+1)*len(memory)/4] {
		values = append(values, m[process])
	}
	return measurement.Percentile(values, 0.5)
}

// residentByProcess returns the resident memory of each bridge and of the agent process, in MiB. The value is 0 for a
// process that is not running.
func (b *bench) residentByProcess() []float64 {
	list := make([]float64, 0, 4)
	for _, bridge := range b.env.Bridges {
		list = append(list, residentMiB(bridge.PID))
	}
	return append(list, residentMiB(b.fleet.Process.Pid))
}

// residentMiB returns the resident memory of a process, or 0 if the process has exited.
func residentMiB(pid int) float64 {
	now, _, _ := measurement.ResidentMemory(pid)
	return now
}
