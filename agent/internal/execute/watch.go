package execute

import (
	"context"
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/cli-runtime/pkg/resource"

	"github.com/fairlead/fairlead/internal/backoff"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// maxGetWaitTimeout limits how long a Get waits for the next version of an object.
	maxGetWaitTimeout = 30 * time.Second
	// watchTimeout is the server-side timeout for a watch of one object.
	watchTimeout = 5 * time.Minute
)

var errWatchClosed = errors.New("watch closed")

// waitTimeoutForGet returns how long a Get operation may wait for the next version of its object.
func waitTimeoutForGet(op *linkv1.Get) time.Duration {
	return min(time.Duration(op.GetWaitMs())*time.Millisecond, maxGetWaitTimeout)
}

// awaitNextVersion waits up to timeout for the object in info to change, and updates info.Object. A failed watch is
// never an error. If no event delivers the next version, the object is read again. A deleted object therefore fails
// exactly as in a normal Get, and a stalled watch cannot hide a change.
func (r *execution) awaitNextVersion(info *resource.Info, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(r.ctx, timeout)
	defer cancel()
	isNew := func(o *unstructured.Unstructured) bool { return o.GetResourceVersion() != info.ResourceVersion }
	event, err := r.nextEvent(ctx, info, info.ResourceVersion, isNew)
	if apierrors.IsResourceExpired(err) || apierrors.IsGone(err) {
		// The API server's history no longer reaches back to the object's last change, which is common in a busy
		// cluster. Watch from the current state instead.
		event, err = r.nextEvent(ctx, info, "", isNew)
	}
	switch {
	case err != nil:
		// Wait before returning, so that a caller that repeats the Get does not busy-loop. The wait ends early with
		// ctx.
		_ = backoff.Sleep(ctx, watchRetryDelay)
	case event.Type != watch.Deleted:
		info.Object = event.Object
		return nil
	}
	if r.ctx.Err() != nil {
		return context.Cause(r.ctx)
	}
	return info.Get()
}

// nextEvent watches from fromVersion and returns the first event that deletes the object in info or has a matching
// object.
func (r *execution) nextEvent(ctx context.Context, info *resource.Info, fromVersion string,
	matches func(*unstructured.Unstructured) bool) (watch.Event, error) {
	w, err := r.watchObject(ctx, info, fromVersion)
	if err != nil {
		return watch.Event{}, err
	}
	defer w.Stop()
	for {
		select {
		case <-ctx.Done():
			return watch.Event{}, context.Cause(ctx)
		case event, open := <-w.ResultChan():
			object, isObject := event.Object.(*unstructured.Unstructured)
			switch {
			case !open:
				return watch.Event{}, errWatchClosed
			case event.Type == watch.Error || !isObject:
				return watch.Event{}, apierrors.FromObject(event.Object)
			case event.Type == watch.Bookmark:
			case event.Type == watch.Deleted || matches(object):
				return event, nil
			}
		}
	}
}

// watchObject opens a watch of the object in info. If fromVersion is empty, the first event is the current state.
func (r *execution) watchObject(ctx context.Context, info *resource.Info, fromVersion string) (watch.Interface, error) {
	client, err := r.UnstructuredWatchClient(info.Mapping.GroupVersionKind.GroupVersion())
	if err != nil {
		return nil, err
	}
	timeout := int64(watchTimeout.Seconds())
	return client.Get().
		NamespaceIfScoped(info.Namespace, info.Mapping.Scope.Name() == meta.RESTScopeNameNamespace).
		Resource(info.Mapping.Resource.Resource).
		VersionedParams(&metav1.ListOptions{
			Watch: true, ResourceVersion: fromVersion, TimeoutSeconds: &timeout,
			FieldSelector: fields.OneTermEqualSelector("metadata.name", info.Name).String(),
		}, metav1.ParameterCodec).
		Watch(ctx)
}
