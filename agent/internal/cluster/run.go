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

// Run hands what is in the cluster to the sink until ctx ends. It returns when everything that it started has ended;
// the error is nil then.
func (c *Cluster) Run(ctx context.Context, sink Sink) error {
	defer c.connection.routes.CloseIdleConnections()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { c.facts.run(ctx, sink, c.timing.settle); return nil })
	g.Go(func() error { c.keepAsking(ctx); return nil })
	g.Go(func() error {
		r := &running{cluster: c, sink: sink, kinds: map[cats.Type]*runningKind{}, dropped: map[cats.Type]string{}}
		r.loop(ctx)
		return nil
	})
	return g.Wait()
}

// running decides which kinds are watched. It belongs to one goroutine.
type running struct {
	cluster *Cluster
	sink    Sink
	kinds   map[cats.Type]*runningKind
	// dropped: why a kind is not watched, as the sink was told; told: the kinds that it was told are.
	dropped map[cats.Type]string
	told    []cats.Type
	// revision of the cluster's state when it was recognised last.
	revision uint64
	// policy that the kinds are watched by.
	policy *linkv1.CachePolicy
	// namespaces and definitions feed facts.
	namespaces, definitions *runningKind
}

type runningKind struct {
	mapping *meta.RESTMapping
	// rests: it is wanted, and not watched for now.
	rests  bool
	cancel context.CancelFunc
	ended  chan struct{}
}

func (r *runningKind) stop() {
	r.cancel()
	<-r.ended
}

// loop reads discovery, starts and stops watches accordingly, and waits for a reason to do so again.
func (r *running) loop(ctx context.Context) {
	defer r.stopAll()
	c := r.cluster
	retry := backoff.Backoff{Base: c.timing.retry, Maximum: c.timing.maximumRetry}
	unserved := backoff.Backoff{Base: c.timing.retry, Maximum: time.Minute}
	for {
		asked, changed := time.Now(), c.kinds.change()
		catalog, err := c.kinds.get(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			c.reach.failed(err)
			wait := retry.Next()
			c.log.Warn("API discovery failed", "server", c.connection.server, "error", err,
				"wait", wait)
			select {
			case <-ctx.Done():
				return
			case <-time.After(wait):
			case <-c.decided: // somebody may wait for the end of a rest
			}
			continue
		}
		retry.Reset()
		c.reach.succeeded()
		r.readVersion(ctx)
		r.recognise(ctx)
		r.reconcile(ctx, catalog)
		c.looked.live(asked)
		again := c.timing.rediscover
		if r.readDefinitions(catalog) || len(catalog.failed) > 0 {
			again = unserved.Next()
		} else {
			unserved.Reset()
		}
		if !r.wait(ctx, changed, again) {
			return
		}
	}
}

// wait returns when there is a reason to look at the kinds again; false: ctx ended.
func (r *running) wait(ctx context.Context, changed <-chan struct{}, again time.Duration) bool {
	c := r.cluster
	timer, look := time.NewTimer(again), time.NewTicker(c.timing.recognise)
	defer timer.Stop()
	defer look.Stop()
	for {
		select {
		case <-ctx.Done():
			return false
		case <-look.C:
			r.recognise(ctx)
		case <-changed:
			return true
		case <-c.decided:
			return true
		case <-timer.C:
			c.kinds.invalidate()
			return true
		case <-c.poked:
			// Definitions come in swarms, and are served a moment after they were made.
			if backoff.Sleep(ctx, c.timing.settle) != nil || c.pokes.Wait(ctx) != nil {
				return false
			}
			c.kinds.invalidate()
			return true
		}
	}
}

// kindsChanged says that the API server may have other kinds than before.
func (c *Cluster) kindsChanged() {
	wake.Up(c.poked)
}

