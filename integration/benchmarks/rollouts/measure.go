package rollouts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/internal/backoff"
)

const (
	// targetDuration is the goal for all rollouts together. maxSlowdown is the goal for a deploy beside them.
	targetDuration = time.Minute
	maxSlowdown    = 2
	// singleDeployInterval is the pause between two deploys to the single account. A shorter pause would take much of
	// the CPU time from the rollouts, because the account's cluster runs on the same cores.
	singleDeployInterval = 2 * time.Second
	// warmUpDeploys are not measured. idleDeploys are measured before the rollouts start.
	warmUpDeploys, idleDeploys = 3, 12
)

// measure runs the rollouts, verifies their result and records all figures.
func (b *bench) measure(ctx context.Context) error {
	if !b.equalPriority {
		if err := lowerPriority(b.env.Bridges[0].PID, b.env.MySQL.PID, b.simulator.Process.Pid); err != nil {
			return err
		}
	}
	b.Logf("deploying to the single account while the bridge is idle")
	idle, err := b.deployToSingleAccount(ctx, "idle", func(n int) bool { return n < warmUpDeploys+idleDeploys })
	if err != nil {
		return err
	}
	before, err := b.sampleUsage()
	if err != nil {
		return err
	}
	b.Logf("starting %d rollouts", b.groups)
	var stages []time.Duration
	var beside []deployTime
	var after usage
	var total time.Duration
	group, groupCtx := errgroup.WithContext(ctx)
	running, finish := context.WithCancel(groupCtx)
	group.Go(func() (err error) {
		defer finish()
		start := time.Now()
		if stages, err = b.deployToGroups(groupCtx); err == nil {
			total = time.Since(start)
			after, err = b.sampleUsage()
		}
		return err
	})
	group.Go(func() (err error) {
		beside, err = b.deployToSingleAccount(groupCtx, "busy", func(n int) bool {
			return n == 0 || running.Err() == nil
		})
		return err
	})
	group.Go(func() error { return b.writeProfiles(groupCtx, running.Done()) })
	if err := group.Wait(); err != nil {
		return err
	}
	b.Logf("verifying the history, the cache and every cluster")
	if err := errors.Join(b.awaitHistory(ctx), b.awaitCachedImage(ctx, newImage)); err != nil {
		return err
	}
	rejected, err := b.countRejectedOperations(ctx)
	if err != nil {
		return err
	}
	operations, err := b.verifyClusters()
	if err != nil {
		return err
	}
	b.recordAtMost("all rollouts", total.Seconds(), targetDuration.Seconds(), "s")
	for _, p := range []int{50, 90, 99} {
		b.record(fmt.Sprintf("one rollout with its status reads, p%d", p), percentile(stages, p).Seconds(), "s")
	}
	b.record("operations of the rollouts", float64(operations[deployTask]), "operations")
	b.record("operations of Orca's status reads", float64(operations[statusTask]), "operations")
	b.recordAtMost("rejected operations", rejected, 0, "operations")
	b.recordUsage(before, after)
	b.recordSlowdown(idle[warmUpDeploys:], beside)
	return nil
}

// deployToGroups runs a stage on every group at the same time, and returns the duration of each stage.
func (b *bench) deployToGroups(ctx context.Context) ([]time.Duration, error) {
	durations, errs := make([]time.Duration, b.groups), make([]error, b.groups)
	var stages sync.WaitGroup
	for group := range b.groups {
		stages.Go(func() {
			start := time.Now()
			errs[group] = b.plugin.deployToGroup(ctx, groupName(group))
			durations[group] = time.Since(start)
		})
	}
	stages.Wait()
	return durations, errors.Join(errs...)
}

// deployToSingleAccount deploys a new image for as long as more returns true, and returns the duration of each deploy.
func (b *bench) deployToSingleAccount(ctx context.Context, tag string,
	more func(n int) bool) (durations []deployTime, err error) {
	for n := 0; ; n++ {
		if err := backoff.Sleep(ctx, singleDeployInterval); err != nil || !more(n) {
			return durations, err
		}
		image := fmt.Sprintf("registry.example.com/shop/web:%s-%d", tag, n)
		t, err := b.plugin.deployToAccount(ctx, b.env.Agents[0].Cluster, image)
		if err != nil {
			return nil, err
		}
		durations = append(durations, t)
	}
}

func (b *bench) recordUsage(before, after usage) {
	var total time.Duration
	for i, process := range after.cpu {
		used := process.used - before.cpu[i].used
		total += used
		b.record("CPU time of "+process.name, used.Seconds(), "s")
	}
	b.record("their CPU time per member deploy", milliseconds(total)/float64(b.memberDeployCount()), "ms")
	b.recordAtMost("peak memory of the bridge", after.peakBridgeMiB, setup.BridgeMemoryLimitMiB, "MiB")
}

// recordSlowdown compares the deploys to the single account. It also records their applies alone, because most of a
// deploy's time is spent in the cluster.
func (b *bench) recordSlowdown(idle, beside []deployTime) {
	for _, p := range []int{50, 90} {
		idleApplied, idleStable := deployPercentiles(idle, p)
		applied, stable := deployPercentiles(beside, p)
		b.Record(measurement.Measurement{
			Description: fmt.Sprintf("single-account deploy beside the rollouts and idle, p%d of %d", p, len(beside)),
			Value:       stable, Baseline: idleStable, Unit: "ms",
			Target: fmt.Sprintf("≤ %d×", maxSlowdown), Met: measurement.AtMost(stable, maxSlowdown*idleStable),
		})
		b.Record(measurement.Measurement{
			Description: fmt.Sprintf("its apply alone, p%d", p), Value: applied, Baseline: idleApplied, Unit: "ms",
		})
	}
}

// deployPercentiles returns a percentile of both durations, in milliseconds.
func deployPercentiles(times []deployTime, p int) (applied, stable float64) {
	var applies, deploys []time.Duration
	for _, t := range times {
		applies, deploys = append(applies, t.applied), append(deploys, t.stable)
	}
	return milliseconds(percentile(applies, p)), milliseconds(percentile(deploys, p))
}

func (b *bench) record(description string, value float64, unit string) {
	b.Record(measurement.Measurement{Description: description, Value: value, Unit: unit})
}

func (b *bench) recordAtMost(description string, value, limit float64, unit string) {
	b.Record(measurement.Measurement{Description: description, Value: value, Unit: unit,
		Target: fmt.Sprintf("≤ %g %s", limit, unit), Met: measurement.AtMost(value, limit)})
}

// percentile returns the nearest-rank percentile of at least one duration.
func percentile(durations []time.Duration, p int) time.Duration {
	return slices.Sorted(slices.Values(durations))[(len(durations)*p+99)/100-1]
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }
