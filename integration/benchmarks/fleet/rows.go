package fleet

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/countingproxy"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/lag"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/population"
	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

const (
	cohortAccounts = 100
	// The search for the highest rate of changes starts at firstRate per second, and ends when the rates that passed
	// and failed differ by less than the factor rateResolution.
	firstRate, minRate, rateResolution = 1000, 50, 1.1
	ratePeriod                         = 10 * time.Second
)

// cohort is a set of new accounts whose agents have the same kubernetes.cacheFields.
type cohort struct {
	*clusters

	fields  cachefields.Mode
	agents  []int
	proxies []*countingproxy.Proxy
	// The costs are those of the first sync, except for rate.
	seconds, diskBytes, sentBytes, rate float64
}

// compareRows measures reduced and full rows on the same installation. It permanently stops the fleet's agents.
func (b *bench) compareRows(ctx context.Context) error {
	if err := b.stopAgents(ctx); err != nil {
		return err
	}
	// Reduced rows come first, so that they cannot reuse space that the other cohort's switch has freed.
	reduced, full := &cohort{fields: cachefields.Reduced}, &cohort{fields: cachefields.Full}
	for _, c := range []*cohort{reduced, full} {
		b.Figure = string(c.fields)
		err := b.measureCohort(ctx, c)
		for _, n := range c.agents {
			err = errors.Join(err, b.env.Stop(ctx, "agent", n, true))
		}
		if err != nil {
			return err
		}
	}
	b.Figure = "rows"
	return b.check([]objective{
		ratioObjective("disk, relative to full rows", reduced.diskBytes, full.diskBytes, 1.0/3),
		ratioObjective("traffic, relative to full rows", reduced.sentBytes, full.sentBytes, 1.0/3),
		ratioObjective("first sync, relative to full rows", reduced.seconds, full.seconds, 0.5),
		ratioObjective("changes per second with full rows, relative to reduced rows", full.rate, reduced.rate, 0.5),
	})
}

func (b *bench) measureCohort(ctx context.Context, c *cohort) (err error) {
	if err := b.syncCohort(ctx, c); err != nil {
		return err
	}
	if c.rate, err = findMaxRate(func(rate float64) (bool, error) { return b.sustainsRate(ctx, c, rate) }); err != nil {
		return err
	}
	b.record("changes at a p99 lag under a second", c.rate, "/s")
	if c.fields == cachefields.Reduced {
		return nil
	}
	return b.measureSwitch(ctx, c)
}

// syncCohort creates a cohort's clusters, and starts an agent for each bridge.
func (b *bench) syncCohort(ctx context.Context, c *cohort) error {
	if err := b.awaitDisconnected(ctx); err != nil {
		return err
	}
	prefix := fmt.Sprintf("set%02d", len(b.env.Agents))
	c.clusters = &clusters{population.New(b.clusters.Servers, prefix, b.teamClusters)}
	accounts, err := b.defineAccounts(c.GrowTo(cohortAccounts))
	if err != nil {
		return err
	}
	diskBefore, err := b.diskBytes(ctx)
	if err != nil {
		return err
	}
	runtime.GC()
	began, recordCPU, size := time.Now(), b.trackCPU("first sync"), len(accounts)/len(b.env.Bridges)
	for i, bridge := range b.env.Bridges {
		proxy := countingproxy.New(bridge.Agents)
		b.cleanups.Add(proxy.Close)
		n, err := b.startAgent(ctx, proxy.Address(), accounts[i*size:][:size], c.fields)
		if err != nil {
			return err
		}
		c.agents, c.proxies = append(c.agents, n), append(c.proxies, proxy)
	}
	if err := b.awaitHealthyCount(ctx, b.env.Bridges, 1+len(accounts)); err != nil {
		return err
	}
	c.seconds, c.sentBytes = time.Since(began).Seconds(), c.traffic()
	recordCPU()
	diskAfter, err := b.diskBytes(ctx)
	c.diskBytes = diskAfter - diskBefore
	b.record(fmt.Sprintf("first sync of %d resources", c.Resources), c.seconds, "s")
	b.record("disk per resource", c.diskBytes/float64(c.Resources), "B")
	b.record("traffic per resource", c.sentBytes/float64(c.Resources), "B")
	return err
}

