package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"

	"github.com/fairlead/fairlead/internal/backoff"
)

// forbidden tells that the API server itself refuses. What stands before it, an access proxy or a gateway, answers 403
// without a Status: then nothing is known of what is asked for.
func isForbidden(err error) bool {
	return apierrors.IsForbidden(err) && !apierrors.IsUnexpectedServerError(err)
}

// denial is how long something has been forbidden.
type denial struct {
	since time.Time
	count int
	err   error
	// watching is forbidden, listing is not.
	watchOnly bool
}

// lasts tells whether it is no passing trouble.
func (d *denial) isPersistent(gracePeriod time.Duration) bool {
	return d != nil && d.count >= 3 && time.Since(d.since) >= gracePeriod
}

// unwatched says that a namespace ("": all) may be listed and not watched.
type watchForbiddenError struct {
	namespace string
	err       error
}

func (u *watchForbiddenError) Error() string {
	return fmt.Sprintf("the account can list this kind but cannot watch it: %v", u.err)
}
func (u *watchForbiddenError) Unwrap() error { return u.err }

// denial returns what is known of a namespace's refusals, counting one more.
func (w *kindWatch) recordDenial(namespace string, err error, watchOnly bool) *denial {
	d := w.denials[namespace]
	if d == nil {
		d = &denial{since: time.Now()}
		w.denials[namespace] = d
	}
	d.count++
	d.err, d.watchOnly = err, watchOnly
	return d
}

// refuse notes that the kind is forbidden, and drops it when that lasts. It returns the pause before the next try.
func (w *kindWatch) handleForbidden(ctx context.Context, err error, watchOnly bool, wait time.Duration) time.Duration {
	d := w.recordDenial("", err, watchOnly)
	w.state.setState("forbidden", err)
	w.state.setDeniedSource(&source{mapping: w.mapping, namespace: w.namespaces[0]})
	gracePeriod := w.denialGracePeriod
	if !d.isPersistent(gracePeriod) {
		return min(wait, max(gracePeriod/4, time.Millisecond))
	}
	currentRoute := w.cluster.connection.routes.current.Load()
	if !w.dropped && w.isEverythingForbidden(ctx) {
		if !w.loggedAllForbidden {
			w.loggedAllForbidden = true
			w.cluster.log.Warn("access to all cached kinds is forbidden; keeping the cached resources", "kind", w.kind,
				"error", err)
		}
		w.cluster.setCredentialsProblem(currentRoute, allForbiddenMessage(w.cluster.connection.server))
		clear(w.denials) // kind and namespaces have their time again when the roles are back
		return wait
	}
	if !w.dropped {
		w.dropped = true
		w.cluster.facts.setProblem(credentialsProblemKey, "")
		w.cluster.log.Warn("access to kind is forbidden; the kind is not cached", "kind", w.kind, "error", err,
			"retry", w.cluster.timing.denialRetryInterval)
		w.sink.Drop(w.kind, "forbidden: "+err.Error())
		w.state.progress.markDropped()
	}
	return w.cluster.timing.denialRetryInterval
}

// refusedWhole tells that the API server refuses everything of the account that it has shown, this kind included: its
// roles are being replaced, say, which empties no cluster. Watches that are open go on meanwhile, so their kinds are
// asked for.
func (w *kindWatch) isEverythingForbidden(ctx context.Context) bool {
	if !w.state.wasLive() {
		return false
	}
	client, err := newInventoryClient(ctx, w.cluster.connection)
	if err != nil {
		return false
	}
	others := 0
	for _, s := range w.cluster.allStates() {
		if s == w.state || !s.wasLive() {
			continue
		}
		others++
		if s.canList(ctx, client, w.cluster.timing.denialRetryInterval) {
			return false
		}
	}
	return others > 0
}

// mayList asks whether a kind that was shown may be listed now. A refusal holds for a while, because all other kinds
// ask as well.
func (s *kindState) canList(ctx context.Context, client *rest.RESTClient, denialTTL time.Duration) bool {
	s.mu.Lock()
	deniedAt := s.listDeniedAt
	s.mu.Unlock()
	if time.Since(deniedAt) < denialTTL {
		return false
	}
	if s.probeList(ctx, client) == nil {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listDeniedAt = time.Now()
	return false
}

var errNeverRequested = errors.New("the kind has not been requested yet")

// ask lists one object of a kind that was asked for before.
func (s *kindState) probeList(ctx context.Context, client *rest.RESTClient) error {
	s.mu.Lock()
	src := s.liveSource
	if src == nil {
		src = s.deniedSource
	}
	s.mu.Unlock()
	if src == nil {
		return errNeverRequested
	}
	metadataSource := source{client: client, mapping: src.mapping, namespace: src.namespace, metadataOnly: true}
	body, err := metadataSource.request(acceptMetadataList).Param("limit", "1").Stream(ctx)
	if err == nil {
		_ = body.Close()
	}
	return err
}

// barred returns why what may be listed and not watched is still so: listing it whole each time to find out would cost.
// scope is the namespace, or "" where refusals concern the kind.
func (w *kindWatch) checkWatchDenial(ctx context.Context, client *rest.RESTClient, scope, namespace string) error {
	d := w.denials[scope]
	if d == nil || !d.watchOnly || !d.isPersistent(w.denialGracePeriod) || w.canListAndWatch(ctx, client, namespace) {
		return nil
	}
	return d.err
}

// allowed forgets refusals, those to watch only if watching is what is allowed.
func (w *kindWatch) clearDenial(scope string, canWatch bool) {
	if d := w.denials[scope]; d != nil && (canWatch || !d.watchOnly) {
		delete(w.denials, scope)
	}
}

// permitted asks whether a namespace may be listed and watched.
func (w *kindWatch) canListAndWatch(ctx context.Context, client *rest.RESTClient, namespace string) bool {
	src := w.newSource(client, namespace)
	body, err := src.request(acceptMetadataList).Param("limit", "1").Stream(ctx)
	if err != nil {
		return false
	}
	page, err := readAndClose(body, func([]byte) error { return nil })
	if err != nil {
		return false
	}
	body, err = src.request(acceptMetadataWatch).Param("watch", "true").Param("resourceVersion",
		page.ResourceVersion).Param("timeoutSeconds", "1").Stream(ctx)
	if err != nil {
		return !isForbidden(err)
	}
	_ = body.Close()
	return true
}

func (w *kindWatch) deniedNamespaces() []string {
	names := slices.Sorted(maps.Keys(w.denials))
	return slices.DeleteFunc(names, func(n string) bool { return n == "" })
}

// probe asks from time to time whether a namespace that was left out is permitted now.
func (w *kindWatch) pollDeniedNamespaces(ctx context.Context, client *rest.RESTClient, listed map[string]string) error {
	for backoff.Sleep(ctx, w.cluster.timing.denialRetryInterval) == nil {
		for _, namespace := range w.namespaces {
			if _, ok := listed[namespace]; !ok && w.canListAndWatch(ctx, client, namespace) {
				return errAccessGranted
			}
		}
	}
	return nil
}
