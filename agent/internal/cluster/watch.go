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

// kindWatch lists and watches one kind, and passes its resources to the sink.
type kindWatch struct {
	cluster *Cluster
	sink    Sink
	kind    cats.Type
	mapping *meta.RESTMapping
	// namespaces lists the namespaces to watch. A single "" means all namespaces.
	namespaces   []string
	metadataOnly bool
	state        *kindState
	// denialGracePeriod is timingConfig.denialGracePeriod, or less for the watches that load the cluster info.
	denialGracePeriod time.Duration
	filter            resourceFilter
	quota             *cacheQuota
	eventExpirer      *eventExpirer
	eventCounter      prometheus.Counter

	// versionIndexes holds the versions that were delivered for each of namespaces. The map itself never changes.
	versionIndexes map[string]*versionIndex

	// denials records the 403 responses for each namespace. The key "" stands for the whole kind.
	denials     map[string]*accessDenial
	kindDropped bool
	// loggedAllForbidden prevents repeats of the warning that access to all kinds is forbidden.
	loggedAllForbidden bool
	// listProcessingTime is the time that the current list has spent decoding resources and passing them to the sink.
	listProcessingTime time.Duration
}

// run lists and watches the kind until ctx is canceled.
func (w *kindWatch) run(ctx context.Context) {
	defer w.cluster.infoCollector.setProblem(w.problemKey(), "")
	w.denials, w.eventCounter = map[string]*accessDenial{}, w.cluster.sharedState.metrics.eventCounter(w.kind)
	w.versionIndexes = newVersionIndexes(w.namespaces)
	retry := backoff.Backoff{BaseDelay: w.cluster.timing.retryDelay, MaxDelay: w.cluster.timing.maxRetryDelay}
	for ctx.Err() == nil {
		synced, err := w.listAndWatch(ctx)
		if ctx.Err() != nil {
			return
		}
		w.cluster.sharedState.metrics.observeWatchEnd(synced, err)
		if synced {
			retry.Reset()
		}
		wait := retry.Next()
		var watchErr *watchForbiddenError
		switch {
		case errors.Is(err, errResourceVersionExpired):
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

// handleFailure records why the kind is not being updated. A response that exceeds a size or depth limit is reported as
// an account problem immediately. Any other error counts as a failure to reach the API server.
func (w *kindWatch) handleFailure(err error) {
	w.state.setState("waiting", err)
	if errors.Is(err, kubejson.ErrTooLarge) || errors.Is(err, kubejson.ErrTooDeep) ||
		errors.Is(err, transport.ErrBodyTooLarge) {
		w.cluster.infoCollector.setProblem(w.problemKey(), fmt.Sprintf("kind %s cannot be cached: %s", w.kind, err))
		return
	}
	w.cluster.reachability.recordFailure(err)
}

// problemKey returns the kind's key in infoCollector.problems.
func (w *kindWatch) problemKey() string { return "kind " + string(w.kind) }

// isKindNotServed reports whether err means that the API server does not serve the kind.
func isKindNotServed(err error) bool {
	return apierrors.IsNotFound(err) || apierrors.IsMethodNotSupported(err) || apierrors.IsNotAcceptable(err)
}

var (
	// errAccessGranted triggers a relist when a forbidden namespace becomes accessible.
	errAccessGranted = errors.New("a previously denied namespace is now accessible")
	// errRefillNeeded triggers a relist when a kind falls below its cacheQuota, so that a resource that was skipped
	// earlier can be cached.
	errRefillNeeded = errors.New("the cache is below its limit again, so skipped resources must be reloaded")
)

// listAndWatch lists the kind and watches it until a relist is needed. synced reports whether the list completed and
// all watches started.
func (w *kindWatch) listAndWatch(ctx context.Context) (synced bool, err error) {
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
	currentTransport := w.cluster.connection.transports.current.Load()
	g, ctx := errgroup.WithContext(ctx)
	var pendingWatches, becameSynced atomic.Int64
	pendingWatches.Store(int64(len(versions)))
	for namespace, version := range versions {
		src := w.newListWatcher(client, namespace)
		w.state.progress.setRevision(namespace, version)
		first := true
		onStart := func() {
			w.cluster.reachability.recordSuccess()
			if first && pendingWatches.Add(-1) == 0 {
				becameSynced.Store(1)
				w.state.markSynced()
				w.state.setLastSyncedListWatcher(src)
				w.cluster.setCredentialsProblem(currentTransport, "")
				w.cluster.infoCollector.setProblem(w.problemKey(), "")
				w.sink.MarkSynced(w.kind)
				w.state.progress.markSynced(listStartedAt)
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
	if w.eventExpirer != nil {
		g.Go(func() error {
			return w.eventExpirer.run(ctx, func(path string) error { return w.removePath(ctx, path) })
		})
	}
	if w.quota != nil {
		g.Go(func() error { return w.waitForRefill(ctx) })
	}
	err = g.Wait()
	if becameSynced.Load() == 0 {
		return false, err
	}
	w.clearDenial("", true)
	for namespace := range versions {
		w.clearDenial(namespace, true)
	}
	return true, err
}

// waitForRefill returns errRefillNeeded after a quota slot is freed and refillDelay has passed.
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

func (w *kindWatch) newListWatcher(client *rest.RESTClient, namespace string) *listWatcher {
	return &listWatcher{client: client, mapping: w.mapping, namespace: namespace, metadataOnly: w.metadataOnly}
}

// maxConsecutiveServerErrors is the number of consecutive server errors on a watch that triggers a relist.
const maxConsecutiveServerErrors = 3

// watchLoop watches from version and resumes whenever the watch ends. It returns when a relist is needed.
func (w *kindWatch) watchLoop(ctx context.Context, src *listWatcher, version string, onStart func()) error {
	retry := backoff.Backoff{BaseDelay: w.cluster.timing.retryDelay, MaxDelay: w.cluster.timing.maxRetryDelay}
	defer w.registerForChecks(ctx, src.namespace, version)()
	index := w.versionIndexes[src.namespace]
	serverErrors := 0
	onProgress := func(revision string) {
		index.setRevision(revision)
		w.state.markRecovered()
		w.state.progress.setRevision(src.namespace, revision)
	}
	for {
		before := version
		var err error
		version, err = src.watch(ctx, version, onStart, onProgress, func(e watchEvent) (string, error) {
			w.eventCounter.Inc()
			index.beginEvent()
			defer index.endEvent()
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
			w.cluster.infoCollector.setProblem(w.problemKey(), "")
		case isForbidden(err):
			return &watchForbiddenError{src.namespace, err}
		case errors.Is(err, errResourceVersionExpired), isKindNotServed(err):
			return err
		case errors.As(err, &status):
			serverErrors++
			if serverErrors >= maxConsecutiveServerErrors && status.Status().Code != http.StatusTooManyRequests {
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

// cacheTypeOf returns the type under which Clouddriver caches the kind of m.
func cacheTypeOf(m *meta.RESTMapping) cats.Type {
	apiVersion, kind := m.GroupVersionKind.ToAPIVersionAndKind()
	return cats.TypeOf(apiVersion, kind)
}

// unwatchableReason returns why a kind cannot be watched, or "" if it can.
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
