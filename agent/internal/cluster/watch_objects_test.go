package cluster

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// failingSink is a recordingSink that fails the next call of one method.
type failingSink struct {
	*recordingSink

	failingMethod atomic.Value
}

var errSinkFailed = errors.New("the sink failed")

func (s *failingSink) Admit(ctx context.Context, process func(context.Context)) error {
	if s.failingMethod.CompareAndSwap("Admit", "") {
		return errSinkFailed
	}
	process(ctx)
	return nil
}

func (s *failingSink) Put(ctx context.Context, object map[string]any) error {
	if s.failingMethod.CompareAndSwap("Put", "") {
		return errSinkFailed
	}
	return s.recordingSink.Put(ctx, object)
}

func (s *failingSink) Delete(ctx context.Context, key cats.Key) error {
	if s.failingMethod.CompareAndSwap("Delete", "") {
		return errSinkFailed
	}
	return s.recordingSink.Delete(ctx, key)
}

func TestWatch_RelistsAfterSinkFails(t *testing.T) {
	t.Parallel()
	for _, method := range []string{"Admit", "Put", "Delete"} {
		t.Run(method, func(t *testing.T) {
			t.Parallel()
			f, fake, _ := newProxiedFakeFixture(t, "default")
			f.cluster.account.CachingPolicies = []*linkv1.CachingPolicy{
				{KubernetesKind: "configMap", MaxEntriesPerAgent: 1},
			}
			sink := &failingSink{recordingSink: f.sink}
			f.runWithSink(sink)
			f.eventually("the kind is live", func() bool { return f.sink.isLive("configMap") })

			// The new resource evicts the cached resource, so its event calls all three methods.
			sink.failingMethod.Store(method)
			must.NoError(t, fake.Put("configmaps", "default", "a", []byte(`{}`)))
			f.eventually("a relist repairs the cache", func() bool {
				return f.listCount() == 2 && slices.Equal(f.sink.paths("configMap", "default"), []string{"default/a"})
			})
		})
	}
}

func TestRun_SendsNoFieldThatOnlyAgentReads(t *testing.T) {
	t.Parallel()
	f, _, _ := newProxiedFakeFixture(t, "default")
	f.cluster.cacheFields = cachefields.Reduced
	f.runUntilLive()
	object := f.sink.object("configMap", "default/c")
	metadata, _ := object["metadata"].(map[string]any)
	if metadata["name"] != "c" || metadata["resourceVersion"] != nil || object["data"] != nil {
		t.Errorf("got %v", object)
	}
}

func TestList_SkipsOnlyInvalidResources(t *testing.T) {
	t.Parallel()
	f, _, proxy := newProxiedFakeFixture(t, "default")
	proxy.stubResponses(-1, isFirstPage, fixedResponse(http.StatusOK, `{"metadata":{"resourceVersion":"999999"},
		"items":[5, {"metadata":{}}, {"metadata":{"namespace":"default","name":"valid"}}]}`))
	f.runUntilLive()
	skipped := f.cluster.stateForKind("configMap").snapshot().UndecodableCount
	if paths := f.sink.paths("configMap", "default"); skipped != 2 || !slices.Equal(paths, []string{"default/valid"}) {
		t.Errorf("cached %v, and skipped %d resources", paths, skipped)
	}
}
