package cache

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/wake"
)

// writeQueue holds write tasks by account. A worker takes the tasks of many accounts in one batch. Only one worker
// handles an account at a time, which preserves the order of its tasks.
type writeQueue struct {
	// byteSemaphore and changeSemaphore are semaphores that bound the queue. A task acquires byteSemaphore first, and
	// releases both when it finishes.
	byteSemaphore, changeSemaphore *semaphore.Weighted
	maxBytes, maxChanges           int64
	workerCount                    int
	// Each value sent on wakeCh wakes one worker.
	wakeCh chan struct{}
	// ctx is canceled when the queue stops.
	ctx    context.Context
	cancel context.CancelCauseFunc

	mu            sync.Mutex
	accounts      map[string]*accountQueue
	readyAccounts []*accountQueue // accounts with tasks and no worker, in FIFO order
	lockRetries   lockRetryQueue
	stopped       bool
	stats         queueStats
}

// queueStats describes the content of the queue, including tasks in progress.
type queueStats struct {
	bytes, changeCount, writeCount int
	// oldestEnqueuedAt is when the oldest task was enqueued, or zero if the queue is empty.
	oldestEnqueuedAt time.Time
	// totalCapacityWait is the total time that Submit has waited for capacity.
	totalCapacityWait time.Duration
	// fillRatio is how full the queue is, from 0 to 1. It is measured in bytes or in changes, whichever is closer to
	// its limit.
	fillRatio float64
}

// accountQueue holds the tasks of one account. It exists while the account has tasks or a worker.
type accountQueue struct {
	account              string
	tasks                []*writeTask
	inProgress           bool
	inProgressEnqueuedAt time.Time // when the first task in progress was enqueued
	awaitingWorker       bool
	// blockedByLock is true if the account's last attempt timed out on a row that another transaction had locked.
	blockedByLock bool
}

func newWriteQueue(maxBytes, maxChanges, workers int) *writeQueue {
	ctx, cancel := context.WithCancelCause(context.Background())
	return &writeQueue{
		byteSemaphore:   semaphore.NewWeighted(int64(maxBytes)),
		changeSemaphore: semaphore.NewWeighted(int64(maxChanges)),
		maxBytes:        int64(maxBytes), maxChanges: int64(maxChanges), workerCount: workers,
		wakeCh: make(chan struct{}, workers), ctx: ctx, cancel: cancel, accounts: map[string]*accountQueue{},
	}
}

// requiredCapacity returns the queue capacity that a task needs. The result is capped at the total capacity, so an
// oversized task waits until the queue is empty.
func (q *writeQueue) requiredCapacity(t *writeTask) (bytes, changes int64) {
	return min(int64(t.sizeBytes), q.maxBytes), min(int64(len(t.items)), q.maxChanges)
}

// reserveCapacity blocks until the queue has space for t, and reserves that space.
func (q *writeQueue) reserveCapacity(ctx context.Context, t *writeTask) error {
	bytes, changes := q.requiredCapacity(t)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(q.ctx, func() { cancel(ErrStopped) })()
	start := time.Now()
	err := q.byteSemaphore.Acquire(ctx, bytes)
	if err == nil {
		if err = q.changeSemaphore.Acquire(ctx, changes); err != nil {
			q.byteSemaphore.Release(bytes)
		}
	}
	if waited := time.Since(start); waited > time.Millisecond {
		q.mu.Lock()
		q.stats.totalCapacityWait += waited
		q.mu.Unlock()
	}
	if err != nil {
		return context.Cause(ctx)
	}
	return nil
}

// release returns the capacity that t reserved.
func (q *writeQueue) release(t *writeTask) {
	bytes, changes := q.requiredCapacity(t)
	q.byteSemaphore.Release(bytes)
	q.changeSemaphore.Release(changes)
}

// push adds a task; it blocks while the queue is full.
func (q *writeQueue) push(ctx context.Context, t *writeTask) error {
	t.enqueuedAt = time.Now()
	if err := q.reserveCapacity(ctx, t); err != nil {
		return err
	}
	if !q.add(t) {
		q.release(t)
		return ErrStopped
	}
	q.wakeWorker()
	return nil
}

