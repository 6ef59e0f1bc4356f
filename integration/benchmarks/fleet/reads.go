package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/population"
	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// A new Clouddriver process serves views for warmUpPeriod before a measurement, or for up to twice as long until it
	// has served warmUpRequests.
	warmUpPeriod   = time.Minute
	warmUpRequests = 5000
	// minSamples is how often a request is sent, regardless of how long that takes.
	minSamples = 3
)

// readTimes holds sums of median latencies in milliseconds. Zero means that a sum was not measured.
type readTimes struct{ tiny, platform float64 }

func (c *clusters) views(application string, names ...string) (requests []request) {
	for _, name := range names {
		requests = append(requests, c.view(application, name))
	}
	return requests
}

func (c *clusters) refreshedViews(application string) []request {
	return c.views(application, "serverGroupManagers", "loadBalancers")
}

func (c *clusters) allViews(application string) []request {
	return c.views(application, "application", "clusters", "serverGroups", "serverGroupManagers", "loadBalancers")
}

// measureReads times requests to Clouddriver, one at a time, with the headers that Gate sends.
func (b *bench) measureReads(ctx context.Context) error {
	c, user := b.clusters, b.env.RESTAs(testenv.DeveloperUser)
	user.Header.Set("X-Spinnaker-Accounts", strings.Join(b.accountNames(), ","))
	errs := []error{b.warmUp(ctx, user)}
	measure := func(client *testenv.REST, period time.Duration, requests ...request) float64 {
		sum, err := b.measureRequests(ctx, client, b.scale(period), requests)
		errs = append(errs, err)
		return sum
	}
	var times readTimes
	if times.tiny = measure(user, 10*time.Second, c.allViews(tiny)...); times.tiny > 0 {
		b.record("tiny, five views", times.tiny, "ms")
	}
	measure(user, 2*time.Second, controlRequest(c.Names[0]))
	if !b.objectivesOnly {
		measure(user, 2*time.Second, search(tiny, "securityGroups", c.Sizes[tiny].Policies))
		measure(user, 2*time.Second, search(tiny, "serverGroups", c.Sizes[tiny].Workloads))
		measure(b.env.REST(), 3*time.Second, b.applicationsRequest("/applications?restricted=false&expand=true"),
			b.applicationsRequest("/applications?restricted=false&expand=false"))
	}
	times.platform = measure(user, 12*time.Second, c.refreshedViews(platform)...)
	if times.platform > 0 {
		b.record("platform, two refreshed views", times.platform, "ms")
		b.record("platform, two refreshed views, per account", times.platform/float64(len(c.Names)), "ms")
	}
	if !b.objectivesOnly {
		measure(user, 3*time.Second, c.views(platform, "clusters", "serverGroups")...)
	}
	switch {
	case b.isDisconnected:
	case b.isBaseline:
		b.results.baseline = times
		b.results.batchBaseline = measure(user, 0, c.refreshedViews(firstBatch())...)
		b.record("batch, two refreshed views", b.results.batchBaseline, "ms")
	case len(c.Names) == b.accounts:
		b.results.full = times
		measure(user, 0, c.refreshedViews(firstBatch())...) // As in the baseline, the first request does not count.
		errs = append(errs, b.measureRefreshes(ctx, user))
	default:
		b.results.previousAccounts = len(c.Names)
		b.results.previousPerAccount = times.platform / float64(len(c.Names))
		if len(c.Names) == referenceAccounts {
			b.results.reference = times
		}
	}
	return errors.Join(errs...)
}

// measureRefreshes times the views of platform and a batch application at Deck's interval. Unlike consecutive requests,
// each refresh must then rebuild the accounts that the churn has changed.
func (b *bench) measureRefreshes(ctx context.Context, user *testenv.REST) error {
	b.results.refresh = 0
	b.results.batchRefresh = 0
	samples := map[string][]float64{platform: make([]float64, minSamples), firstBatch(): make([]float64, minSamples)}
	for i := range minSamples {
		recordCPU := b.trackCPU("churn")
		if err := backoff.Sleep(ctx, b.scale(refreshInterval)); err != nil {
			return err
		}
		recordCPU()
		for _, application := range []string{platform, firstBatch()} {
			for _, r := range b.clusters.refreshedViews(application) {
				result, err := r.send(ctx, user)
				if err != nil {
					return err
				}
				samples[application][i] += result.milliseconds
			}
		}
	}
	b.results.refresh = measurement.Percentile(samples[platform], 0.5)
	b.results.batchRefresh = measurement.Percentile(samples[firstBatch()], 0.5)
	b.record("platform, two refreshed views, at Deck's interval", b.results.refresh, "ms")
	b.record("batch, two refreshed views, at Deck's interval", b.results.batchRefresh, "ms")
	return nil
}

// warmUp lets the JIT compile the views, without reading platform. It also outlasts the permissions that Clouddriver
// cached before the fleet grew, so it ignores invalid responses until those have expired.
func (b *bench) warmUp(ctx context.Context, user *testenv.REST) error {
	period, maxPeriod := permissionsTTL, permissionsTTL
	if b.warmPID != b.env.Clouddriver.PID {
		period, b.warmPID = max(period, b.scale(warmUpPeriod)), b.env.Clouddriver.PID
		maxPeriod = b.scale(2 * warmUpPeriod)
	}
	requests := append(slices.Repeat(b.clusters.allViews(tiny), 20), b.clusters.allViews(population.TeamName(0))...)
	n := 0
	for began := time.Now(); time.Since(began) < period || n < warmUpRequests && time.Since(began) < maxPeriod; n++ {
		mustSucceed := time.Since(began) > permissionsTTL || ctx.Err() != nil
		if _, err := requests[n%len(requests)].send(ctx, user); err != nil && mustSucceed {
			return err
		}
	}
	b.Logf("warmed up with %d requests", n)
	return ctx.Err()
}

// measureRequests sends the requests in turn for the period, and returns the sum of their medians. The first round is
// reported separately.
func (b *bench) measureRequests(ctx context.Context, client *testenv.REST, period time.Duration,
	requests []request) (sum float64, err error) {
	samples := make([][]float64, len(requests))
	for began := time.Now(); len(samples[0]) <= minSamples || time.Since(began) < period; {
		for i, r := range requests {
			result, err := r.send(ctx, client)
			if err != nil {
				return 0, err
			}
			samples[i] = append(samples[i], result.milliseconds)
		}
	}
	for i, r := range requests {
		first, rest := samples[i][0], samples[i][1:]
		median := measurement.Percentile(rest, 0.5)
		b.record(fmt.Sprintf("%s (first %.0f ms), median of %d", r.path, first, len(rest)), median, "ms")
		sum += median
	}
	return sum, nil
}

// measureBaseline times Clouddriver's own reads of the same rows. It leaves fastReads turned off.
func (b *bench) measureBaseline(ctx context.Context) error {
	b.results.baseline = readTimes{}
	b.results.batchBaseline = 0
	if err := b.restartClouddriver(ctx, "", false); err != nil {
		return err
	}
	return b.measureReads(ctx)
}

// firstBatch returns the batch application whose views are measured.
func firstBatch() string { return population.BatchName(0) }
