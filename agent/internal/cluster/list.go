package cluster

import (
	"context"
	"time"

	"k8s.io/client-go/rest"
)

// listAll lists the kind in every namespace, except those that are persistently forbidden. It returns the resource
// version to watch from for each namespace, and the time when the list started.
func (w *kindWatch) listAll(ctx context.Context, client *rest.RESTClient) (versions map[string]string,
	listStartedAt time.Time, err error) {
	release, err := w.cluster.acquireListSlot(ctx)
	if err != nil {
		return nil, listStartedAt, err
	}
	defer release()
	w.cluster.sharedState.OnActiveListsChange(1)
	defer w.cluster.sharedState.OnActiveListsChange(-1)
	listStartedAt, w.listProcessingTime = time.Now(), 0
	began := false
	begin := func() {
		w.cluster.reachability.recordSuccess()
		if !began {
			began, w.kindDropped, w.loggedAllForbidden = true, false, false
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
		w.versionIndexes[namespace].reset()
		version, count, err := w.newListWatcher(client, namespace).list(ctx, begin, func(raw []byte) error {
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
	w.state.recordList(objects, w.deniedNamespaces(), time.Since(listStartedAt)-w.listProcessingTime)
	return versions, listStartedAt, nil
}