func (q *writeQueue) add(t *writeTask) bool {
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
	q.stats.writeCount++
	q.stats.bytes += t.sizeBytes
	q.stats.changeCount += len(t.items)
	q.schedule(aq)
	return true
}

// schedule appends an account to readyAccounts if it has tasks and no worker. An account that is blocked by a row lock
// goes to the lock retry queue instead. The caller must hold q.mu.
func (q *writeQueue) schedule(aq *accountQueue) {
	if len(aq.tasks) == 0 || aq.inProgress || aq.awaitingWorker {
		return
	}
	aq.awaitingWorker = true
	if aq.blockedByLock {
		q.lockRetries.accounts = append(q.lockRetries.accounts, aq)
		return
	}
	q.readyAccounts = append(q.readyAccounts, aq)
}

// wakeWorker wakes one worker. If the channel is full, all workers are already about to check the queue.
func (q *writeQueue) wakeWorker() {
	wake.Notify(q.wakeCh)
}

// isIdle reports whether the account has no queued or running tasks.
func (q *writeQueue) isIdle(account string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.accounts[account] == nil
}

// exceeds reports whether the queued and running tasks exceed either size.
func (q *writeQueue) exceeds(bytes, changes int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.stats.bytes > bytes || q.stats.changeCount > changes
}

// takeBatch removes and returns the tasks for one transaction. It takes the first task of each ready account, and then
// further tasks of those accounts until maxBytes or maxChanges is reached. The tasks of one account are in order and
// have the same fence. No other worker handles those accounts until the caller calls releaseAccounts.
//
// If the backlog exceeds one transaction, takeBatch takes only one worker's share of the accounts, so that the other
// workers are not idle. Quiet accounts then get up to half of the transaction out of turn.
//
// Barrier tasks (see writeTask.isBarrier) at the front of an account's queue are returned separately. The caller must
// finish them immediately.
func (q *writeQueue) takeBatch(maxBytes, maxChanges int) (tasks, barriers []*writeTask) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if t := q.lockRetries.startAttempt(time.Now()); t != nil {
		if len(q.readyAccounts) > 0 {
			q.wakeWorker()
		}
		return []*writeTask{t}, nil
	}
	bytes, changes := 0, 0
	fits := func(t *writeTask) bool {
		return len(tasks) == 0 || bytes+t.sizeBytes <= maxBytes && changes+len(t.items) <= maxChanges
	}
	// Take one task from each account first, so that an account with a long queue does not fill the transaction alone.
	var claimed []*accountQueue
	maxAccounts := len(q.accounts)
	if q.stats.bytes > maxBytes || q.stats.changeCount > maxChanges {
		maxAccounts = (maxAccounts + q.workerCount - 1) / q.workerCount
		q.prioritizeQuietAccounts(maxAccounts/2, maxBytes/2, maxChanges/2)
	}
	for len(q.readyAccounts) > 0 && len(claimed) < maxAccounts {
		aq := q.readyAccounts[0]
		barriers = append(barriers, aq.popBarriers()...)
		if len(aq.tasks) > 0 && !fits(aq.tasks[0]) {
			break
		}
		q.readyAccounts, aq.awaitingWorker = q.readyAccounts[1:], false
		if len(aq.tasks) == 0 {
			delete(q.accounts, aq.account)
			continue
		}
		t := aq.pop()
		aq.inProgress, aq.inProgressEnqueuedAt = true, t.enqueuedAt
		tasks, claimed = append(tasks, t), append(claimed, aq)
		bytes, changes = bytes+t.sizeBytes, changes+len(t.items)
	}
	for i := 0; i < len(claimed); {
		aq := claimed[i]
		if len(aq.tasks) == 0 || aq.tasks[0].isBarrier || aq.tasks[0].fence() != fenceOf(tasks, aq.account) ||
			!fits(aq.tasks[0]) {
			i++
			continue
		}
		t := aq.pop()
		tasks = append(tasks, t)
		bytes, changes = bytes+t.sizeBytes, changes+len(t.items)
	}
	if len(q.readyAccounts) > 0 {
		q.wakeWorker()
	}
	return tasks, barriers
}

// maxQuietBytes is the largest backlog of a quiet account: about ten pods.
const maxQuietBytes = 64 << 10

