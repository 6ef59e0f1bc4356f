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
	mu   sync.Mutex
	most int
	// room is for how many of them there is room now: half as many after a refusal, and slowly more while the API
	// server takes them, as TCP does with a network that everybody shares.
	room    float64
	reduced time.Time
	// least is what refusals leave of the room.
	least float64
	// closed: one was refused a moment ago, and nobody enters.
	closed bool
	// said is when the log heard of refusals last.
	said   time.Time
	inside int
	came   uint64
	queue  []*turn // by number
	// jitter returns a random duration below its argument. Tests replace it with a seeded function.
	jitter func(time.Duration) time.Duration
}

// turn is of one that waits.
type turn struct {
	number uint64
	comes  chan struct{}
}

// settling is how long a gate stays as it is after it was reduced: refusals of requests that were sent before tell
// nothing new.
const settling = 200 * time.Millisecond

// growth is how much more room there is after as many answers as there is room for. With more, agents that have much
// crowd out those that have little.
const growth = 0.3

// slowRoom is the room that is left to an agent whose API server takes seconds to answer. Refusals come at once, and
// the room grows with answers only: an agent that was down to one request would need minutes to get its share back.
const slowRoom = 8

// NewGate returns a gate that admits DefaultGateLimit concurrent requests.
func NewGate() *Gate {
	return &Gate{most: DefaultGateLimit, room: DefaultGateLimit, least: 1, jitter: rand.N[time.Duration]}
}

// Limit returns the configured number of concurrent requests.
func (g *Gate) Limit() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.most
}

// SetLimit changes how many; nobody is put out.
func (g *Gate) SetLimit(most int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if most == g.most {
		return
	}
	g.most, g.room, g.least = most, float64(most), 1
	g.admit()
}

// enter waits until there is room. Whoever entered leaves; the number is that of the place in the order.
func (g *Gate) enter(ctx context.Context) (number uint64, err error) {
	g.mu.Lock()
	g.came++
	number = g.came
	if !g.closed && g.inside < int(g.room) && len(g.queue) == 0 {
		g.inside++
		g.mu.Unlock()
		return number, nil
	}
	return number, g.await(ctx, number)
}

// await waits for a turn. The lock is held, and given up.
func (g *Gate) await(ctx context.Context, number uint64) error {
	t := &turn{number: number, comes: make(chan struct{})}
	i, _ := slices.BinarySearchFunc(g.queue, number, func(t *turn, n uint64) int { return cmp.Compare(t.number, n) })
	g.queue = slices.Insert(g.queue, i, t)
	g.mu.Unlock()
	select {
	case <-t.comes:
		return nil
	case <-ctx.Done():
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if i := slices.Index(g.queue, t); i >= 0 {
		g.queue = slices.Delete(g.queue, i, i+1)
	} else {
		g.inside-- // its turn came at the same moment
		g.admit()
	}
	return context.Cause(ctx)
}

// leave lets the next one in.
func (g *Gate) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inside--
	g.admit()
}

// answered is told when the API server has taken a request, and how long its answer took.
func (g *Gate) answered(took time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.least = max(1, min(float64(took)/float64(settling), slowRoom, float64(g.most)))
	g.room = min(float64(g.most), max(g.least, g.room+growth/g.room))
}

// comeAgain has one that the API server refused, because it had too many, wait for another turn at its place in the
// order. Nobody enters meanwhile. Whoever gets no turn has left.
func (g *Gate) comeAgain(ctx context.Context, number uint64, pause time.Duration) error {
	g.mu.Lock()
	if time.Since(g.reduced) > settling {
		g.room, g.reduced = max(g.least, min(g.room, float64(g.inside))/2), time.Now()
	}
	g.inside--
	if !g.closed {
		g.closed = true
		time.AfterFunc(pause, g.open)
	}
	return g.await(ctx, number)
}

// news tells whether the log is to hear of a refusal: once a minute.
func (g *Gate) news() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.said) < time.Minute {
		return false
	}
	g.said = time.Now()
	return true
}

func (g *Gate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = false
	g.admit()
}

// admit gives those their turn for whom there is room. The lock is held.
func (g *Gate) admit() {
	for !g.closed && g.inside < int(g.room) && len(g.queue) > 0 {
		close(g.queue[0].comes)
		g.queue = slices.Delete(g.queue, 0, 1)
		g.inside++
	}
}
