package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/agent/internal/cluster/kubejson"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/proto/cats"
)

// sinkError wraps an error from the sink.
type sinkError struct{ err error }

func (e *sinkError) Error() string { return fmt.Sprintf("process resource: %v", e.err) }
func (e *sinkError) Unwrap() error { return e.err }

// handleEvent passes one resource to the sink and returns its resource version. A resource that cannot be decoded is
// counted and skipped, so that it does not block the others. Invalid JSON is an error, because the response is damaged.
//
// It waits for the sink to have capacity before it decodes the resource. Otherwise, every blocked list or watch would
// hold a decoded resource and a decoder, which would no longer be in the CPU cache when it resumes.
func (w *kindWatch) handleEvent(ctx context.Context, e watchEvent) (version string, err error) {
	sink, ok := w.sink.(BoundedSink)
	if !ok {
		return w.decodeAndHandle(ctx, e)
	}
	admitErr := sink.Admit(ctx, func(ctx context.Context) { version, err = w.decodeAndHandle(ctx, e) })
	if admitErr != nil {
		return "", &sinkError{admitErr}
	}
	return version, err
}

func (w *kindWatch) decodeAndHandle(ctx context.Context, e watchEvent) (version string, err error) {
	kind := w.mapping.GroupVersionKind
	kubejson.WithInventoryObject(e.raw, kind, w.fields().Decoded, func(object map[string]any, decodeErr error) {
		if kubejson.IsSyntaxError(decodeErr) {
			err = fmt.Errorf("watch %s: %w", w.mapping.Resource.Resource, decodeErr)
			return
		}
		w.recordVersion(e, object)
		if decodeErr != nil {
			w.recordSkipped(decodeErr)
			return
		}
		version, err = w.handleObject(ctx, e.deleted, object)
	})
	return version, err
}

func (w *kindWatch) fields() cachefields.Selection {
	return w.cluster.cacheFields.Select(w.mapping.GroupVersionKind.GroupKind())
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
	case deleted, !included && w.filter.onlySpinnakerManaged, included &&
		!w.eventExpirer.track(path, object, time.Now()):
		return version, w.remove(ctx, path, key)
	case included:
		return version, w.put(ctx, path, object)
	}
	return version, nil
}

// put passes a resource to the sink if the kind's quota admits it.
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
	w.fields().Sent.Prune(object)
	if err := w.sink.Put(ctx, object); err != nil {
		return &sinkError{err}
	}
	return nil
}

// removePath is like remove, for callers that have only the path.
func (w *kindWatch) removePath(ctx context.Context, path string) error {
	key, err := cats.PathKey(w.kind, path)
	if err != nil {
		return nil //nolint:nilerr // The path came from a key, so it is always valid.
	}
	return w.remove(ctx, path, key)
}

// remove deletes a resource from the sink. It is safe to call for a resource that the sink does not have.
func (w *kindWatch) remove(ctx context.Context, path string, key cats.Key) error {
	w.quota.remove(path)
	w.eventExpirer.untrack(path)
	if err := w.sink.Delete(ctx, key); err != nil {
		return &sinkError{err}
	}
	return nil
}

func (w *kindWatch) recordSkipped(err error) {
	w.cluster.sharedState.metrics.undecodableObjects.Inc()
	if w.state.recordSkipped(err) {
		w.cluster.log.Error("skipping a resource that cannot be decoded", "kind", w.kind, "error", err)
	}
}
