package transport

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// DefaultConcurrencyLimit is the default number of concurrent operation requests to one API server. By default, an API
// server accepts 400 reads and 200 writes concurrently from all clients together.
const DefaultConcurrencyLimit = 100

// ConcurrencyLimiter limits concurrent requests and admits them in arrival order. It lowers the limit while the API
// server responds with 429. The requests of read operations leave a quarter of the limit to changes, because the
// response to a log request can take any time.
type ConcurrencyLimiter struct {
	mu        sync.Mutex
	maxWindow int
	// window is the current concurrency limit. As in TCP congestion control, it halves after a 429 and grows slowly
	// while requests are accepted.
	window          float64
	windowReducedAt time.Time
	// minWindow is the lower bound of window.
	minWindow float64
	// paused is set for a short time after a 429. No request is admitted while it is set.
	paused bool
	// throttlingLoggedAt is when throttling was last logged.
	throttlingLoggedAt time.Time
	// readCount counts those requests in flight that belong to read operations.
	inFlightCount, readCount int
	lastSeq                  uint64
	queue                    []*queuedRequest // The queue is sorted by seq, which is the arrival order.
	// jitter returns a random duration below its argument. Tests replace it with a seeded function.
	jitter func(time.Duration) time.Duration
}

// ticket identifies a request in a ConcurrencyLimiter.
type ticket struct {
	// seq is the request's position in the arrival order.
	seq    uint64
	isRead bool
}

// queuedRequest is a request that waits for a slot in a ConcurrencyLimiter.
type queuedRequest struct {
	ticket

	ready chan struct{}
}

// minWindowReductionInterval is the minimum time between two reductions of the window. A 429 for a request that was
// sent before the last reduction carries no new information.
const minWindowReductionInterval = 200 * time.Millisecond

// windowGrowth is how much the concurrency limit (window) grows each time the API server has accepted as many requests
// as that limit. With a larger value, agents with a high limit would starve agents with a low limit.
const windowGrowth = 0.3

// slowServerMinWindow is the lowest concurrency limit (window) for an API server that takes seconds to respond. A 429
// arrives immediately and halves the limit, but the limit grows only when requests succeed. On a slow server, a limit
// of one would therefore take minutes to recover.
const slowServerMinWindow = 8

// NewConcurrencyLimiter returns a limiter that admits DefaultConcurrencyLimit concurrent requests.
func NewConcurrencyLimiter() *ConcurrencyLimiter {
	return &ConcurrencyLimiter{maxWindow: DefaultConcurrencyLimit, window: DefaultConcurrencyLimit, minWindow: 1,
		jitter: rand.N[time.Duration]}
}

// Limit returns the configured number of concurrent requests.
func (g *ConcurrencyLimiter) Limit() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.maxWindow
}

// SetLimit changes the concurrency limit. Requests in flight are not affected.
func (g *ConcurrencyLimiter) SetLimit(limit int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if limit == g.maxWindow {
		return
	}
	g.maxWindow, g.window, g.minWindow = limit, float64(limit), 1
	g.admitLocked()
}

// acquire waits for a slot. On success, the caller must call release.
func (g *ConcurrencyLimiter) acquire(ctx context.Context, isRead bool) (ticket, error) {
	g.mu.Lock()
	g.lastSeq++
	t := ticket{seq: g.lastSeq, isRead: isRead}
	if len(g.queue) == 0 && g.tryAdmitLocked(t) {
		g.mu.Unlock()
		return t, nil
	}
	return t, g.waitAndUnlock(ctx, t)
}

// waitAndUnlock queues the request and waits until it is admitted. The caller must hold g.mu, which waitAndUnlock
// releases.
func (g *ConcurrencyLimiter) waitAndUnlock(ctx context.Context, t ticket) error {
	w := &queuedRequest{ticket: t, ready: make(chan struct{})}
	i, _ := slices.BinarySearchFunc(g.queue, t.seq,
		func(w *queuedRequest, seq uint64) int { return cmp.Compare(w.seq, seq) })
	g.queue = slices.Insert(g.queue, i, w)
	g.admitLocked()
	g.mu.Unlock()
	select {
	case <-w.ready:
		return nil
	case <-ctx.Done():
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if i := slices.Index(g.queue, w); i >= 0 {
		g.queue = slices.Delete(g.queue, i, i+1)
	} else {
		g.freeSlotLocked(t) // The request was admitted just as ctx was canceled, so release its slot.
		g.admitLocked()
	}
	return context.Cause(ctx)
}

// release frees a slot and admits the next request.
func (g *ConcurrencyLimiter) release(t ticket) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.freeSlotLocked(t)
	g.admitLocked()
}

func (g *ConcurrencyLimiter) freeSlotLocked(t ticket) {
	g.inFlightCount--
	if t.isRead {
		g.readCount--
	}
}

// recordAccepted raises the concurrency limit after the API server accepted a request with the given latency.
func (g *ConcurrencyLimiter) recordAccepted(latency time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.minWindow = max(1, min(float64(latency)/float64(minWindowReductionInterval), slowServerMinWindow,
		float64(g.maxWindow)))
	g.window = min(float64(g.maxWindow), max(g.minWindow, g.window+windowGrowth/g.window))
}

// requeue handles a 429 response. It lowers the concurrency limit and pauses all admissions. It then waits for a slot
// at the request's original position in the queue. On error, the caller no longer holds a slot.
func (g *ConcurrencyLimiter) requeue(ctx context.Context, t ticket, pause time.Duration) error {
	g.mu.Lock()
	if time.Since(g.windowReducedAt) > minWindowReductionInterval {
		g.window, g.windowReducedAt = max(g.minWindow, min(g.window, float64(g.inFlightCount))/2), time.Now()
	}
	g.freeSlotLocked(t)
	if !g.paused {
		g.paused = true
		time.AfterFunc(pause, g.resume)
	}
	return g.waitAndUnlock(ctx, t)
}

// shouldLogThrottling reports whether to log a 429. It returns true at most once a minute.
func (g *ConcurrencyLimiter) shouldLogThrottling() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.throttlingLoggedAt) < time.Minute {
		return false
	}
	g.throttlingLoggedAt = time.Now()
	return true
}

func (g *ConcurrencyLimiter) resume() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.paused = false
	g.admitLocked()
}

// admitLocked admits queued requests while slots are free. The caller must hold g.mu.
func (g *ConcurrencyLimiter) admitLocked() {
	g.queue = slices.DeleteFunc(g.queue, func(w *queuedRequest) bool {
		if !g.tryAdmitLocked(w.ticket) {
			return false
		}
		close(w.ready)
		return true
	})
}

// tryAdmitLocked takes a slot for a request, and reports whether one was free. The caller must hold g.mu.
func (g *ConcurrencyLimiter) tryAdmitLocked(t ticket) bool {
	if g.paused || g.inFlightCount >= int(g.window) {
		return false
	}
	if t.isRead {
		maxReads := max(int(g.window)*3/4, 1)
		if g.readCount >= maxReads {
			return false
		}
		g.readCount++
	}
	g.inFlightCount++
	return true
}
