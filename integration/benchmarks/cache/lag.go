package cache

import (
	"context"
	"fmt"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/lag"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/recorded"
	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

const (
	// lagObjects is the number of resources in each account. There are enough pods that few changes are coalesced.
	lagObjects = 400
	// overloadPercent is the load, as a percentage of the raw upsert rate, under which the quiet account is measured.
	overloadPercent = 120
)

// measureCacheLag measures the raw upsert rate, and then the cache lag at percentages of that rate. Last, it overloads
// all accounts but one, and measures the lag of that quiet account. All accounts share one agent and one bridge.
func measureCacheLag(ctx context.Context, b *bench) (err error) {
	b.withoutProxy = true
	defer func() { b.withoutProxy = false }()
	var busy, probes []*fakekube.Application
	p, err := b.newFixture(ctx, 1+b.lagAccounts, func(i int, c *fakekube.Cluster) {
		probes = append(probes, c.Populate(fakekube.Population{Prefix: "probe", Applications: 1, Pod: recorded.Pod})...)
		if i > 0 {
			busy = append(busy, c.Populate(populationOf(lagObjects))...)
		}
	})
	if err != nil {
		return err
	}
	defer func() { err = joinErrors(err, p.close()) }()
	if err := p.awaitLive(ctx); err != nil {
		return err
	}
	rawRate, err := p.measureRawRate(ctx)
	if err != nil {
		return err
	}
	for _, percent := range b.lagPercents {
		if err := p.measureLoad(ctx, fmt.Sprintf("%g%%", percent), rawRate*percent/100, busy, probes[1:]); err != nil {
			return err
		}
	}
	return p.measureLoad(ctx, "overload", rawRate*overloadPercent/100, busy, probes[:1])
}

// measureLoad changes the pods of busy at a rate per second, and records the lag of the accounts of probes.
func (p *fixture) measureLoad(ctx context.Context, name string, rate float64,
	busy, probes []*fakekube.Application) error {
	const commitsMetric = "fairlead_agent_commit_seconds_count"
	b := p.bench
	before, err := measurement.AgentMetrics(ctx, p.env.Agents[0])
	if err != nil {
		return err
	}
	defer p.startCPUProfile("lag-"+name, b.stepDuration)()
	cpu, end := p.cpuSeconds(), time.Now().Add(b.stepDuration)
	var lags []float64
	var g errgroup.Group
	g.Go(func() (err error) {
		lags, err = lag.Measure(ctx, p.db, lag.PollInterval, probes, end)
		return err
	})
	churnCtx, stop := context.WithDeadline(ctx, end)
	defer stop()
	changes := fakekube.Churn(churnCtx, busy, rate, 1)
	after, err := measurement.AgentMetrics(ctx, p.env.Agents[0])
	commits := after[commitsMetric] - before[commitsMetric]
	p.recordCPU(name, cpu, commits)
	if err := joinErrors(err, g.Wait()); err != nil {
		return err
	}
	b.Record(measurement.Measurement{
		Description: name + ": changes committed (beside: made)",
		Value:       commits / b.stepDuration.Seconds(),
		Unit:        "/s",
		Baseline:    float64(changes) / b.stepDuration.Seconds(),
	})
	if len(probes) < b.lagAccounts {
		name += ", quiet account"
	}
	p50 := measurement.Percentile(lags, 0.5)
	b.Record(measurement.Measurement{Description: name + ": p50 lag", Value: 1000 * p50, Unit: "ms"})
	p99 := measurement.Percentile(lags, 0.99)
	b.Record(measurement.Measurement{Description: name + ": p99 lag", Value: 1000 * p99, Unit: "ms", Target: "≤ 1 s",
		Met: measurement.AtMost(p99, 1)})
	return nil
}

// cpuSeconds returns the CPU time of the agent, the bridge, the database and this process. The API servers run in this
// process, so unlike real ones they compete with the other components for CPU.
func (p *fixture) cpuSeconds() [4]float64 {
	return [4]float64{measurement.CPUSeconds(p.env.Agents[0].PID), measurement.CPUSeconds(p.env.Bridges[0].PID),
		testenv.DatabaseCPUTime(p.env.MySQL.PID).Seconds(), measurement.CPUSeconds(os.Getpid())}
}

// recordCPU records the CPU time per change that each component has used since an earlier call of cpuSeconds.
func (p *fixture) recordCPU(name string, before [4]float64, changes float64) {
	after := p.cpuSeconds()
	for i, component := range []string{"agent", "bridge", "database", "simulated clusters and benchmark"} {
		p.bench.Record(measurement.Measurement{
			Description: name + ": CPU time per change, " + component,
			Value:       1e6 * (after[i] - before[i]) / max(changes, 1),
			Unit:        "µs",
		})
	}
}
