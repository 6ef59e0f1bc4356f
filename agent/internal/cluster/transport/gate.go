package transport

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// DefaultGateLimit is how many requests of operations one API server is asked to answer at one time: by default it
// takes
// 400 reads and 200 changes at once, of everybody.
const DefaultGateLimit = 100

// Gate lets so many through at one time, in the order in which they came.
type Gate struct {
	mu    sync.Mutex
	limit int
	// room is for how many of them there is room now: half as many after a refusal, and slowly more while the API
	// server takes them, as TCP does with a network that everybody shares.
	window    float64
	reducedAt time.Time
	// least is what refusals leave of the room.
	minWindow float64
	// closed: one was refused a moment ago, and nobody enters.
	paused bool
	// said is when the log heard of refusals last.
	loggedAt time.Time
	inFlight int
	lastSeq  uint64
	queue    []*waiter // by number
	// jitter returns a random duration below its argument. Tests replace it with a seeded function.
	jitter func(time.Duration) time.Duration
}

// turn is of one that waits.
type waiter struct {
	seq   uint64
	ready chan struct{}
}

// settling is how long a gate stays as it is after it was reduced: refusals of requests that were sent before tell
// nothing new.
const reductionInterval = 200 * time.Millisecond

// growth is how much more room there is after as many answers as there is room for. With more, agents that have much
// crowd out those that have little.
const windowGrowth = 0.3

// slowRoom is the room that is left to an agent whose API server takes seconds to answer. Refusals come at once, and
// the room grows with answers only: an agent that was down to one request would need minutes to get its share back.
const slowServerWindow = 8

// NewGate returns a gate that admits DefaultGateLimit concurrent requests.
func NewGate() *Gate {
	return &Gate{limit: DefaultGateLimit, window: DefaultGateLimit, minWindow: 1, jitter: rand.N[time.Duration]}
}

// Limit returns the configured number of concurrent requests.
func (g *Gate) Limit() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.limit
}

// SetLimit changes how many; nobody is put out.
func (g *Gate) SetLimit(limit int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if limit == g.limit {
		return
	}
	g.limit, g.window, g.minWindow = limit, float64(limit), 1
	g.admitLocked()
}

// enter waits until there is room. Whoever entered leaves; the number is that of the place in the order.
func (g *Gate) acquire(ctx context.Context) (seq uint64, err error) {
	g.mu.Lock()
	g.lastSeq++
	seq = g.lastSeq
	if !g.paused && g.inFlight < int(g.window) && len(g.queue) == 0 {
		g.inFlight++
		g.mu.Unlock()
		return seq, nil
	}
	return seq, g.waitAndUnlock(ctx, seq)
}

// await waits for a turn. The lock is held, and given up.
func (g *Gate) waitAndUnlock(ctx context.Context, seq uint64) error {
	w := &waiter{seq: seq, ready: make(chan struct{})}
	i, _ := slices.BinarySearchFunc(g.queue, seq, func(w *waiter, n uint64) int { return cmp.Compare(w.seq, n) })
	g.queue = slices.Insert(g.queue, i, w)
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
		g.inFlight-- // its turn came at the same moment
		g.admitLocked()
	}
	return context.Cause(ctx)
}

// leave lets the next one in.
func (g *Gate) release() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inFlight--
	g.admitLocked()
}

// answered is told when the API server has taken a request, and how long its answer took.
func (g *Gate) recordAccepted(latency time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.minWindow = max(1, min(float64(latency)/float64(reductionInterval), slowServerWindow, float64(g.limit)))
	g.window = min(float64(g.limit), max(g.minWindow, g.window+windowGrowth/g.window))
}

// comeAgain has one that the API server refused, because it had too many, wait for another turn at its place in the
// order. Nobody enters meanwhile. Whoever gets no turn has left.
func (g *Gate) requeue(ctx context.Context, seq uint64, pause time.Duration) error {
	g.mu.Lock()
	if time.Since(g.reducedAt) > reductionInterval {
		g.window, g.reducedAt = max(g.minWindow, min(g.window, float64(g.inFlight))/2), time.Now()
	}
	g.inFlight--
	if !g.paused {
		g.paused = true
		time.AfterFunc(pause, g.resume)
	}
	return g.waitAndUnlock(ctx, seq)
}

// news tells whether the log is to hear of a refusal: once a minute.
func (g *Gate) shouldLogThrottling() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.loggedAt) < time.Minute {
		return false
	}
	g.loggedAt = time.Now()
	return true
}

func (g *Gate) resume() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.paused = false
	g.admitLocked()
}

// admit gives those their turn for whom there is room. The lock is held.
func (g *Gate) admitLocked() {
	for !g.paused && g.inFlight < int(g.window) && len(g.queue) > 0 {
		close(g.queue[0].ready)
		g.queue = slices.Delete(g.queue, 0, 1)
		g.inFlight++
	}
}