// reconcile starts what is wanted and there, and stops what is not there any more. The sink is told the kinds before
// any of them begins.
func (r *running) reconcile(ctx context.Context, catalog *catalog) {
	r.ensureFacts(ctx, catalog)
	candidates, ok := r.cluster.candidates(catalog)
	if !ok {
		return
	}
	p := r.plan(catalog, candidates)
	if policy := r.cluster.cachePolicy(); policy != r.policy {
		r.stopKinds() // filters and bounds are others now
		r.policy = policy
		r.reportUncached(catalog, p)
	}
	for t, why := range p.drop {
		r.drop(t, why)
	}
	for t, m := range p.watch {
		if k, ok := r.kinds[t]; ok && k.mapping.Resource != m.Resource {
			k.stop() // another version is preferred now
			delete(r.kinds, t)
		}
	}
	types := slices.AppendSeq([]cats.Type{}, maps.Keys(p.watch))
	slices.Sort(types)
	types = append(types, p.unknown...)
	if !slices.Equal(types, r.told) || r.told == nil {
		r.told = types
		r.sink.Watches(slices.Clone(types))
		r.cluster.mu.Lock()
		r.cluster.watched = types
		r.cluster.mu.Unlock()
	}
	rests := r.cluster.rests.Load()
	if rests {
		r.restKinds(p.watch)
	}
	for t, m := range p.watch {
		if k := r.kinds[t]; k != nil && (rests || !k.rests) {
			continue
		}
		delete(r.dropped, t)
		r.kinds[t] = r.start(ctx, &kindWatch{
			cluster:    r.cluster,
			sink:       r.sink,
			kind:       t,
			mapping:    m,
			namespaces: r.namespacesFor(m),
			state:      r.cluster.stateOf(t),
			deniedFor:  r.cluster.timing.deniedFor,
			filter:     r.cluster.filter(),
			quota:      newQuota(r.cluster.maximumOf(t)),
			ages:       newAges(t, r.cluster.timing.eventsFor),
		})
	}
}

// reportUncached says which kinds the account names in vain.
func (r *running) reportUncached(catalog *catalog, p plan) {
	for _, token := range r.cluster.account.Kinds {
		t := r.typeOf(catalog, token)
		if p.watch[t] == nil && p.drop[t] == "" && !slices.Contains(p.unknown, t) {
			r.cluster.log.Info("kind is not cached", "kind", t, "reason",
				"the account includes the kind, but cache.policies in the bridge configuration does not")
		}
	}
}

// plan is what discovery makes of the kinds that are wanted.
type plan struct {
	watch map[cats.Type]*meta.RESTMapping
	// drop: why a kind cannot be watched.
	drop map[cats.Type]string
	// unknown kinds belong to a group whose server did not answer: they may be there.
	unknown []cats.Type
}

func (r *running) plan(catalog *catalog, candidates []candidate) plan {
	p := plan{watch: map[cats.Type]*meta.RESTMapping{}, drop: map[cats.Type]string{}}
	narrowing := r.narrowing(catalog)
	for _, c := range candidates {
		mapping, err := catalog.named(c.token)
		if err != nil {
			r.cluster.log.Error("cannot resolve kind", "kind", c.token, "error", err)
			continue
		}
		t := r.typeOf(catalog, c.token)
		switch {
		case narrowing.leavesOut(t):
		case mapping == nil:
			switch k := r.kinds[t]; {
			case k == nil && catalog.mayHave(t):
				p.unknown = append(p.unknown, t)
			case k == nil && c.asked, k != nil && !catalog.failed[k.mapping.GroupVersionKind.Group]:
				p.drop[t] = "the API server does not serve this kind; the watch will start when the kind is available"
			}
		case r.unwatchable(catalog, mapping) != "":
			if c.asked || r.kinds[t] != nil {
				p.drop[t] = r.unwatchable(catalog, mapping)
			}
		default:
			p.watch[t] = mapping
		}
	}
	for t, k := range r.kinds {
		switch {
		case p.watch[t] != nil || p.drop[t] != "":
		case catalog.failed[k.mapping.GroupVersionKind.Group]:
			p.watch[t] = k.mapping
		case r.policy != r.cluster.cachePolicy():
			p.drop[t] = "the kind is no longer configured for caching"
		default:
			p.drop[t] = "the API server no longer serves this kind"
		}
	}
	return p
}

