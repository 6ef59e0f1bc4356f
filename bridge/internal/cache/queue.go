package cache

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/wake"
)

// queue holds tasks by account. A worker takes tasks of many accounts at once; an account is with one worker at a time,
// which keeps its order.
type queue struct {
	// The bounds: what a task takes is given back when it has ended. Both are taken in this order.
	bytes, changes       *semaphore.Weighted
	maxBytes, maxChanges int64
	workers              int
	// One token wakes one worker.
	wake chan struct{}
	// Ends when the queue stops.
	ctx    context.Context
	cancel context.CancelCauseFunc

	mu          sync.Mutex
	accounts    map[string]*accountQueue
	ready       []*accountQueue // with tasks and no worker, in the order in which they became so
	lockRetries lockRetryQueue
	stopped     bool
	stats       queueStats
}

// queueStats is what the queue holds, tasks with a worker included.
type queueStats struct {
	bytes, changes, writes int
	// oldest is when the oldest task came; zero: there is none.
	oldestEnqueuedAt time.Time
	// blocked is how long Submit has waited for room, all in all.
	blockedTime time.Duration
	// saturation is how full the queue is, by its tighter bound, 0 to 1. One that is larger than the queue fills it.
	saturation float64
}

// lane is the queue of one account. It exists while it has tasks or a worker.
type accountQueue struct {
	account    string
	tasks      []*task
	inProgress bool
	enqueuedAt time.Time // of the first task that a worker has
	scheduled  bool
	// aside: somebody else had a row of the account locked when its last task was tried.
	blocked bool
}

func newQueue(maxBytes, maxChanges, workers int) *queue {
	ctx, cancel := context.WithCancelCause(context.Background())
	return &queue{
		bytes: semaphore.NewWeighted(int64(maxBytes)), changes: semaphore.NewWeighted(int64(maxChanges)),
		maxBytes: int64(maxBytes), maxChanges: int64(maxChanges), workers: workers,
		wake: make(chan struct{}, workers), ctx: ctx, cancel: cancel, accounts: map[string]*accountQueue{},
	}
}

// cost is what a task takes of the bounds. One that is larger than all of it waits until it is alone.
func (q *queue) cost(t *task) (bytes, changes int64) {
	return min(int64(t.bytes), q.maxBytes), min(int64(len(t.items)), q.maxChanges)
}

// reserve waits for room.
func (q *queue) reserve(ctx context.Context, t *task) error {
	bytes, changes := q.cost(t)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(q.ctx, func() { cancel(ErrStopped) })()
	start := time.Now()
	err := q.bytes.Acquire(ctx, bytes)
	if err == nil {
		if err = q.changes.Acquire(ctx, changes); err != nil {
			q.bytes.Release(bytes)
		}
	}
	if waited := time.Since(start); waited > time.Millisecond {
		q.mu.Lock()
		q.stats.blockedTime += waited
		q.mu.Unlock()
	}
	if err != nil {
		return context.Cause(ctx)
	}
	return nil
}

// release gives back what a task took.
func (q *queue) release(t *task) {
	bytes, changes := q.cost(t)
	q.bytes.Release(bytes)
	q.changes.Release(changes)
}

// push adds a task; it blocks while the queue is full.
func (q *queue) push(ctx context.Context, t *task) error {
	t.enqueuedAt = time.Now()
	if err := q.reserve(ctx, t); err != nil {
		return err
	}
	if !q.add(t) {
		q.release(t)
		return ErrStopped
	}
	q.wakeWorker()
	return nil
}

func (q *queue) add(t *task) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.stopped {
		return false
	}
	aq := q.accounts[t.account]
	if aq == nil {
		aq = &accountQueue{account: t.account}
		q.accounts[t.account] = aq
	}
	aq.tasks = append(aq.tasks, t)
	q.stats.writes++
	q.stats.bytes += t.bytes
	q.stats.changes += len(t.items)
	q.schedule(aq)
	return true
}

// list puts a lane that has work and no worker at the end of the ready ones, or of those that stand aside. The lock is
// held.
func (q *queue) schedule(aq *accountQueue) {
	if len(aq.tasks) == 0 || aq.inProgress || aq.scheduled {
		return
	}
	aq.scheduled = true
	if aq.blocked {
		q.lockRetries.accounts = append(q.lockRetries.accounts, aq)
		return
	}
	q.ready = append(q.ready, aq)
}

// signal wakes a worker. When the channel is full, all of them are about to look anyway.
func (q *queue) wakeWorker() {
	wake.Up(q.wake)
}

// idle tells whether the account has nothing queued or under way.
func (q *queue) isIdle(account string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.accounts[account] == nil
}

