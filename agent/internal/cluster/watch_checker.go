package cluster

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/client-go/rest"

	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
)

// This file schedules the checks of an account's watches, and repairs the watches that have missed changes.

const (
	// watchCheckRateShare is the share of an API server's inventory rate limit that checks may use, across all
	// accounts. The rest stays available for lists and watches.
	watchCheckRateShare = 0.5
	// maxConcurrentChecks limits the concurrent lists of one account's checks. A consistent list from the API server's
	// cache can wait 100 ms for etcd, so sequential checks would not reach the rate limit.
	maxConcurrentChecks = 3
	// lowPriorityIntervals is the number of intervals between the checks of a standby replica. If the rate limit does
	// not allow all checks in one interval, it is also how long the checks of empty watches can be postponed.
	lowPriorityIntervals = 5
)

// activeWatch is a running watch of one kind in one namespace, or in all namespaces.
type activeWatch struct {
	// ctx is canceled when the watch ends.
	ctx       context.Context
	owner     *kindWatch
	kind      cats.Type
	mapping   *meta.RESTMapping
	namespace string
	// metadataOnly is set for the watches of namespace names and CRD names.
	metadataOnly bool
	index        *versionIndex
	// requestRelist makes the kind's watch start again with a new list.
	requestRelist func()
	// hasFailure reports whether the watch's requests are failing.
	hasFailure func() bool
	// checkedAt is when the watch started or its last check began. Only runCheckRound uses it after the watch started.
	checkedAt time.Time
	// checkFailures counts the consecutive failed checks. Only recordCheck uses it.
	checkFailures int
}

// watchChecker holds the state of an account's periodic watch checks.
type watchChecker struct {
	// otherReplicaCaches is set while another replica caches the account. takeovers signals that this has ended.
	otherReplicaCaches atomic.Bool
	takeovers          chan struct{}
	// loggedRateLimit prevents repeats of the warning that the checks do not fit in their interval.
	loggedRateLimit bool

	mu      sync.Mutex
	watches map[*activeWatch]bool
}

func newWatchChecker() *watchChecker {
	return &watchChecker{takeovers: make(chan struct{}, 1), watches: map[*activeWatch]bool{}}
}

// registerForChecks includes the watch of namespace in the periodic checks until unregister is called. revision is the
// resource version at which the watch starts.
func (w *kindWatch) registerForChecks(ctx context.Context, namespace, revision string) (unregister func()) {
	ctx, cancel := context.WithCancel(ctx)
	active := &activeWatch{ctx: ctx, owner: w, kind: w.kind, mapping: w.mapping, namespace: namespace,
		metadataOnly: w.metadataOnly, index: w.versionIndexes[namespace], checkedAt: time.Now(),
		requestRelist: w.state.progress.requestRelist, hasFailure: func() bool { return w.hasFailure(namespace) }}
	active.index.setRevision(revision)
	checker := w.cluster.watchChecker
	checker.mu.Lock()
	defer checker.mu.Unlock()
	checker.watches[active] = true
	return func() {
		cancel()
		w.cluster.infoCollector.clearCheckFailure(active)
		checker.mu.Lock()
		defer checker.mu.Unlock()
		delete(checker.watches, active)
	}
}

func (k *watchChecker) activeWatches() []*activeWatch {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Collect(maps.Keys(k.watches))
}

// SetOtherReplicaCaches records whether another replica caches the account. This replica then checks its watches less
// often, because nothing reads its records. It checks them as soon as it takes over.
func (c *Cluster) SetOtherReplicaCaches(other bool) {
	if c.watchChecker.otherReplicaCaches.Swap(other) && !other {
		wake.Notify(c.watchChecker.takeovers)
	}
}

// runWatchChecks checks the account's watches once in every interval, until ctx is canceled.
func (c *Cluster) runWatchChecks(ctx context.Context) {
	interval := c.timing.watchCheckInterval
	if interval <= 0 {
		return
	}
	// The first delay is random, so that the accounts of an agent do not all run their checks together.
	timer := time.NewTimer(rand.N(interval))
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-c.watchChecker.takeovers:
		}
		timer.Reset(interval)
		c.runCheckRound(ctx, interval)
	}
}

// dueWatches returns the watches to check now, the most urgent first. It omits a watch that was listed or checked
// recently. It also omits a watch that fails or waits for the sink, because such a watch is known to be behind.
func (k *watchChecker) dueWatches(now time.Time, interval time.Duration) []*activeWatch {
	minAge := interval / 4
	if k.otherReplicaCaches.Load() {
		minAge += (lowPriorityIntervals - 1) * interval
	}
	due := slices.DeleteFunc(k.activeWatches(), func(w *activeWatch) bool {
		return now.Sub(w.checkedAt) < minAge || w.index.currentActivity().blocked || w.hasFailure()
	})
	priority := make(map[*activeWatch]time.Time, len(due))
	for _, w := range due {
		priority[w] = w.checkedAt
		if w.index.isEmpty() {
			priority[w] = w.checkedAt.Add(lowPriorityIntervals * interval)
		}
	}
	slices.SortFunc(due, func(a, b *activeWatch) int { return priority[a].Compare(priority[b]) })
	return due
}

