package fleet

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/lag"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/population"
	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/testenv"
)

const (
	loadPeriod      = 2 * time.Minute
	probeInterval   = 100 * time.Millisecond
	refreshInterval = 30 * time.Second
	// maxDeckClusters is Deck's onDemandClusterThreshold, above which it requests no server groups by default.
	maxDeckClusters = 350
	// maxBrowserConnections is a browser's limit for one HTTP/1.1 server.
	maxBrowserConnections = 6
)

// deckTabs replays the refreshes of open tabs through Gate.
type deckTabs struct {
	gate     *testenv.REST
	clusters *clusters

	mu           sync.Mutex
	milliseconds map[string][]float64
	errs         []error
}

// refreshRequests returns what Deck requests every refreshInterval.
func (c *clusters) refreshRequests(application string) []request {
	requests := c.views(application, "clusters", "serverGroupManagers", "loadBalancers")
	if c.Sizes[application].Workloads <= maxDeckClusters {
		requests = append(requests, c.view(application, "serverGroups"))
	}
	prefix := "/applications/" + application
	return append(requests, search(application, "securityGroups", c.Sizes[application].Policies),
		request{name: "tasks", count: countItems, path: prefix + "/tasks?statuses=RUNNING,SUSPENDED,NOT_STARTED"},
		request{name: "pipelines", count: countItems,
			path: prefix + "/pipelines?expand=true&limit=30&statuses=RUNNING,SUSPENDED,PAUSED,NOT_STARTED"},
		request{name: "fairlead-accounts", count: countAccountViews, minItems: 1, maxItems: 1,
			path: "/manifests/" + c.Names[0] + "/" + application + "/fairlead-accounts"})
}

// applicationOf returns the application that tab n of count shows. Two tabs show platform, and one shows the
// busy application.
func (d *deckTabs) applicationOf(n, count int) (kind, application string) {
	if n == 0 || n == count/2 {
		return platform, platform
	}
	if n == count/4 {
		return "batch", population.BatchName(0)
	}
	return "team", population.TeamName(n * d.clusters.TeamCount() / count)
}

// open loads each tab once, in turn, and keeps only the times of the pages.
func (d *deckTabs) open(ctx context.Context, count int) {
	for n := range count {
		kind, application := d.applicationOf(n, count)
		began := time.Now()
		err := d.refresh(ctx, kind, application)
		d.observe("first "+kind+" page", 1000*time.Since(began).Seconds(), err)
	}
	maps.DeleteFunc(d.milliseconds, func(name string, _ []float64) bool { return !strings.HasPrefix(name, "first ") })
}

// run refreshes tab n of count until end. The tabs are spread evenly over the interval.
func (d *deckTabs) run(ctx context.Context, n, count int, end time.Time) {
	kind, application := d.applicationOf(n, count)
	next := time.Now().Add(refreshInterval * time.Duration(n) / time.Duration(count))
	for next.Before(end) && backoff.Sleep(ctx, time.Until(next)) == nil {
		began := time.Now()
		err := d.refresh(ctx, kind, application)
		d.observe(kind+" page", 1000*time.Since(began).Seconds(), err)
		for next.Before(time.Now()) { // A tab that is still loading skips its next refresh.
			next = next.Add(refreshInterval)
		}
	}
}

func (d *deckTabs) refresh(ctx context.Context, kind, application string) error {
	var group errgroup.Group
	group.SetLimit(maxBrowserConnections)
	for _, r := range d.clusters.refreshRequests(application) {
		group.Go(func() error {
			result, err := r.send(ctx, d.gate)
			if err == nil {
				d.observe(kind+" request for "+r.name, result.milliseconds, nil)
			}
			return err
		})
	}
	return group.Wait()
}

func (d *deckTabs) observe(name string, milliseconds float64, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err != nil {
		d.errs = append(d.errs, err)
		return
	}
	d.milliseconds[name] = append(d.milliseconds[name], milliseconds)
}

// measureLoad measures pages, cache lag and stages at the same time.
func (b *bench) measureLoad(ctx context.Context) error {
	b.results.lag, b.results.loadedStage = 0, 0
	b.results.hasPages = false
	b.results.loadStages = stageResults{}
	if err := b.awaitApplications(ctx); err != nil {
		return err
	}
	gate, err := b.logIn(ctx)
	if err != nil {
		return err
	}
	tabs := &deckTabs{gate: gate, clusters: b.clusters, milliseconds: map[string][]float64{}}
	tabs.open(ctx, b.tabs)
	runtime.GC()
	b.Logf("%d tabs, %d pipelines at a time and %.0f changes per second for %s", b.tabs, concurrentPipelines,
		b.churnRate*float64(len(b.clusters.Names)), b.scale(loadPeriod))
	end, recordCPU := time.Now().Add(b.scale(loadPeriod)), b.trackCPU("load")
	finish := b.startPipelines(ctx, gate, concurrentPipelines)
	var open sync.WaitGroup
	for n := range b.tabs {
		open.Go(func() { tabs.run(ctx, n, b.tabs, end) })
	}
	lagErr := b.measureLag(ctx, end)
	b.results.loadStages = finish()
	b.results.loadedStage, err = b.recordStages(b.results.loadStages)
	open.Wait()
	recordCPU()
	for _, name := range slices.Sorted(maps.Keys(tabs.milliseconds)) {
		samples := tabs.milliseconds[name]
		p95 := measurement.Percentile(samples, 0.95)
		b.record(fmt.Sprintf("%s (p95 %.0f ms), median of %d", name, p95, len(samples)),
			measurement.Percentile(samples, 0.5), "ms")
	}
	b.results.hasPages = true
	b.results.failedPages = len(tabs.errs)
	b.record("failed pages", float64(len(tabs.errs)), "pages")
	if len(tabs.errs) > 0 {
		err = errors.Join(err, firstErrors(tabs.errs), b.poll(ctx, setupTimeout, b.checkClouddriverIdle))
	}
	return errors.Join(lagErr, err, b.measureUsage(ctx))
}

// checkClouddriverIdle returns an error while Clouddriver uses more than half a core. It keeps working on requests that
// have timed out, which would distort the next phase.
func (b *bench) checkClouddriverIdle(ctx context.Context) error {
	const period = 2 * time.Second
	before := measurement.CPUSeconds(b.env.Clouddriver.PID)
	if err := backoff.Sleep(ctx, period); err != nil {
		return err
	}
	if cores := (measurement.CPUSeconds(b.env.Clouddriver.PID) - before) / period.Seconds(); cores > 0.5 {
		return fmt.Errorf("the Clouddriver process still uses %.1f cores", cores)
	}
	return nil
}

func (b *bench) measureLag(ctx context.Context, end time.Time) error {
	lags, err := lag.Measure(ctx, b.db, probeInterval, b.clusters.Probes, end)
	for _, probe := range b.clusters.Probes {
		for len(probe.Pods) > 0 {
			probe.RemovePod(0)
		}
	}
	if err != nil {
		return fmt.Errorf("measure lag: %w", err)
	}
	b.results.lag = measurement.Percentile(lags, 0.99)
	b.record(fmt.Sprintf("lag, p50 of %d", len(lags)), measurement.Percentile(lags, 0.5), "s")
	b.record("lag, p99", b.results.lag, "s")
	return nil
}
