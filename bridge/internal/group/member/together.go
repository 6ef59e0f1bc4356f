package member

import (
	"context"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
)

// RunTogether calls send for independent items concurrently, so that a distant member costs one round trip instead of
// one for each item. It uses only spare capacity, and otherwise makes the calls one after another. It therefore cannot
// deadlock with a client that is already admitted.
//
// The calls start in order, and none starts once send has reported a failure. The returned function gives the result
// for the item with an index, and first makes its call if that was omitted.
func RunTogether[Item, R any](ctx context.Context, c Client, member string, items []Item,
	send func(Client, Item) (result R, ok bool)) func(index int) R {
	results := make([]*R, len(items))
	var hasFailed atomic.Bool
	run := func(c Client, i int) {
		result, ok := send(c, items[i])
		if results[i] = &result; !ok {
			hasFailed.Store(true)
		}
	}
	var running sync.WaitGroup
	for i := 0; i < len(items) && !hasFailed.Load(); i++ {
		if i < len(items)-1 {
			if release := c.queue.AcquireSpare(c.admissionRequest(ctx, c.queue, member)); release != nil {
				admitted := c
				admitted.admittedMember = member
				running.Go(func() {
					defer release()
					run(admitted, i)
				})
				continue
			}
		}
		run(c, i)
	}
	running.Wait()
	return func(i int) R {
		if results[i] == nil {
			run(c, i)
		}
		return *results[i]
	}
}

// ObjectResult has the results of GetObject.
type ObjectResult struct {
	Result

	Live kube.Object
}

// ForEach calls fn for each member concurrently, and waits for all calls.
func ForEach(members []string, fn func(i int, member string)) {
	var eg errgroup.Group
	eg.SetLimit(MaxConcurrent)
	for i, member := range members {
		eg.Go(func() error {
			fn(i, member)
			return nil
		})
	}
	_ = eg.Wait() // No call returns an error.
}
