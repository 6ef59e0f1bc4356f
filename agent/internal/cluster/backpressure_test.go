package cluster

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/agent/internal/config"
)

// fullSink is a recordingSink whose Admit blocks until hasCapacity is closed. Put does not block.
type fullSink struct {
	*recordingSink
	hasCapacity chan struct{}
	waited      atomic.Bool
}

func (c *fullSink) Admit(ctx context.Context, process func(context.Context)) error {
	c.waited.Store(true)
	select {
	case <-c.hasCapacity:
		process(ctx)
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func TestList_WaitsForCapacityAndCountsAsActive(t *testing.T) {
	t.Parallel()
	f := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, _ *api.Config) {
		a.Kinds, a.Namespaces = []string{"cm"}, []string{"NAMESPACE"}
	})
	f.createNamespace()
	f.create(f.namespace, configMap("listed"))
	var listings atomic.Int64
	f.cluster.sharedState.OnActiveListsChange = func(delta int) { listings.Add(int64(delta)) }
	sink := &fullSink{recordingSink: f.sink, hasCapacity: make(chan struct{})}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = f.cluster.Run(ctx, sink) })
	defer running.Wait()
	defer cancel()

	f.eventually("the list waits for capacity", sink.waited.Load)
	if put := f.sink.paths("configMap", f.namespace); len(put) > 0 || listings.Load() < 1 {
		t.Errorf("a full sink received %v, and %d lists are active", put, listings.Load())
	}
	close(sink.hasCapacity)
	f.eventually("the listing is over", func() bool { return f.sink.isLive("configMap") && listings.Load() == 0 })
	if f.sink.object("configMap", f.namespace+"/listed") == nil {
		t.Error("the object that waited is lost")
	}
}
