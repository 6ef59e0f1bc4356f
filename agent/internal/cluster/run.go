package cluster

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/api/meta"
)

// Run sends the cluster's resources to sink until ctx is canceled. It returns nil after all of its goroutines have
// exited.
func (c *Cluster) Run(ctx context.Context, sink Sink) error {
	defer c.connection.transports.CloseIdleConnections()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { c.infoCollector.run(ctx, sink, c.timing.debounceDelay); return nil })
	g.Go(func() error { c.runAuthChecks(ctx); return nil })
	g.Go(func() error { c.runWatchChecks(ctx); return nil })
	g.Go(func() error { c.runDiscoveryChecks(ctx); return nil })
	g.Go(func() error { return c.runAccessChecks(ctx) })
	g.Go(func() error {
		r := &watchManager{cluster: c, sink: sink, watches: map[cats.Type]*watchHandle{},
			dropReasons: map[cats.Type]string{}}
		r.run(ctx)
		return nil
	})
	return g.Wait()
}

// watchManager starts and stops an account's watches as its kinds and its configuration change. Only one goroutine uses
// a watchManager.
type watchManager struct {
	cluster *Cluster
	sink    Sink
	watches map[cats.Type]*watchHandle
	// dropReasons holds the reason that was last sent to the sink for each dropped kind. lastSentKinds is the list of
	// watched kinds that was last sent to the sink.
	dropReasons   map[cats.Type]string
	lastSentKinds []cats.Type
	// lastRevision is the cluster-wide resource version at the last identity check.
	lastRevision uint64
	// policy is the cache policy that the current watches use.
	policy *linkv1.CachePolicy
	// namespaceWatch and crdWatch watch the names of namespaces and CRDs for the cluster info.
	namespaceWatch, crdWatch *watchHandle
}

type watchHandle struct {
	mapping *meta.RESTMapping
	// suspended is set if the kind's watch is stopped because another replica serves the account.
	suspended bool
	cancel    context.CancelFunc
	done      chan struct{}
}

func (r *watchHandle) stop() {
	r.cancel()
	<-r.done
}

// run reruns discovery and reconciles the watches whenever the kinds or the configuration may have changed, until ctx
// is canceled.
func (r *watchManager) run(ctx context.Context) {
	defer r.stopAll()
	c := r.cluster
	retry := backoff.Backoff{BaseDelay: c.timing.retryDelay, MaxDelay: c.timing.maxRetryDelay}
	unservedRetry := backoff.Backoff{BaseDelay: c.timing.retryDelay, MaxDelay: time.Minute}
	for {
		startedAt, changed := time.Now(), c.catalogCache.changedChan()
		catalog, err := r.discover(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			wait := retry.Next()
			c.log.Warn("API discovery failed", "server", c.connection.server, "error", err,
				"wait", wait)
			select {
			case <-ctx.Done():
				return
			case <-time.After(wait):
			case <-c.configChanged: // Retry immediately, because a caller may be waiting for standby to end.
			}
			continue
		}
		retry.Reset()
		r.reconcile(ctx, catalog)
		c.discoveryProgress.markSynced(startedAt)
		delay := c.timing.rediscoverInterval
		if r.updateCustomResources(catalog) || len(catalog.failedGroups) > 0 {
			delay = unservedRetry.Next()
		} else {
			unservedRetry.Reset()
		}
		if !r.waitForChange(ctx, changed, delay) {
			return
		}
	}
}

// discover identifies the cluster and returns its kinds. It fails for any cluster but the bound one, whose cached kinds
// would otherwise be dropped.
func (r *watchManager) discover(ctx context.Context) (*catalog, error) {
	c := r.cluster
	catalog, err := c.catalogCache.get(ctx)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if errors.Is(err, errOtherCluster) {
		r.checkIdentity(ctx)
		return nil, err
	}
	if err != nil {
		c.reachability.recordFailure(err)
		return nil, err
	}

	c.reachability.recordSuccess()
	r.updateServerVersion(ctx)
	r.checkIdentity(ctx)
	if c.isOtherCluster() {
		return nil, errOtherCluster
	}
	return catalog, nil
}

// waitForChange blocks until the kinds need to be reconciled again. It returns false if ctx is canceled.
func (r *watchManager) waitForChange(ctx context.Context, changed <-chan struct{}, delay time.Duration) bool {
	c := r.cluster
	timer, identityTicker := time.NewTimer(delay), time.NewTicker(c.timing.identityCheckInterval)
	defer timer.Stop()
	defer identityTicker.Stop()
	for {
		select {
		case <-ctx.Done():
			return false
		case <-identityTicker.C:
			r.checkIdentity(ctx)
		case <-changed:
			return true
		case <-c.configChanged:
			return true
		case <-timer.C:
			c.catalogCache.invalidate()
			return true
		case <-c.rediscoverRequests:
			// Wait before rerunning discovery, because CRDs arrive in bursts and are served only after a short delay.
			if backoff.Sleep(ctx, c.timing.debounceDelay) != nil || c.rediscoverLimiter.Wait(ctx) != nil {
				return false
			}
			c.catalogCache.invalidate()
			return true
		}
	}
}