// prioritizeQuietAccounts moves quiet accounts to the front of readyAccounts, up to the given totals, so that their lag
// does not grow with the number of busy accounts. The caller must hold q.mu.
func (q *writeQueue) prioritizeQuietAccounts(maxAccounts, maxBytes, maxChanges int) {
	for i, moved := 0, 0; i < len(q.readyAccounts) && moved < maxAccounts; i++ {
		aq, bytes, changes := q.readyAccounts[i], 0, 0
		for _, t := range aq.tasks {
			bytes, changes = bytes+t.sizeBytes, changes+len(t.items)
		}
		if bytes > min(maxQuietBytes, maxBytes) || changes > maxChanges {
			continue
		}
		copy(q.readyAccounts[moved+1:], q.readyAccounts[moved:i])
		q.readyAccounts[moved] = aq
		moved, maxBytes, maxChanges = moved+1, maxBytes-bytes, maxChanges-changes
	}
}

func fenceOf(tasks []*writeTask, account string) store.Fence {
	return tasks[slices.IndexFunc(tasks, func(t *writeTask) bool { return t.account == account })].fence()
}

func (aq *accountQueue) pop() *writeTask {
	t := aq.tasks[0]
	aq.tasks[0] = nil
	aq.tasks = aq.tasks[1:]
	return t
}

func (aq *accountQueue) popBarriers() (barriers []*writeTask) {
	for len(aq.tasks) > 0 && aq.tasks[0].isBarrier {
		barriers = append(barriers, aq.pop())
	}
	return barriers
}

// releaseCapacity frees the queue space of finished tasks. Their accounts stay assigned to the worker until it calls
// releaseAccounts.
func (q *writeQueue) releaseCapacity(tasks []*writeTask) {
	q.mu.Lock()
	for _, t := range tasks {
		q.stats.writeCount--
		q.stats.bytes -= t.sizeBytes
		q.stats.changeCount -= len(t.items)
	}
	q.mu.Unlock()
	for _, t := range tasks {
		q.release(t)
	}
}

// releaseAccounts makes the accounts of the finished tasks available to other workers. It puts the tasks in locked back
// at the front of their queues, and returns the accounts that are newly blocked by a row lock.
func (q *writeQueue) releaseAccounts(tasks, locked []*writeTask) (newlyLocked []string) {
	q.mu.Lock()
	newlyLocked = q.requeueLocked(locked)
	hasWork := len(locked) > 0
	for _, t := range tasks {
		aq := q.accounts[t.account]
		if aq == nil || t.isBarrier || !aq.inProgress {
			continue
		}
		aq.inProgress = false
		if aq.blockedByLock {
			aq.blockedByLock = false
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

// stopAccepting makes the queue reject all further tasks.
func (q *writeQueue) stopAccepting() {
	q.mu.Lock()
	q.stopped = true
	q.mu.Unlock()
	q.cancel(ErrStopped)
}

// stop rejects further tasks and fails the queued ones with ErrStopped.
func (q *writeQueue) stop() {
	q.stopAccepting()
	q.mu.Lock()
	var pending []*writeTask
	for _, aq := range q.accounts {
		pending = append(pending, aq.tasks...)
		aq.tasks = nil
	}
	q.accounts, q.readyAccounts, q.lockRetries.accounts = map[string]*accountQueue{}, nil, nil
	q.mu.Unlock()
	q.releaseCapacity(pending)
	for _, t := range pending {
		t.onDone(taskResult{err: ErrStopped})
	}
}

// currentStats returns the current statistics of the queue.
func (q *writeQueue) currentStats() queueStats {
	q.mu.Lock()
	defer q.mu.Unlock()
	stats := q.stats
	usage := max(float64(stats.bytes)/float64(q.maxBytes), float64(stats.changeCount)/float64(q.maxChanges))
	stats.fillRatio = min(usage, 1)
	for _, aq := range q.accounts {
		enqueuedAt := aq.inProgressEnqueuedAt
		if !aq.inProgress {
			enqueuedAt = aq.tasks[0].enqueuedAt
		}
		if stats.oldestEnqueuedAt.IsZero() || enqueuedAt.Before(stats.oldestEnqueuedAt) {
			stats.oldestEnqueuedAt = enqueuedAt
		}
	}
	return stats
}