// mayHave tells that a kind which discovery does not show may be there all the same, because its group did not answer.
// Native kinds have names without a group, so it may be any native one.
func (c *catalog) mayHave(t cats.Type) bool {
	if group := groupOf(t); group != "" {
		return c.failed[group]
	}
	for group := range c.failed {
		if groupOf(cats.TypeOf(group+"/v1", "kind")) == "" {
			return true
		}
	}
	return false
}

func groupOf(t cats.Type) string {
	_, group, _ := strings.Cut(string(t), ".")
	return group
}

func (r *running) unwatchable(catalog *catalog, m *meta.RESTMapping) string {
	if r.cluster.account.OnlyNamespaced && m.Scope.Name() != meta.RESTScopeNameNamespace {
		return "the kind is cluster-scoped, and the account sets onlyNamespacedResources"
	}
	return catalog.watchable(m)
}

// drop ends a kind's watch, if there is one, and says so once.
func (r *running) drop(t cats.Type, why string) {
	if k, ok := r.kinds[t]; ok {
		k.stop()
		delete(r.kinds, t)
	} else if r.dropped[t] == why {
		return
	}
	r.dropped[t] = why
	r.cluster.stateOf(t).fail("unknown", errors.New(why))
	defer r.cluster.stateOf(t).progress.drop()
	r.cluster.log.Info("kind is not watched", "kind", t, "reason", why)
	r.sink.Drop(t, why)
}

// typeOf is the type of a token, resolved if the API server has it.
func (r *running) typeOf(catalog *catalog, token string) cats.Type {
	if m, err := catalog.named(token); err == nil && m != nil {
		return typeOf(m)
	}
	return cats.ParseType(token)
}

func (r *running) namespacesFor(mapping *meta.RESTMapping) []string {
	if len(r.cluster.account.Namespaces) == 0 || mapping.Scope.Name() != meta.RESTScopeNameNamespace {
		return []string{""}
	}
	return slices.Clone(r.cluster.account.Namespaces)
}

func (r *running) start(ctx context.Context, w *kindWatch) *runningKind {
	ctx, cancel := context.WithCancel(ctx)
	k := &runningKind{mapping: w.mapping, cancel: cancel, ended: make(chan struct{})}
	go func() {
		defer close(k.ended)
		w.run(ctx)
	}()
	return k
}

// stopKinds ends all watches but those that feed facts.
func (r *running) stopKinds() {
	var all sync.WaitGroup
	for _, k := range r.kinds {
		all.Go(k.stop)
	}
	all.Wait()
	clear(r.kinds)
}

func (r *running) stopAll() {
	r.stopKinds()
	var all sync.WaitGroup
	for _, k := range []*runningKind{r.namespaces, r.definitions} {
		if k != nil {
			all.Go(k.stop)
		}
	}
	all.Wait()
}

// stateOf returns the status of a kind, made at first use.
func (c *Cluster) stateOf(t cats.Type) *kindState {
	c.mu.Lock()
	defer c.mu.Unlock()
	s, ok := c.states[t]
	if !ok {
		s = newKindState(t)
		c.states[t] = s
	}
	return s
}

// takeTurn waits for a listing's turn: two at a time for one account, so many a second for one API server, however many
// accounts it has, and a bounded number for all. Waiting for the latter ends after a while, because accounts whose
// servers are slow must not stop the others.
func (c *Cluster) takeTurn(ctx context.Context) (release func(), err error) {
	select {
	case c.lists <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	patience := time.NewTimer(c.timing.slotWait)
	defer patience.Stop()
	if err := c.server.starts.Wait(ctx); err != nil {
		<-c.lists
		return nil, context.Cause(ctx)
	}
	select {
	case c.shared.lists <- struct{}{}:
		return func() { <-c.shared.lists; <-c.lists }, nil
	case <-patience.C:
		return func() { <-c.lists }, nil
	case <-ctx.Done():
		<-c.lists
		return nil, context.Cause(ctx)
	}
}