// requestRediscovery signals that the API server's kinds may have changed.
func (c *Cluster) requestRediscovery() {
	wake.Notify(c.rediscoverRequests)
}

// reconcile starts watches for the configured kinds that the API server serves, and stops all other watches. It sends
// the list of kinds to the sink before it starts any watch.
func (r *watchManager) reconcile(ctx context.Context, catalog *catalog) {
	r.ensureInfoWatches(ctx, catalog)
	candidates, ok := r.cluster.candidateKinds(catalog)
	if !ok {
		return
	}
	p := r.planWatches(catalog, candidates)
	if policy := r.cluster.cachePolicy(); policy != r.policy {
		r.stopKindWatches() // Restart all watches, because the new policy may change their filters and quotas.
		r.policy = policy
		r.logUncachedKinds(catalog, p)
	}
	for t, reason := range p.dropReasons {
		r.dropKind(t, reason)
	}
	for t, m := range p.kindsToWatch {
		if k, ok := r.watches[t]; ok && !isSameMapping(k.mapping, m) {
			k.stop() // Restart the watch, because the kind's preferred API version, plural name or scope has changed.
			delete(r.watches, t)
		}
	}
	types := slices.AppendSeq([]cats.Type{}, maps.Keys(p.kindsToWatch))
	slices.Sort(types)
	types = append(types, p.kindsWithFailedDiscovery...)
	if !slices.Equal(types, r.lastSentKinds) || r.lastSentKinds == nil {
		r.lastSentKinds = types
		r.sink.SetWatchedKinds(slices.Clone(types))
		r.cluster.mu.Lock()
		r.cluster.watchedKinds = types
		r.cluster.mu.Unlock()
	}
	r.reportPlan(p)
	r.updateNeededPermissions(catalog, p)
	standby := r.cluster.standby.Load()
	if standby {
		r.suspendKinds(p.kindsToWatch)
	}
	for t, m := range p.kindsToWatch {
		if k := r.watches[t]; k != nil && (standby || !k.suspended) {
			continue
		}
		delete(r.dropReasons, t)
		r.watches[t] = r.startWatch(ctx, &kindWatch{
			cluster:           r.cluster,
			sink:              r.sink,
			kind:              t,
			mapping:           m,
			namespaces:        r.namespacesFor(m),
			state:             r.cluster.stateForKind(t),
			denialGracePeriod: r.cluster.timing.denialGracePeriod,
			filter:            r.cluster.filter(),
			quota:             newCacheQuota(r.cluster.maxCachedResources(t)),
			eventExpirer:      newEventExpirer(t, r.cluster.timing.eventTTL),
		})
	}
}

// reportPlan passes the kinds that the account should cache to the list failures.
func (r *watchManager) reportPlan(p watchPlan) {
	namespacedKinds := 0
	for _, m := range p.kindsToWatch {
		if m.Scope.Name() == meta.RESTScopeNameNamespace {
			namespacedKinds++
		}
	}
	info := r.cluster.infoCollector
	info.update(func() {
		info.listFailures.namespacedKindCount = namespacedKinds
		info.listFailures.undiscoveredKinds = p.kindsWithFailedDiscovery
	})
}

// logUncachedKinds logs the kinds that the account includes but the cache policy does not.
func (r *watchManager) logUncachedKinds(catalog *catalog, p watchPlan) {
	for _, kindName := range r.cluster.account.Kinds {
		t := r.resolveCacheType(catalog, kindName)
		if p.kindsToWatch[t] == nil && p.dropReasons[t] == "" && !slices.Contains(p.kindsWithFailedDiscovery, t) {
			r.cluster.log.Info("kind is not cached", "kind", t, "reason",
				"the account includes the kind, but cache.policies in the bridge configuration does not")
		}
	}
}

// watchPlan sorts the configured kinds into the kinds to watch, the kinds to drop, and the kinds whose discovery
// failed.
type watchPlan struct {
	kindsToWatch map[cats.Type]*meta.RESTMapping
	// dropReasons maps each kind that cannot be watched to the reason.
	dropReasons map[cats.Type]string
	// kindsWithFailedDiscovery holds the kinds that may exist, but whose API group did not respond to discovery.
	kindsWithFailedDiscovery []cats.Type
}

