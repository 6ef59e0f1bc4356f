package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"
)

// isForbidden reports whether err is a 403 from the API server itself. An access proxy or gateway returns 403 without a
// Status body, which proves nothing about the requested resource.
func isForbidden(err error) bool {
	return apierrors.IsForbidden(err) && !apierrors.IsUnexpectedServerError(err)
}

// accessDenial records for how long and how many times the API server has forbidden access to a kind in a namespace.
type accessDenial struct {
	firstDeniedAt time.Time
	count         int
	// isFinal is set once the denial is no longer assumed to be transient, which permits deleting the cached rows.
	isFinal bool
}

// watchForbiddenError means that a kind can be listed but not watched.
type watchForbiddenError struct{ err error }

func (u *watchForbiddenError) Error() string {
	return fmt.Sprintf("the account can list this kind but cannot watch it: %v", u.err)
}
func (u *watchForbiddenError) Unwrap() error { return u.err }

// recordDenial counts a forbidden response, and decides whether the denial is final.
func (n *namespaceSync) recordDenial(ctx context.Context, err error) {
	w, d := n.round.kindWatch, &n.denial
	w.cluster.reachability.recordSuccess()
	if d.count++; d.count == 1 {
		d.firstDeniedAt = time.Now()
	}
	d.isFinal = d.isFinal || d.count >= 3 && time.Since(d.firstDeniedAt) >= w.denialGracePeriod || n.confirmDenial(ctx)
	cause := causeOmitted
	if !d.isFinal {
		cause = causeForbidden
		w.state.setState("forbidden", err)
	}
	if w.metadataOnly {
		w.clearFailure(n.namespace) // The sinks of the names-only watches report a denial themselves.
	} else if w.reportFailure(n.namespace, cause, err) && d.isFinal && len(w.namespaces) > 1 {
		w.cluster.log.Warn("access to kind is forbidden in a namespace", "kind", w.kind, "namespace", n.namespace,
			"error", err)
	}
}

// confirmDenial reports whether a namespace that was never watched is still forbidden right after the API server has
// permitted another list. That rules out an API server that has not loaded its roles. A starting agent therefore need
// not wait for denialGracePeriod, during which the kind's other namespaces could not be compared with the cache.
func (n *namespaceSync) confirmDenial(ctx context.Context) bool {
	r := n.round
	permitted := r.cluster.lastPermittedList.Load()
	if n.wasWatched || permitted == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, clusterCheckTimeout)
	defer cancel()
	other := listWatcher{client: r.client, mapping: permitted.mapping, namespace: permitted.namespace}
	if _, err := other.listOne(ctx); err != nil {
		return false
	}
	return isForbidden(r.newListWatcher(r.client, n.namespace).checkAccess(ctx))
}

// recordAcceptedList records that the API server has permitted the list of src.
func (w *kindWatch) recordAcceptedList(src *listWatcher) {
	c := w.cluster
	c.reachability.recordSuccess()
	// Ignore the names-only watches, because they are often permitted through a different role.
	if !w.metadataOnly && c.lastPermittedList.Swap(&listWatcher{mapping: src.mapping,
		namespace: src.namespace}) == nil {
		c.retrySignals.notifyAll() // Earlier denials can now be confirmed.
	}
}

// handleForbidden records that the kind is forbidden in every namespace, and drops the kind if all denials are final.
func (w *kindWatch) handleForbidden(ctx context.Context, err error) {
	w.state.setState("forbidden", err)
	w.state.setProbeTarget(w.mapping, w.namespaces)
	if w.kindDropped || slices.ContainsFunc(w.scopes, func(s *namespaceScope) bool { return !s.denial.isFinal }) {
		return
	}
	currentTransport := w.cluster.connection.transports.current.Load()
	if w.isEverythingForbidden(ctx) {
		if !w.loggedAllForbidden {
			w.loggedAllForbidden = true
			w.cluster.log.Warn("access to all cached kinds is forbidden; keeping the cached resources", "kind", w.kind,
				"error", err)
		}
		w.cluster.setCredentialsProblem(currentTransport, w.cluster.allForbiddenProblem())
		// Forget the denials, which restarts their grace periods. The kind then stays cached while the account's RBAC
		// roles are being restored.
		for _, scope := range w.scopes {
			scope.denial = accessDenial{}
		}
		return
	}
	w.kindDropped = true
	w.cluster.infoCollector.setProblem(credentialsProblemKey, accountProblem{})
	w.cluster.log.Warn("access to kind is forbidden; the kind is not cached", "kind", w.kind, "error", err,
		"retry", w.cluster.timing.denialRetryInterval)
	w.sink.Drop(w.kind, "forbidden: "+err.Error())
	w.state.progress.markDropped()
}

// isEverythingForbidden reports whether the API server forbids every kind that was synced before, including this kind.
// That can happen while RBAC roles are being replaced, and the cache must not be emptied then. The other kinds are
// probed with a list request, because their open watches keep running after access is revoked.
func (w *kindWatch) isEverythingForbidden(ctx context.Context) bool {
	if !w.state.hasEverSynced() {
		return false
	}
	client, err := newInventoryClient(ctx, w.cluster.connection)
	if err != nil {
		return false
	}
	others := 0
	for _, s := range w.cluster.allStates() {
		if s == w.state || !s.hasEverSynced() {
			continue
		}
		others++
		if s.canList(ctx, client, w.cluster.timing.denialRetryInterval) {
			return false
		}
	}
	return others > 0
}

// canList reports whether a previously synced kind can still be listed. A failure is cached for denialTTL, because the
// watches of all other kinds run the same probe.
func (s *kindState) canList(ctx context.Context, client *rest.RESTClient, denialTTL time.Duration) bool {
	s.mu.Lock()
	deniedAt := s.probeFailedAt
	s.mu.Unlock()
	if time.Since(deniedAt) < denialTTL {
		return false
	}
	if s.probeList(ctx, client) == nil {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.probeFailedAt = time.Now()
	return false
}

var errKindNeverRequested = errors.New("the kind has not been requested yet")

// probeList checks access to the kind by listing a single resource. It returns a denial only if every namespace is
// forbidden, and errKindNeverRequested if the kind has never been synced or forbidden.
func (s *kindState) probeList(ctx context.Context, client *rest.RESTClient) error {
	s.mu.Lock()
	mapping, namespaces := s.probeMapping, s.probeNamespaces
	s.mu.Unlock()
	err := errKindNeverRequested
	for _, namespace := range namespaces {
		src := listWatcher{client: client, mapping: mapping, namespace: namespace, metadataOnly: true}
		var body io.ReadCloser
		if body, err = src.request(acceptMetadataList).Param("limit", "1").Stream(ctx); err == nil {
			_ = body.Close()
		}
		if !isForbidden(err) {
			break
		}
	}
	return err
}

// checkAccess returns an error if the resources cannot be listed and watched.
func (s *listWatcher) checkAccess(ctx context.Context) error {
	version, err := s.listOne(ctx)
	if err != nil {
		return err
	}
	body, err := s.request(acceptMetadataWatch).Param("watch", "true").Param("resourceVersion", version).
		Param("timeoutSeconds", "1").MaxRetries(0).Stream(ctx)
	if isForbidden(err) {
		return &watchForbiddenError{err}
	}
	if err == nil {
		_ = body.Close()
	}
	return err
}
