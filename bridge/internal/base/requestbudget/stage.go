package requestbudget

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/fairlead/fairlead/internal/limits"
)

// stage has one queue for small requests and one for large requests. Each admits maxBytes at a time.
type stage struct {
	small, large *semaphore.Weighted
	maxBytes     int64
}

func newStage(maxBytes int64) stage {
	return stage{small: semaphore.NewWeighted(maxBytes), large: semaphore.NewWeighted(maxBytes), maxBytes: maxBytes}
}

// reserve waits until a request fits. A request that exceeds maxBytes runs alone. release may be called repeatedly.
func (s stage) reserve(ctx context.Context, size int64) (release func(), err error) {
	if size <= limits.UnbudgetedRequestBytes {
		return func() {}, nil
	}
	queue := s.large
	if size <= limits.SmallRequestBytes {
		queue = s.small
	}
	size = min(size, s.maxBytes)

	ctx, cancel := context.WithTimeout(ctx, limits.RequestQueueTimeout)
	defer cancel()
	if queue.Acquire(ctx, size) != nil {
		return nil, errBusy
	}
	return sync.OnceFunc(func() { queue.Release(size) }), nil
}