func (r *watchManager) planWatches(catalog *catalog, candidates []kindCandidate) watchPlan {
	p := watchPlan{kindsToWatch: map[cats.Type]*meta.RESTMapping{}, dropReasons: map[cats.Type]string{}}
	selection := r.kindFilter(catalog, r.cluster.cachePolicy())
	for _, c := range candidates {
		mapping, err := catalog.cachedMapping(c.kindName)
		if err != nil {
			r.cluster.log.Error("cannot resolve kind", "kind", c.kindName, "error", err)
			continue
		}
		t := r.resolveCacheType(catalog, c.kindName)
		switch {
		case selection.excludes(t):
		case mapping == nil:
			switch k := r.watches[t]; {
			case k == nil && catalog.isPossiblyServed(t):
				p.kindsWithFailedDiscovery = append(p.kindsWithFailedDiscovery, t)
			case k == nil && c.requestedByName, k != nil && !catalog.failedGroups[k.mapping.GroupVersionKind.Group]:
				p.dropReasons[t] = "the API server does not serve this kind; the watch will start when the kind is available"
			}
		case r.unwatchableReason(catalog, mapping) != "":
			if c.requestedByName || r.watches[t] != nil {
				p.dropReasons[t] = r.unwatchableReason(catalog, mapping)
			}
		default:
			p.kindsToWatch[t] = mapping
		}
	}
	for t, k := range r.watches {
		switch {
		case p.kindsToWatch[t] != nil || p.dropReasons[t] != "":
		case catalog.failedGroups[k.mapping.GroupVersionKind.Group]:
			p.kindsToWatch[t] = k.mapping
		case r.policy != r.cluster.cachePolicy():
			p.dropReasons[t] = "the kind is no longer configured for caching"
		default:
			p.dropReasons[t] = "the API server no longer serves this kind"
		}
	}
	return p
}

// isPossiblyServed reports whether a kind that is missing from the catalog may still exist, because discovery failed
// for its API group. Clouddriver's name for a built-in kind does not include the API group. Such a kind may therefore
// exist if discovery failed for any built-in group.
func (c *catalog) isPossiblyServed(t cats.Type) bool {
	if group := apiGroupOf(t); group != "" {
		return c.failedGroups[group]
	}
	for group := range c.failedGroups {
		if apiGroupOf(cats.TypeOf(group+"/v1", "kind")) == "" {
			return true
		}
	}
	return false
}

func apiGroupOf(t cats.Type) string {
	_, group, _ := strings.Cut(string(t), ".")
	return group
}

func (r *watchManager) unwatchableReason(catalog *catalog, m *meta.RESTMapping) string {
	if r.cluster.account.OnlyNamespaced && m.Scope.Name() != meta.RESTScopeNameNamespace {
		return "the kind is cluster-scoped, and the account sets onlyNamespacedResources"
	}
	return catalog.unwatchableReason(m)
}

// dropKind stops the kind's watch, if it has one, and calls Sink.Drop. It does not call Sink.Drop again for a kind that
// was already dropped for the same reason.
func (r *watchManager) dropKind(t cats.Type, reason string) {
	if k, ok := r.watches[t]; ok {
		k.stop()
		delete(r.watches, t)
	} else if r.dropReasons[t] == reason {
		return
	}
	r.dropReasons[t] = reason
	r.cluster.stateForKind(t).setState("unknown", errors.New(reason))
	defer r.cluster.stateForKind(t).progress.markDropped()
	r.cluster.log.Info("kind is not watched", "kind", t, "reason", reason)
	r.sink.Drop(t, reason)
}

// resolveCacheType returns the type under which Clouddriver caches the named kind. It resolves the name through the
// catalog if the API server has the kind.
func (r *watchManager) resolveCacheType(catalog *catalog, kindName string) cats.Type {
	if m, err := catalog.cachedMapping(kindName); err == nil && m != nil {
		return cacheTypeOf(m)
	}
	return cats.ParseType(kindName)
}

func (r *watchManager) namespacesFor(mapping *meta.RESTMapping) []string {
	if len(r.cluster.account.Namespaces) == 0 || mapping.Scope.Name() != meta.RESTScopeNameNamespace {
		return []string{""}
	}
	return slices.Clone(r.cluster.account.Namespaces)
}

func (r *watchManager) startWatch(ctx context.Context, w *kindWatch) *watchHandle {
	ctx, cancel := context.WithCancel(ctx)
	k := &watchHandle{mapping: w.mapping, cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(k.done)
		w.run(ctx)
	}()
	return k
}

// stopKindWatches stops all watches except namespaceWatch and crdWatch.
func (r *watchManager) stopKindWatches() {
	var wg sync.WaitGroup
	for _, k := range r.watches {
		wg.Go(k.stop)
	}
	wg.Wait()
	clear(r.watches)
}

func (r *watchManager) stopAll() {
	r.stopKindWatches()
	var wg sync.WaitGroup
	for _, k := range []*watchHandle{r.namespaceWatch, r.crdWatch} {
		if k != nil {
			wg.Go(k.stop)
		}
	}
	wg.Wait()
}

// stateForKind returns the state of kind t, and creates it on first use.
func (c *Cluster) stateForKind(t cats.Type) *kindState {
	c.mu.Lock()
	defer c.mu.Unlock()
	s, ok := c.kindStates[t]
	if !ok {
		s = newKindState(t)
		c.kindStates[t] = s
	}
	return s
}
