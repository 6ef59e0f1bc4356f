// Package admission decides when the operations of groups may start, so that many rollouts share a bridge without
// overloading it or its agents.
//
// Invariants:
//   - A request waits instead of being rejected, until its context is done. Each waiting request is a blocked caller,
//     so the callers bound the length of a queue.
//   - Flows take turns. A flow with many requests cannot delay another flow by more than one request per turn.
//   - A request that waits for its account or its agent blocks no other request.
//   - A slow cluster cannot slow down the others for longer than Limits.StartTimeout per request, unless the CPU is
//     busy anyway.
package admission

import (
	"container/list"
	"context"
	"runtime"
	"runtime/metrics"
	"slices"
	"sync"
	"time"
)

// Limits are the limits of one Queue.
type Limits struct {
	// MaxTotal limits the admitted requests.
	MaxTotal int
	// MaxPerAgent limits the admitted requests of one agent. It does not apply to an account that has no admitted
	// request, so that an unresponsive cluster cannot block the agent's other accounts. Agents make the same exception.
	MaxPerAgent int
	// MaxSpare limits the requests that AcquireSpare has admitted.
	MaxSpare int
	// MaxStarting limits the requests that were admitted less than StartTimeout ago. Requests that end quickly are
	// bound by the CPU, and running more of them at once only delays all other work. A request that takes longer is
	// waiting for its cluster, so it no longer counts. Zero means no limit.
	MaxStarting  int
	StartTimeout time.Duration
	// IsCPUBusy reports whether the process has a backlog of work. Requests are then slow because they wait for the
	// CPU, so they keep counting toward MaxStarting, for at most maxStartExtensions further timeouts. It may be nil.
	IsCPUBusy func() bool
}

// maxStartExtensions keeps a busy CPU and a few slow clusters from blocking all other clusters.
const maxStartExtensions = 10

// maxRunnablePerCPU is the number of goroutines that may wait for each CPU before the process counts as busy.
const maxRunnablePerCPU = 2

// IsCPUBusy reports whether goroutines of this process are waiting for a CPU.
func IsCPUBusy() bool {
	sample := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64() > uint64(maxRunnablePerCPU*runtime.GOMAXPROCS(0))
}

// Request asks for permission to run an operation.
type Request struct {
	// Flow identifies the requests that share one turn, such as those of one rollout.
	Flow string
	// Agent identifies the agent that serves Account. It is empty if none is connected.
	Account, Agent string
	// MaxPerAccount limits the admitted requests of Account. One request is always allowed.
	MaxPerAccount int
}

// Queue admits requests within its limits. It is safe for concurrent use.
type Queue struct {
	limits Limits

	mu                                 sync.Mutex
	admitted, starting, waiting, spare int
	// byAccount and byAgent count the admitted requests. They have no entry for zero.
	byAccount, byAgent map[string]int
	// turns holds each *flow that has waiting requests, starting with the flow whose turn is next.
	turns list.List
	flows map[string]*flow
}

type flow struct {
	name    string
	turn    *list.Element
	tickets []*ticket
}

// ticket is the state of one request. Queue.mu guards its fields.
type ticket struct {
	Request

	// ready is closed when the request is admitted.
	ready                           chan struct{}
	isAdmitted, isStarting, isSpare bool
	startTimer                      *time.Timer
	startExtensions                 int
}

// NewQueue returns an empty queue.
func NewQueue(limits Limits) *Queue {
	return &Queue{limits: limits, byAccount: map[string]int{}, byAgent: map[string]int{}, flows: map[string]*flow{}}
}

// Waiting returns the number of requests that are waiting.
func (q *Queue) Waiting() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.waiting
}

// Acquire waits until a request is admitted, or returns ctx's error. The caller must call release when its operation
// has ended.
func (q *Queue) Acquire(ctx context.Context, r Request) (release func(), err error) {
	t := &ticket{Request: r, ready: make(chan struct{})}
	release = func() { q.remove(t) }
	if q.admitOrEnqueue(t) {
		return release, nil
	}
	select {
	case <-t.ready:
		return release, nil
	case <-ctx.Done():
		release()
		return nil, ctx.Err()
	}
}

