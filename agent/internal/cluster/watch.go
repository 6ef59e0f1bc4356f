package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/rest"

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

	// scopes has one entry for each of the namespaces.
	scopes      []*namespaceScope
	kindDropped bool
	// watchWorked is set once a watch of the current syncRound has delivered an event or stayed open.
	watchWorked atomic.Bool
	// loggedAllForbidden prevents repeats of the warning that access to all kinds is forbidden.
	loggedAllForbidden bool
}

// run lists and watches the kind until ctx is canceled.
func (w *kindWatch) run(ctx context.Context) {
	signals, resource := &w.cluster.retrySignals, w.mapping.Resource.GroupResource()
	followsWrites := slices.Contains(cats.DefaultTypes(), w.kind)
	signal := signals.add("", resource, followsWrites)
	for _, namespace := range w.namespaces {
		w.scopes = append(w.scopes, &namespaceScope{namespace: namespace, listBackoff: w.newBackoff(),
			retrySignal: signals.add(namespace, resource, followsWrites)})
	}
	defer func() {
		signals.remove(signal)
		for _, scope := range w.scopes {
			signals.remove(scope.retrySignal)
			w.clearFailure(scope.namespace)
		}
	}()
	w.eventCounter = w.cluster.sharedState.metrics.eventCounter(w.kind)
	w.versionIndexes = newVersionIndexes(w.namespaces)
	retry := w.newBackoff()
	for {
		signal.reset()
		synced, err := w.listAndWatch(ctx)
		if ctx.Err() != nil {
			return
		}
		w.cluster.sharedState.metrics.observeWatchEnd(synced, err)
		// A complete list alone must not reset the backoff, or a watch that always fails would cause constant lists.
		if w.watchWorked.Swap(false) && synced {
			retry.Reset()
		}
		switch {
		case errors.Is(err, errRefillNeeded):
			continue
		case errors.Is(err, errWatchBehind):
			w.state.markRelisting("the watch fell behind")
			continue
		case errors.Is(err, errResourceVersionExpired):
			w.state.markRelisting("the resource version expired")
		case errors.Is(err, errNamespaceChanged):
		case isForbidden(err):
			w.handleForbidden(ctx, err)
		case isKindNotServed(err):
			w.state.setState("gone", err)
			w.reportKindFailure(err)
			w.cluster.requestRediscovery()
		case errors.As(err, new(*sinkError)):
			w.state.setState("waiting", err)
			w.cluster.log.Warn("relisting kind", "kind", w.kind, "error", err)
		}
		delay := w.nextRetryDelay(&retry, err, w.kindDropped && isForbidden(err))
		w.cluster.log.Debug("waiting to list again", "kind", w.kind, "delay", delay)
		if signal.sleep(ctx, delay, err) != nil {
			return
		}
	}
}

// handleFailure records why the kind is not being updated in namespace.
func (w *kindWatch) handleFailure(ctx context.Context, namespace string, err error) {
	w.state.setState("waiting", err)
	if apierrors.IsUnauthorized(err) {
		return // The check of the credentials reports this failure for the whole account.
	}
	isReachable := w.cluster.checkReachability(ctx, err)
	if ctx.Err() != nil {
		return
	}
	cause := causeRequestFailed
	if isReachable {
		cause = classifyFailure(err)
	}
	if w.reportFailure(namespace, cause, err) {
		w.cluster.log.Warn("cannot list or watch kind; retrying", "kind", w.kind, "namespace", namespace, "error", err)
	}
}

// reportKindFailure records that the kind cannot be listed or watched in any namespace.
func (w *kindWatch) reportKindFailure(err error) {
	for _, namespace := range w.namespaces {
		w.reportFailure(namespace, classifyFailure(err), err)
	}
}

// isKindNotServed reports whether err means that the API server does not serve the kind.
func isKindNotServed(err error) bool {
	return apierrors.IsNotFound(err) || apierrors.IsMethodNotSupported(err) || apierrors.IsNotAcceptable(err)
}

var (
	// errNamespaceChanged triggers a relist when the sink may hold deleted or forbidden resources of one namespace.
	errNamespaceChanged = errors.New("a namespace has recovered or is now forbidden")
	// errRefillNeeded triggers a relist when a kind falls below its cacheQuota, so that a resource that was skipped
	// earlier can be cached.
	errRefillNeeded = errors.New("the cache is below its limit again, so skipped resources must be reloaded")
)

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
