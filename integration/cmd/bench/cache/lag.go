package cache

import (
	"context"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/integration/figure"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

const commitLatencyMetric = "fairlead_agent_commit_seconds"

// measureCacheLag measures the time from reading a watch event to its acknowledged commit at a fixed event rate,
// compared with a direct write of a row. It also measures how soon Clouddriver shows a change, and finds the highest
// sustainable rate.
func measureCacheLag(ctx context.Context, b *bench) (err error) {
	var applications []*fakekube.Application
	p, err := b.newFixture(ctx, b.lagAccounts, b.clouddriver, func(_ int, c *fakekube.Cluster) {
		applications = append(applications, c.Populate(populationOf(200))...)
	})
	if err != nil {
		return err
	}
	defer func() { err = joinErrors(err, p.close()) }()
	if err := p.awaitLive(ctx); err != nil {
		return err
	}
	probe := p.clusters[0].Populate(fakekube.Population{
		Prefix:       "probe",
		Applications: 1,
		Pods:         1,
		Bytes:        objectBytes,
	})[0]
	// The baseline is the time for the database alone to write a row, under the same load.
	var rows []float64
	writeCtx, stop := context.WithCancel(ctx)
	baseline, writeCtx := errgroup.WithContext(writeCtx)
	baseline.Go(func() (err error) {
		rows, err = p.measureRawCommits(writeCtx)
		return err
	})
	latency, restLag, err := p.churn(ctx, applications, b.rate, probe)
	stop()
	if err = joinErrors(err, baseline.Wait()); err != nil {
		return err
	}
	what := fmt.Sprintf("%.0f events/s over %d accounts", b.rate, b.lagAccounts)
	b.Record(figure.Measurement{
		Description: what + ", watch event to acknowledged commit: p50",
		Value:       1000 * latency.quantile(0.5),
		Unit:        "ms",
		Baseline:    1000 * percentile(rows, 0.5),
		Target:      "≤ 250 ms",
		Met:         figure.AtMost(latency.quantile(0.5), 0.25),
	})
	b.Record(figure.Measurement{
		Description: what + ", watch event to acknowledged commit: p99",
		Value:       1000 * latency.quantile(0.99),
		Unit:        "ms",
		Baseline:    1000 * percentile(rows, 0.99),
		Target:      "≤ 1 s",
		Met:         figure.AtMost(latency.quantile(0.99), 1),
	})
	b.Record(figure.Measurement{Description: what + ": commits that were measured", Value: latency.count(),
		Unit: "events"})
	b.compareLag(latency)
	if len(restLag) > 0 {
		b.Record(figure.Measurement{
			Description: fmt.Sprintf("a change by REST meanwhile, of %d: p50", len(restLag)),
			Value:       1000 * percentile(restLag, 0.5),
			Unit:        "ms",
		})
		b.Record(figure.Measurement{Description: "a change by REST meanwhile: slowest", Value: 1000 * percentile(restLag, 1), Unit: "ms"})
	}
	return p.findMaxRate(ctx, applications)
}

// compareLag records the lag beside the lag on the first database.
func (b *bench) compareLag(latency histogram) {
	if b.firstLag == nil {
		b.firstLag = latency
		return
	}
	for _, q := range []float64{0.5, 0.99} {
		b.Record(figure.Measurement{
			Description: fmt.Sprintf("p%.0f beside %s", 100*q, b.databases[0]),
			Value:       1000 * latency.quantile(q),
			Unit:        "ms",
			Baseline:    1000 * b.firstLag.quantile(q),
		})
	}
}

// findMaxRate searches for the highest event rate that keeps p99 within one second.
func (p *fixture) findMaxRate(ctx context.Context, applications []*fakekube.Application) error {
	b := p.bench
	if b.maxRate < 2*b.rate {
		return nil
	}
	best := 0.0
	for rate := b.rate * 2; rate <= b.maxRate; rate *= 1.4 {
		h, _, err := p.churn(ctx, applications, rate, nil)
		if err != nil {
			return err
		}
		b.Record(figure.Measurement{Description: fmt.Sprintf("%.0f events/s: p99", rate), Value: 1000 * h.quantile(0.99), Unit: "ms"})
		if h.quantile(0.99) > 1 {
			break
		}
		best = rate
	}
	if best == 0 {
		best = b.rate
	}
	b.Record(figure.Measurement{
		Description: "highest rate tried that keeps p99 within 1 s, fleet, agent, bridge and database on one machine",
		Value:       best,
		Unit:        "events/s",
	})
	return nil
}

// churn generates events at rate for one step, and returns the commit latencies that the agent measured. If probe is
// not nil, it also returns how long each change to probe took to appear in the REST API.
func (p *fixture) churn(ctx context.Context, applications []*fakekube.Application, rate float64,
	probe *fakekube.Application) (h histogram, restLag []float64, err error) {
	p.bench.Logf("%.0f events/s for %s", rate, p.bench.stepDuration)
	before, err := scrapeHistogram(ctx, p.agentMetricsURL, commitLatencyMetric)
	if err != nil {
		return nil, nil, err
	}
	used := [4]float64{figure.CPUSeconds(p.env.Agents[0].PID), figure.CPUSeconds(p.env.Bridges[0].PID),
		testenv.DatabaseCPUTime(p.env.MySQL.PID).Seconds()}
	defer p.startCPUProfile(fmt.Sprintf("fresh-%.0f", rate), p.bench.stepDuration)()
	stepCtx, stop := context.WithTimeout(ctx, p.bench.stepDuration)
	defer stop()
	g := &errgroup.Group{}
	changes := 0
	g.Go(func() error {
		changes = fakekube.Churn(stepCtx, applications, rate, 1)
		return nil
	})
	if probe != nil && p.env.Clouddriver != nil {
		g.Go(func() error {
			restLag, err = p.probeRESTLag(stepCtx, probe)
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return nil, nil, err
	}
	seconds := p.bench.stepDuration.Seconds()
	p.bench.Logf("%d changes made; CPU: agent %.0f %%, bridge %.0f %%, database %.0f %% of a core", changes,
		100*(figure.CPUSeconds(p.env.Agents[0].PID)-used[0])/seconds,
		100*(figure.CPUSeconds(p.env.Bridges[0].PID)-used[1])/seconds,
		100*(testenv.DatabaseCPUTime(p.env.MySQL.PID).Seconds()-used[2])/seconds)
	// Wait for pending changes, which are only measured when they commit.
	if err := backoff.Sleep(ctx, 3*time.Second); err != nil {
		return nil, nil, err
	}
	after, err := scrapeHistogram(ctx, p.agentMetricsURL, commitLatencyMetric)
	if err != nil {
		return nil, nil, err
	}
	return after.since(before), restLag, nil
}

// probeRESTLag repeatedly changes a ReplicaSet, and returns the seconds until each change appears in Clouddriver's
// cached view.
func (p *fixture) probeRESTLag(ctx context.Context, a *fakekube.Application) (took []float64, err error) {
	path := "/applications/" + a.Name + "/serverGroups/" + a.Cluster.Name + "/" + a.Namespace + "/replicaSet%20" +
		a.ReplicaSet()
	hasImageSuffix := func(text string) (bool, error) {
		var view struct{ BuildInfo struct{ Images []string } }
		if err := p.env.REST().Get(ctx, path, &view); err != nil {
			return false, err
		}
		return strings.HasSuffix(strings.Join(view.BuildInfo.Images, ","), text), nil
	}
	for round := 1; ctx.Err() == nil; round++ {
		began := time.Now()
		a.Cluster.Touch("replicasets", a.Namespace, a.ReplicaSet())
		// A change that has not appeared when ctx is done is not counted.
		for visible := false; !visible && ctx.Err() == nil; _ = backoff.Sleep(ctx, 5*time.Millisecond) {
			if visible, err = hasImageSuffix(fmt.Sprintf(".%d", round)); visible {
				took = append(took, time.Since(began).Seconds())
			}
			if err != nil && ctx.Err() == nil && time.Since(began) > 10*time.Second {
				return nil, err
			}
		}
		_ = backoff.Sleep(ctx, 300*time.Millisecond)
	}
	return took, nil
}
