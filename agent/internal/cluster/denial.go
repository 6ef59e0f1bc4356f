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
func forbidden(err error) bool {
	return apierrors.IsForbidden(err) && !apierrors.IsUnexpectedServerError(err)
}

// denial is how long something has been forbidden.
type denial struct {
	since time.Time
	times int
	err   error
	// watching is forbidden, listing is not.
	watching bool
}

// lasts tells whether it is no passing trouble.
func (d *denial) lasts(limit time.Duration) bool {
	return d != nil && d.times >= 3 && time.Since(d.since) >= limit
}

// unwatched says that a namespace ("": all) may be listed and not watched.
type unwatched struct {
	namespace string
	err       error
}

func (u *unwatched) Error() string {
	return fmt.Sprintf("the account can list this kind but cannot watch it: %v", u.err)
}
func (u *unwatched) Unwrap() error { return u.err }

// denial returns what is known of a namespace's refusals, counting one more.
func (w *kindWatch) denial(namespace string, err error, watching bool) *denial {
	d := w.denied[namespace]
	if d == nil {
		d = &denial{since: time.Now()}
		w.denied[namespace] = d
	}
	d.times++
	d.err, d.watching = err, watching
	return d
}

// refuse notes that the kind is forbidden, and drops it when that lasts. It returns the pause before the next try.
func (w *kindWatch) refuse(ctx context.Context, err error, watching bool, wait time.Duration) time.Duration {
	d := w.denial("", err, watching)
	w.state.fail("forbidden", err)
	w.state.tried(&source{mapping: w.mapping, namespace: w.namespaces[0]})
	limit := w.deniedFor
	if !d.lasts(limit) {
		return min(wait, max(limit/4, time.Millisecond))
	}
	asked := w.cluster.connection.routes.present.Load()
	if !w.dropped && w.refusedWhole(ctx) {
		if !w.kept {
			w.kept = true
			w.cluster.log.Warn("access to all cached kinds is forbidden; keeping the cached resources", "kind", w.kind,
				"error", err)
		}
		w.cluster.judge(asked, everythingForbidden(w.cluster.connection.server))
		clear(w.denied) // kind and namespaces have their time again when the roles are back
		return wait
	}
	if !w.dropped {
		w.dropped = true
		w.cluster.facts.problem(fromCredentials, "")
		w.cluster.log.Warn("access to kind is forbidden; the kind is not cached", "kind", w.kind, "error", err,
			"retry", w.cluster.timing.deniedRetry)
		w.sink.Drop(w.kind, "forbidden: "+err.Error())
		w.state.progress.drop()
	}
	return w.cluster.timing.deniedRetry
}

// refusedWhole tells that the API server refuses everything of the account that it has shown, this kind included: its
// roles are being replaced, say, which empties no cluster. Watches that are open go on meanwhile, so their kinds are
// asked for.
func (w *kindWatch) refusedWhole(ctx context.Context) bool {
	if !w.state.wasShown() {
		return false
	}
	client, err := requests(ctx, w.cluster.connection)
	if err != nil {
		return false
	}
	others := 0
	for _, s := range w.cluster.allStates() {
		if s == w.state || !s.wasShown() {
			continue
		}
		others++
		if s.mayList(ctx, client, w.cluster.timing.deniedRetry) {
			return false
		}
	}
	return others > 0
}

// mayList asks whether a kind that was shown may be listed now. A refusal holds for a while, because all other kinds
// ask as well.
func (s *kindState) mayList(ctx context.Context, client *rest.RESTClient, holds time.Duration) bool {
	s.mu.Lock()
	refused := s.refused
	s.mu.Unlock()
	if time.Since(refused) < holds {
		return false
	}
	if s.ask(ctx, client) == nil {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refused = time.Now()
	return false
}

var errUnasked = errors.New("the kind has not been requested yet")

// ask lists one object of a kind that was asked for before.
func (s *kindState) ask(ctx context.Context, client *rest.RESTClient) error {
	s.mu.Lock()
	src := s.source
	if src == nil {
		src = s.wanted
	}
	s.mu.Unlock()
	if src == nil {
		return errUnasked
	}
	now := source{client: client, mapping: src.mapping, namespace: src.namespace, metadataOnly: true}
	body, err := now.request(metadataList).Param("limit", "1").Stream(ctx)
	if err == nil {
		_ = body.Close()
	}
	return err
}

// barred returns why what may be listed and not watched is still so: listing it whole each time to find out would cost.
// scope is the namespace, or "" where refusals concern the kind.
func (w *kindWatch) barred(ctx context.Context, client *rest.RESTClient, scope, namespace string) error {
	d := w.denied[scope]
	if d == nil || !d.watching || !d.lasts(w.deniedFor) || w.permitted(ctx, client, namespace) {
		return nil
	}
	return d.err
}

// allowed forgets refusals, those to watch only if watching is what is allowed.
func (w *kindWatch) allowed(scope string, watching bool) {
	if d := w.denied[scope]; d != nil && (watching || !d.watching) {
		delete(w.denied, scope)
	}
}

// permitted asks whether a namespace may be listed and watched.
func (w *kindWatch) permitted(ctx context.Context, client *rest.RESTClient, namespace string) bool {
	src := w.source(client, namespace)
	body, err := src.request(metadataList).Param("limit", "1").Stream(ctx)
	if err != nil {
		return false
	}
	page, err := readAndClose(body, func([]byte) error { return nil })
	if err != nil {
		return false
	}
	body, err = src.request(metadataWatch).Param("watch", "true").Param("resourceVersion",
		page.ResourceVersion).Param("timeoutSeconds", "1").Stream(ctx)
	if err != nil {
		return !forbidden(err)
	}
	_ = body.Close()
	return true
}

func (w *kindWatch) deniedNamespaces() []string {
	names := slices.Sorted(maps.Keys(w.denied))
	return slices.DeleteFunc(names, func(n string) bool { return n == "" })
}

// probe asks from time to time whether a namespace that was left out is permitted now.
func (w *kindWatch) probe(ctx context.Context, client *rest.RESTClient, listed map[string]string) error {
	for backoff.Sleep(ctx, w.cluster.timing.deniedRetry) == nil {
		for _, namespace := range w.namespaces {
			if _, ok := listed[namespace]; !ok && w.permitted(ctx, client, namespace) {
				return errPermitted
			}
		}
	}
	return nil
}