// take returns tasks for one transaction: the first of each ready account, and then more of the same accounts, as long
// as the limits allow. Tasks of one account are in order and have one fence. The accounts are the caller's until
// free. While more waits than one transaction holds, a worker takes its part of the accounts only: with all of them,
// it would be the only one that works. Barriers that are reached are returned apart, to be ended at once.
func (q *queue) takeBatch(maxBytes, maxChanges int) (tasks, barriers []*task) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if t := q.lockRetries.startAttempt(time.Now()); t != nil {
		if len(q.ready) > 0 {
			q.wakeWorker()
		}
		return []*task{t}, nil
	}
	bytes, changes := 0, 0
	fits := func(t *task) bool {
		return len(tasks) == 0 || bytes+t.bytes <= maxBytes && changes+len(t.items) <= maxChanges
	}
	// One after the other, so that an account with a long queue does not fill the transaction alone.
	var claimed []*accountQueue
	maxAccounts := len(q.accounts)
	if q.stats.bytes > maxBytes || q.stats.changes > maxChanges {
		maxAccounts = (maxAccounts + q.workers - 1) / q.workers
	}
	for len(q.ready) > 0 && len(claimed) < maxAccounts {
		aq := q.ready[0]
		barriers = append(barriers, aq.popBarriers()...)
		if len(aq.tasks) > 0 && !fits(aq.tasks[0]) {
			break
		}
		q.ready, aq.scheduled = q.ready[1:], false
		if len(aq.tasks) == 0 {
			delete(q.accounts, aq.account)
			continue
		}
		t := aq.pop()
		aq.inProgress, aq.enqueuedAt = true, t.enqueuedAt
		tasks, claimed = append(tasks, t), append(claimed, aq)
		bytes, changes = bytes+t.bytes, changes+len(t.items)
	}
	for i := 0; i < len(claimed); {
		aq := claimed[i]
		if len(aq.tasks) == 0 || aq.tasks[0].barrier || aq.tasks[0].fence() != fenceOf(tasks, aq.account) ||
			!fits(aq.tasks[0]) {
			i++
			continue
		}
		t := aq.pop()
		tasks = append(tasks, t)
		bytes, changes = bytes+t.bytes, changes+len(t.items)
	}
	if len(q.ready) > 0 {
		q.wakeWorker()
	}
	return tasks, barriers
}

func fenceOf(tasks []*task, account string) store.Fence {
	return tasks[slices.IndexFunc(tasks, func(t *task) bool { return t.account == account })].fence()
}

func (aq *accountQueue) pop() *task {
	t := aq.tasks[0]
	aq.tasks[0] = nil
	aq.tasks = aq.tasks[1:]
	return t
}

func (aq *accountQueue) popBarriers() (barriers []*task) {
	for len(aq.tasks) > 0 && aq.tasks[0].barrier {
		barriers = append(barriers, aq.pop())
	}
	return barriers
}

// ended gives back the room that tasks took. Their accounts stay with the worker until free.
func (q *queue) releaseCapacity(tasks []*task) {
	q.mu.Lock()
	for _, t := range tasks {
		q.stats.writes--
		q.stats.bytes -= t.bytes
		q.stats.changes -= len(t.items)
	}
	q.mu.Unlock()
	for _, t := range tasks {
		q.release(t)
	}
}

// free gives accounts back, so that their next tasks can be taken. Tasks that wait for a lock go back to the front;
// news are their accounts that did not wait before.
func (q *queue) releaseAccounts(tasks, locked []*task) (newlyLocked []string) {
	q.mu.Lock()
	newlyLocked = q.requeueLocked(locked)
	hasWork := len(locked) > 0
	for _, t := range tasks {
		aq := q.accounts[t.account]
		if aq == nil || t.barrier || !aq.inProgress {
			continue
		}
		aq.inProgress = false
		if aq.blocked {
			aq.blocked = false
			q.finishLockRetry()
		}
		if len(aq.tasks) == 0 {
			delete(q.accounts, t.account)
			continue
		}
		q.schedule(aq)
		hasWork = true
	}
	q.mu.Unlock()
	if hasWork {
		q.wakeWorker()
	}
	return newlyLocked
}

// refuse lets no further task in.
func (q *queue) closeIntake() {
	q.mu.Lock()
	q.stopped = true
	q.mu.Unlock()
	q.cancel(ErrStopped)
}

// stop refuses further tasks and ends those that wait.
func (q *queue) stop() {
	q.closeIntake()
	q.mu.Lock()
	var pending []*task
	for _, aq := range q.accounts {
		pending = append(pending, aq.tasks...)
		aq.tasks = nil
	}
	q.accounts, q.ready, q.lockRetries.accounts = map[string]*accountQueue{}, nil, nil
	q.mu.Unlock()
	q.releaseCapacity(pending)
	for _, t := range pending {
		t.onDone(outcome{err: ErrStopped})
	}
}

// look returns what the queue holds now.
func (q *queue) currentStats() queueStats {
	q.mu.Lock()
	defer q.mu.Unlock()
	stats := q.stats
	usage := max(float64(stats.bytes)/float64(q.maxBytes), float64(stats.changes)/float64(q.maxChanges))
	stats.saturation = min(usage, 1)
	for _, aq := range q.accounts {
		enqueuedAt := aq.enqueuedAt
		if !aq.inProgress {
			enqueuedAt = aq.tasks[0].enqueuedAt
		}
		if stats.oldestEnqueuedAt.IsZero() || enqueuedAt.Before(stats.oldestEnqueuedAt) {
			stats.oldestEnqueuedAt = enqueuedAt
		}
	}
	return stats
}