// AcquireSpare admits an optional request without waiting, or returns nil. Such requests do not count as starting. They
// leave half of an agent's limit and one request of an account to the others, and need a connected agent.
func (q *Queue) AcquireSpare(r Request) (release func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if r.Agent == "" || q.spare >= q.limits.MaxSpare || q.admitted >= q.limits.MaxTotal/2 ||
		q.byAgent[r.Agent] >= q.limits.MaxPerAgent/2 || q.byAccount[r.Account] >= r.MaxPerAccount-1 {
		return nil
	}
	t := &ticket{Request: r, isAdmitted: true, isSpare: true}
	q.count(t, 1)
	return func() { q.remove(t) }
}

func (q *Queue) admitOrEnqueue(t *ticket) (admitted bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	// This overtakes no request that could run: while the queue has room, each waiting request waits for its account or
	// its agent.
	if q.hasRoom() && q.hasRoomFor(t) {
		q.admit(t)
		return true
	}
	f := q.flows[t.Flow]
	if f == nil {
		f = &flow{name: t.Flow}
		f.turn, q.flows[t.Flow] = q.turns.PushBack(f), f
	}
	f.tickets = append(f.tickets, t)
	q.waiting++
	return false
}

func (q *Queue) hasRoom() bool {
	return q.admitted < q.limits.MaxTotal && (q.limits.MaxStarting == 0 || q.starting < q.limits.MaxStarting)
}

func (q *Queue) hasRoomFor(t *ticket) bool {
	n := q.byAccount[t.Account]
	return n == 0 || n < t.MaxPerAccount && (t.Agent == "" || q.byAgent[t.Agent] < q.limits.MaxPerAgent)
}

func (q *Queue) admit(t *ticket) {
	q.count(t, 1)
	if q.limits.MaxStarting > 0 {
		q.starting++
		t.isStarting, t.startTimer = true, time.AfterFunc(q.limits.StartTimeout, func() {
			q.mu.Lock()
			defer q.mu.Unlock()
			if t.isStarting && t.startExtensions < maxStartExtensions && q.limits.IsCPUBusy != nil &&
				q.limits.IsCPUBusy() {
				t.startExtensions++
				t.startTimer.Reset(q.limits.StartTimeout)
				return
			}
			q.endStart(t)
			q.admitWaiting()
		})
	}
	t.isAdmitted = true
	close(t.ready)
}

func (q *Queue) endStart(t *ticket) {
	if t.isStarting {
		t.isStarting = false
		t.startTimer.Stop()
		q.starting--
	}
}

func (q *Queue) count(t *ticket, delta int) {
	add := func(counts map[string]int, key string) {
		if counts[key] += delta; counts[key] == 0 {
			delete(counts, key)
		}
	}
	q.admitted += delta
	if t.isSpare {
		q.spare += delta
	}
	add(q.byAccount, t.Account)
	add(q.byAgent, t.Agent)
}

// remove ends a request, whether it is admitted or still waiting. It does nothing if the request has already ended.
func (q *Queue) remove(t *ticket) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if t.isAdmitted {
		t.isAdmitted = false
		q.endStart(t)
		q.count(t, -1)
		q.admitWaiting()
	} else if f := q.flows[t.Flow]; f != nil {
		if i := slices.Index(f.tickets, t); i >= 0 {
			q.dequeue(f, i)
		}
	}
}

// admitWaiting admits one request of each flow in turn, until no further request fits. A flow that has no request that
// fits keeps its place.
func (q *Queue) admitWaiting() {
	for turn := q.turns.Front(); turn != nil && q.hasRoom(); {
		f, next := turn.Value.(*flow), turn.Next()
		if i := slices.IndexFunc(f.tickets, q.hasRoomFor); i >= 0 {
			q.admit(f.tickets[i])
			q.turns.MoveToBack(turn)
			if q.dequeue(f, i); next == nil {
				next = q.turns.Front()
			}
		}
		turn = next
	}
}

func (q *Queue) dequeue(f *flow, i int) {
	q.waiting--
	if f.tickets = slices.Delete(f.tickets, i, i+1); len(f.tickets) == 0 {
		q.turns.Remove(f.turn)
		delete(q.flows, f.name)
	}
}