// traffic returns the bytes between the cohort's agents and the bridges, after compression and TLS.
func (c *cohort) traffic() (bytes float64) {
	for _, proxy := range c.proxies {
		bytes += float64(proxy.Bytes())
	}
	return bytes
}

// findMaxRate doubles the rate until it fails, and then bisects. It returns 0 if no rate passes.
func findMaxRate(passes func(rate float64) (bool, error)) (float64, error) {
	passed, failed := 0.0, math.Inf(1)
	for rate := float64(firstRate); failed > max(passed*rateResolution, minRate); {
		switch ok, err := passes(rate); {
		case err != nil:
			return 0, err
		case ok:
			passed = rate
		default:
			failed = rate
		}
		rate = min(2*rate, (passed+failed)/2)
	}
	return passed, nil
}

// sustainsRate reports whether the fakes reach a rate of changes, and the p99 lag stays under a second.
func (b *bench) sustainsRate(ctx context.Context, c *cohort, rate float64) (bool, error) {
	runtime.GC()
	end, recordCPU, traffic := time.Now().Add(ratePeriod), b.trackCPU("changes"), c.traffic()
	churnCtx, stop := context.WithDeadline(ctx, end)
	defer stop()
	made := make(chan int, 1)
	go func() { made <- fakekube.Churn(churnCtx, c.Workloads, rate, uint64(rate)) }()
	lags, err := lag.Measure(ctx, b.db, lag.PollInterval, c.Probes, end)
	changes := float64(<-made)
	if err != nil {
		return false, err
	}
	p99, actual := measurement.Percentile(lags, 0.99), changes/ratePeriod.Seconds()
	b.Logf("%.0f changes per second: p99 lag %.2f s, %.0f bytes each", actual, p99, (c.traffic()-traffic)/changes)
	recordCPU()
	_, err = b.env.WaitForIdleCache(ctx)
	return p99 < 1 && actual > 0.98*rate, err
}

// measureSwitch times Deploy stages before and while all agents of a cohort switch to reduced rows.
func (b *bench) measureSwitch(ctx context.Context, c *cohort) error {
	gate, err := b.logIn(ctx)
	if err != nil {
		return err
	}
	if _, err := b.recordStages(b.runPipelines(ctx, gate, concurrentPipelines, stagePeriod)); err != nil {
		return err
	}
	b.Figure = "switch"
	began, recordCPU, finish := time.Now(), b.trackCPU("the switch"), b.startPipelines(ctx, gate, concurrentPipelines)
	for _, n := range c.agents {
		err = errors.Join(err, b.env.SetCacheFields(n, string(cachefields.Reduced)))
	}
	err = errors.Join(err, b.poll(ctx, 2*setupTimeout, func(ctx context.Context) error {
		var hasFullRow bool
		err := b.db.QueryRowContext(ctx, "SELECT EXISTS (SELECT 1 FROM cats_v1_pod WHERE id LIKE ? AND body LIKE ?)",
			"kubernetes.v2:infrastructure:pod:"+c.Prefix+"-%:"+platform+"-%", "%resourceVersion%").Scan(&hasFullRow)
		if hasFullRow {
			return errors.New("some pods have full rows")
		}
		return err
	}), b.awaitHealthyCount(ctx, b.env.Bridges, 1+len(c.Names)))
	if err == nil {
		b.record("switch to reduced rows", time.Since(began).Seconds(), "s")
		recordCPU()
	}
	_, stageErr := b.recordStages(finish())
	return errors.Join(err, stageErr)
}
