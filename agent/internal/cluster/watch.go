package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/rest"

	"github.com/fairlead/fairlead/agent/internal/cluster/kubejson"
	"github.com/fairlead/fairlead/agent/internal/cluster/transport"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/proto/cats"
)

// timing holds the waits of watching, which tests shorten.
type timing struct {
	// retry is the first pause after a failure, maximumRetry the longest one.
	retryDelay, maxRetryDelay time.Duration
	// deniedFor is how long a kind must stay forbidden before it is dropped: an API server that starts forbids
	// everything for a moment, until it has read its roles.
	denialGracePeriod time.Duration
	// deniedRetry is the pause before a dropped kind is tried again.
	denialRetryInterval time.Duration
	// settle is how long to wait after an event about definitions, because they come in swarms.
	debounceDelay time.Duration
	// rediscover is how often discovery is read again without a reason.
	rediscoverInterval time.Duration
	// slotWait is how long a listing waits for its turn among all accounts; slow accounts must not stop others.
	listSlotTimeout time.Duration
	// eventsFor is how long Events are cached.
	eventTTL time.Duration
	// refill is the pause before a kind is listed again of which an object left that was cached while others were not
	// (quota).
	refillDelay time.Duration
	// recognise is how often it is looked whether the cluster still is the same.
	identityCheckInterval time.Duration
	// reask is the pause before the API server is asked again whether it takes the credentials, maximumReask the
	// longest one while it does not.
	authCheckDelay, maxAuthCheckDelay time.Duration
	// late is how long a watch may take to reach the API server's revision before its kind is listed again.
	catchUpTimeout time.Duration
}

func defaultTiming() timing {
	return timing{
		retryDelay: 500 * time.Millisecond, maxRetryDelay: 30 * time.Second,
		denialGracePeriod: 30 * time.Second, denialRetryInterval: 2 * time.Minute,
		debounceDelay: 300 * time.Millisecond, rediscoverInterval: 30 * time.Minute, listSlotTimeout: 30 * time.Second,
		eventTTL: 2 * time.Hour, refillDelay: time.Minute, identityCheckInterval: time.Minute,
		authCheckDelay: 2 * time.Second, maxAuthCheckDelay: 30 * time.Second, catchUpTimeout: 3 * time.Second,
	}
}

// kindWatch keeps one kind up to date.
type kindWatch struct {
	cluster *Cluster
	sink    Sink
	kind    cats.Type
	mapping *meta.RESTMapping
	// namespaces to watch; one "" for all.
	namespaces   []string
	metadataOnly bool
	state        *kindState
	// deniedFor is timing.deniedFor, or less for what others wait for.
	denialGracePeriod time.Duration
	filter            filter
	quota             *quota
	expiry            *eventExpiry
	eventCounter      prometheus.Counter

	// denied counts refusals by namespace ("": the whole kind).
	denials map[string]*denial
	dropped bool
	// kept: the kind is forbidden as all are, which was said.
	loggedAllForbidden bool
	// handing is how long the sink took for what a listing has put so far.
	sinkTime time.Duration
}

// run lists and watches until ctx ends.
func (w *kindWatch) run(ctx context.Context) {
	defer w.cluster.facts.setProblem(w.problemKey(), "")
	w.denials, w.eventCounter = map[string]*denial{}, w.cluster.shared.metrics.eventCounter(w.kind)
	retry := backoff.Backoff{Base: w.cluster.timing.retryDelay, Maximum: w.cluster.timing.maxRetryDelay}
	for ctx.Err() == nil {
		live, err := w.listAndWatch(ctx)
		if ctx.Err() != nil {
			return
		}
		w.cluster.shared.metrics.observeWatchEnd(live, err)
		if live {
			retry.Reset()
		}
		wait := retry.Next()
		var watchErr *watchForbiddenError
		switch {
		case errors.Is(err, errVersionExpired):
			w.state.markRelisting("the resource version expired")
		case errors.Is(err, errAccessGranted), errors.Is(err, errRefillNeeded):
			wait = 0
		case errors.Is(err, errWatchBehind):
			w.state.markRelisting("the watch fell behind")
			wait = 0
		case errors.As(err, &watchErr) && watchErr.namespace != "" && len(w.namespaces) > 1:
			w.recordDenial(watchErr.namespace, err, true)
		case isForbidden(err):
			wait = w.handleForbidden(ctx, err, watchErr != nil, wait)
		case isKindNotServed(err):
			w.state.setState("gone", err)
			w.cluster.requestRediscovery()
		default:
			w.handleFailure(err)
			w.cluster.log.Warn("relisting kind", "kind", w.kind, "error", err, "wait", wait)
		}
		if backoff.Sleep(ctx, wait) != nil {
			return
		}
	}
}