// runCheckRound checks the watches that are due. It starts no check after interval has passed, so that the next round
// can begin with the most urgent watches again.
func (c *Cluster) runCheckRound(ctx context.Context, interval time.Duration) {
	startedAt := time.Now()
	due := c.watchChecker.dueWatches(startedAt, interval)
	if len(due) == 0 {
		return
	}
	client, err := newInventoryClient(ctx, c.connection)
	if err != nil {
		c.log.Warn("cannot check watches against the cluster", "error", err)
		return
	}
	if c.relistIfRestored(ctx, client, due) {
		return
	}
	serverVersion := c.infoCollector.snapshot().GetServerVersion()
	slots := make(chan struct{}, maxConcurrentChecks)
	var wg sync.WaitGroup
	defer wg.Wait()
	var logFailure sync.Once
	for i, w := range due {
		if i > 0 && time.Since(startedAt) >= interval {
			c.logIncompleteRound(i, len(due), interval)
			return
		}
		if w.ctx.Err() != nil {
			continue
		}
		slots <- struct{}{} // Every list ends with ctx, so this cannot block a shutdown.
		if c.limits.watchCheckLimiter.Wait(ctx) != nil {
			return
		}
		w.checkedAt = time.Now()
		wg.Go(func() {
			outcome := c.checkWatch(ctx, client, w, listModeFor(serverVersion, w.kind), func() { <-slots })
			c.sharedState.metrics.watchChecks.WithLabelValues(string(outcome.result)).Inc()
			c.recordCheck(w, outcome.err)
			switch outcome.result {
			case checkStale:
				c.log.Warn("watch missed changes; relisting the kind", "kind", w.kind, "namespace", w.namespace,
					"resources", outcome.missedCount,
					"hint", "etcd was restored, the cluster was replaced, or a proxy drops watch events")
				c.sharedState.metrics.watchRepairs.WithLabelValues(repairMissedChanges).Inc()
				w.requestRelist()
			case checkFailed:
				logFailure.Do(func() {
					c.log.Warn("cannot check watch against the cluster", "kind", w.kind, "namespace", w.namespace,
						"error", outcome.err)
				})
			case checkInSync, checkPostponed:
			}
		})
	}
}

// relistIfRestored relists every kind if the cluster's resource version went back, and reports whether it did so. That
// also repairs the watches that have missed nothing yet, but would stay silent until the cluster reaches their version.
func (c *Cluster) relistIfRestored(ctx context.Context, client *rest.RESTClient, due []*activeWatch) bool {
	// Use a built-in kind, because the resource versions of an aggregated API server need not increase.
	i := slices.IndexFunc(due, func(w *activeWatch) bool { return w.kind.Native() })
	if i < 0 || c.limits.watchCheckLimiter.Wait(ctx) != nil || !due[i].isAheadOfCluster(ctx, client) {
		return false
	}
	c.log.Warn("the cluster's resource version went back; relisting all kinds",
		"hint", "etcd was restored, or the cluster was replaced")
	c.sharedState.metrics.watchRepairs.WithLabelValues(repairRestored).Inc()
	for _, w := range c.watchChecker.activeWatches() {
		w.requestRelist()
	}
	c.requestRediscovery()
	return true
}

func (c *Cluster) logIncompleteRound(checked, due int, interval time.Duration) {
	if !c.watchChecker.loggedRateLimit {
		c.watchChecker.loggedRateLimit = true
		c.log.Warn("cannot check all watches within the interval; checking watches that have resources first",
			"checked", checked, "watches", due, "interval", interval,
			"hint", "cache fewer kinds or namespaces, or raise the account's inventory rate limit in the bridge")
	}
}

// listModeFor returns the most reliable way to list a kind without reading its resources from etcd. Since Kubernetes
// 1.31, the API server serves a consistent list from its cache, after it has confirmed with etcd that the cache is
// current. Events are never in that cache, so they are read in small pages.
func listModeFor(serverVersion string, kind cats.Type) listMode {
	v, err := version.ParseGeneric(serverVersion)
	if err != nil || !v.AtLeast(version.MajorMinor(1, 31)) {
		return listMode{allowStale: true, pageSize: pageSize} // The cache ignores the page size of such a list.
	}
	if kind == eventCacheType {
		return listMode{pageSize: pageSize}
	}
	return listMode{pageSize: cachedPageSize}
}
