package cluster

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/agent/internal/config"
)

// cramped is a recorder that has no room until room is closed, though it would take what is Put.
type cramped struct {
	*recorder
	room  chan struct{}
	asked atomic.Bool
}

func (c *cramped) WaitForCapacity(ctx context.Context) error {
	c.asked.Store(true)
	select {
	case <-c.room:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func TestAListingWaitsForRoomBeforeItsObjectAndCountsUntilItEnds(t *testing.T) {
	b := prepare(t, plane(t), func(a *config.Account, _ *api.Config) {
		a.Kinds, a.Namespaces = []string{"cm"}, []string{"NAMESPACE"}
	})
	b.makeNamespace()
	b.make(b.namespace, configMap("listed"))
	var listings atomic.Int64
	b.cluster.shared.AddActiveLists = func(delta int) { listings.Add(int64(delta)) }
	sink := &cramped{recorder: b.sink, room: make(chan struct{})}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = b.cluster.Run(ctx, sink) })
	defer running.Wait()
	defer cancel()

	b.eventually("the list waits for capacity", sink.asked.Load)
	if put := b.sink.paths("configMap", b.namespace); len(put) > 0 || listings.Load() < 1 {
		t.Errorf("a full sink received %v, and %d lists are active", put, listings.Load())
	}
	close(sink.room)
	b.eventually("the listing is over", func() bool { return b.sink.isLive("configMap") && listings.Load() == 0 })
	if b.sink.object("configMap", b.namespace+"/listed") == nil {
		t.Error("the object that waited is lost")
	}
}