// broke notes why the kind stands still. An answer that cannot be read is one: it is the account's problem by itself,
// and stays so.
func (w *kindWatch) handleFailure(err error) {
	w.state.setState("waiting", err)
	if errors.Is(err, kubejson.ErrTooLarge) || errors.Is(err, kubejson.ErrTooDeep) ||
		errors.Is(err, transport.ErrBodyTooLarge) {
		w.cluster.facts.setProblem(w.problemKey(), fmt.Sprintf("kind %s cannot be cached: %s", w.kind, err))
		return
	}
	w.cluster.reachability.recordFailure(err)
}

// of names the kind among the problems of the account.
func (w *kindWatch) problemKey() string { return "kind " + string(w.kind) }

// gone tells that the API server does not have the kind (any more).
func isKindNotServed(err error) bool {
	return apierrors.IsNotFound(err) || apierrors.IsMethodNotSupported(err) || apierrors.IsNotAcceptable(err)
}

var (
	// errPermitted: a namespace that was forbidden is not any more.
	errAccessGranted = errors.New("a previously denied namespace is now accessible")
	// errRefill: an object left, and another one that was left out takes its place.
	errRefillNeeded = errors.New("the cache is below its limit again, so skipped resources must be reloaded")
)

// generation lists the kind and watches it until a watch cannot go on. live: the listing was completed.
func (w *kindWatch) listAndWatch(ctx context.Context) (live bool, err error) {
	client, err := newInventoryClient(ctx, w.cluster.connection)
	if err != nil {
		return false, err
	}
	if len(w.namespaces) == 1 {
		if err := w.checkWatchDenial(ctx, client, "", w.namespaces[0]); err != nil {
			return false, err
		}
	}
	versions, listStartedAt, err := w.listAll(ctx, client)
	if err != nil {
		return false, err
	}
	route := w.cluster.connection.routes.current.Load()
	g, ctx := errgroup.WithContext(ctx)
	var pendingWatches, becameLive atomic.Int64
	pendingWatches.Store(int64(len(versions)))
	for namespace, version := range versions {
		src := w.newSource(client, namespace)
		w.state.progress.setRevision(namespace, version)
		first := true
		onStart := func() {
			w.cluster.reachability.recordSuccess()
			if first && pendingWatches.Add(-1) == 0 {
				becameLive.Store(1)
				w.state.markLive()
				w.state.setLiveSource(src)
				w.cluster.setCredentialsProblem(route, "")
				w.cluster.facts.setProblem(w.problemKey(), "")
				w.sink.Live(w.kind)
				w.state.progress.markLive(listStartedAt)
			}
			first = false
		}
		g.Go(func() error { return w.watchLoop(ctx, src, version, onStart) })
	}
	if len(versions) < len(w.namespaces) {
		g.Go(func() error { return w.pollDeniedNamespaces(ctx, client, versions) })
	}
	g.Go(func() error {
		select {
		case <-w.state.progress.relistRequests:
			return errWatchBehind
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	})
	if w.expiry != nil {
		g.Go(func() error { return w.expiry.run(ctx, func(path string) error { return w.removePath(ctx, path) }) })
	}
	if w.quota != nil {
		g.Go(func() error { return w.waitForRefill(ctx) })
	}
	err = g.Wait()
	if becameLive.Load() == 0 {
		return false, err
	}
	w.clearDenial("", true)
	for namespace := range versions {
		w.clearDenial(namespace, true)
	}
	return true, err
}

// refill ends a generation when objects are to be listed that were left out.
func (w *kindWatch) waitForRefill(ctx context.Context) error {
	select {
	case <-w.quota.refillRequests:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if backoff.Sleep(ctx, w.cluster.timing.refillDelay) != nil {
		return context.Cause(ctx)
	}
	return errRefillNeeded
}

func (w *kindWatch) newSource(client *rest.RESTClient, namespace string) *source {
	return &source{client: client, mapping: w.mapping, namespace: namespace, metadataOnly: w.metadataOnly}
}

// listAll lists every namespace and returns the states that watches go on from. A namespace that stays forbidden is
// left out. asked is when the first one began.
func (w *kindWatch) listAll(ctx context.Context, client *rest.RESTClient) (versions map[string]string,
	listStartedAt time.Time, err error) {
	release, err := w.cluster.acquireListSlot(ctx)
	if err != nil {
		return nil, listStartedAt, err
	}
	defer release()
	w.cluster.shared.AddActiveLists(1)
	defer w.cluster.shared.AddActiveLists(-1)
	listStartedAt, w.sinkTime = time.Now(), 0
	began := false
	begin := func() {
		w.cluster.reachability.recordSuccess()
		if !began {
			began, w.dropped, w.loggedAllForbidden = true, false, false
			w.state.markListing()
			w.quota.reset()
			w.state.progress.beginList()
			w.sink.Begin(w.kind)
		}
	}
	versions = map[string]string{}
	objects := 0
	var deniedErr error
	for _, namespace := range w.namespaces {
		if len(w.namespaces) > 1 {
			if deniedErr = w.checkWatchDenial(ctx, client, namespace, namespace); deniedErr != nil {
				continue
			}
		}
		version, count, err := w.newSource(client, namespace).list(ctx, begin, func(raw []byte) error {
			return w.handleListItem(ctx, raw)
		})
		if isForbidden(err) && len(w.namespaces) > 1 {
			deniedErr = err
			if w.recordDenial(namespace, err, false).isPersistent(w.denialGracePeriod) {
				continue
			}
		}
		if err != nil {
			return nil, listStartedAt, err
		}
		w.clearDenial(namespace, false)
		versions[namespace] = version
		objects += count
	}
	if len(versions) == 0 {
		return nil, listStartedAt, deniedErr
	}
	w.clearDenial("", false)
	w.state.recordList(objects, w.deniedNamespaces(), time.Since(listStartedAt)-w.sinkTime)
	return versions, listStartedAt, nil
}

// maximumServerErrors is how often in a row the API server may fail a watch before the kind is listed again.
const maxServerErrors = 3

// follow keeps a watch running from a state on. It returns when only a new listing helps.
func (w *kindWatch) watchLoop(ctx context.Context, src *source, version string, onStart func()) error {
	retry := backoff.Backoff{Base: w.cluster.timing.retryDelay, Maximum: w.cluster.timing.maxRetryDelay}
	serverErrors := 0
	onProgress := func(revision string) {
		w.state.markRecovered()
		w.state.progress.setRevision(src.namespace, revision)
	}
	for {
		before := version
		var err error
		version, err = src.watch(ctx, version, onStart, onProgress, func(e watchEvent) (string, error) {
			w.eventCounter.Inc()
			return w.handleEvent(ctx, e)
		})
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if version != before {
			retry.Reset()
			serverErrors = 0
		}
		var status apierrors.APIStatus
		switch {
		case err == nil:
			w.state.recordResume()
			w.state.markRecovered()
			w.cluster.facts.setProblem(w.problemKey(), "")
		case isForbidden(err):
			return &watchForbiddenError{src.namespace, err}
		case errors.Is(err, errVersionExpired), isKindNotServed(err):
			return err
		case errors.As(err, &status):
			serverErrors++
			if serverErrors >= maxServerErrors && status.Status().Code != http.StatusTooManyRequests {
				return err
			}
			w.state.setState("waiting", err)
		case errors.As(err, new(*sinkError)):
			return err
		default:
			w.handleFailure(err)
		}
		if backoff.Sleep(ctx, retry.Next()) != nil {
			return context.Cause(ctx)
		}
	}
}

// sinkError says that the sink did not take something.
type sinkError struct{ err error }

func (e *sinkError) Error() string { return fmt.Sprintf("process resource: %v", e.err) }
func (e *sinkError) Unwrap() error { return e.err }

// takeListed hands an object of a listing on. It waits for room before it decodes: else each listing that waits holds a
// decoded object and a decoder of its own, whose strings have left the processor's cache when it goes on.
func (w *kindWatch) handleListItem(ctx context.Context, raw []byte) error {
	defer func(start time.Time) { w.sinkTime += time.Since(start) }(time.Now())
	if sink, ok := w.sink.(BoundedSink); ok {
		if err := sink.WaitForCapacity(ctx); err != nil {
			return &sinkError{err}
		}
	}
	_, err := w.handleEvent(ctx, watchEvent{raw: raw})
	return err
}

// take hands one object on, and returns its state. An object that cannot be read is left out and counted: it must not
// stop the others.
func (w *kindWatch) handleEvent(ctx context.Context, e watchEvent) (version string, err error) {
	kubejson.LendForInventory(e.raw, w.mapping.GroupVersionKind, func(object map[string]any, decodeErr error) {
		if decodeErr != nil {
			w.recordSkipped(decodeErr)
			return
		}
		version, err = w.handleObject(ctx, e.deleted, object)
	})
	return version, err
}

func (w *kindWatch) handleObject(ctx context.Context, deleted bool, object map[string]any) (string, error) {
	if w.metadataOnly {
		object["apiVersion"], object["kind"] = w.mapping.GroupVersionKind.ToAPIVersionAndKind()
	}
	metadata, _ := object["metadata"].(map[string]any)
	version, _ := metadata["resourceVersion"].(string)
	key, err := cats.KeyOf(object)
	if err != nil {
		w.recordSkipped(err)
		return version, nil
	}
	path := key.Path()
	included := w.metadataOnly || w.filter.includes(object)
	switch {
	case deleted, !included && w.filter.onlyManaged, included && !w.expiry.track(path, object, time.Now()):
		return version, w.remove(ctx, path, key)
	case included:
		return version, w.put(ctx, path, object)
	}
	return version, nil
}

// put hands an object on, if there is room for it among those of its kind.
func (w *kindWatch) put(ctx context.Context, path string, object map[string]any) error {
	admitted, evicted := w.quota.admit(path)
	if evicted != "" {
		if err := w.removePath(ctx, evicted); err != nil {
			return err
		}
	}
	if !admitted {
		return nil
	}
	if err := w.sink.Put(ctx, object); err != nil {
		return &sinkError{err}
	}
	return nil
}

// leaveAt is leave for what remembers only paths.
func (w *kindWatch) removePath(ctx context.Context, path string) error {
	key, err := cats.PathKey(w.kind, path)
	if err != nil {
		return nil //nolint:nilerr // it came from a key
	}
	return w.remove(ctx, path, key)
}

// leave takes an object out, which may not have been there.
func (w *kindWatch) remove(ctx context.Context, path string, key cats.Key) error {
	w.quota.remove(path)
	w.expiry.untrack(path)
	if err := w.sink.Delete(ctx, key); err != nil {
		return &sinkError{err}
	}
	return nil
}

func (w *kindWatch) recordSkipped(err error) {
	w.cluster.shared.metrics.skipped.Inc()
	if w.state.recordSkipped(err) {
		w.cluster.log.Error("skipping a resource that cannot be decoded", "kind", w.kind, "error", err)
	}
}

// typeOf is the table type of a mapping.
func typeOf(m *meta.RESTMapping) cats.Type {
	apiVersion, kind := m.GroupVersionKind.ToAPIVersionAndKind()
	return cats.TypeOf(apiVersion, kind)
}

// watchable says why a kind cannot be watched; "" if it can.
func (c *catalog) unwatchableReason(m *meta.RESTMapping) string {
	r, ok := c.resource(m.Resource)
	if !ok {
		return "the kind is missing from API discovery"
	}
	for _, verb := range []string{"list", "watch"} {
		if !slices.Contains(r.Verbs, verb) {
			return "the API server does not support the verb " + verb + " for this kind; supported verbs: " + strings.Join(r.Verbs, ", ")
		}
	}
	return ""
}
