package cache

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/backoff"
)

const (
	// transactionTimeout is the timeout of one transaction.
	transactionTimeout = 2 * time.Minute
	// conflictRetryDelay is the average delay before a transaction is retried after a conflict.
	conflictRetryDelay = 10 * time.Millisecond
	// minRetryDelay and maxRetryDelay bound the backoff while the database is unavailable.
	minRetryDelay, maxRetryDelay = 100 * time.Millisecond, 5 * time.Second
	// maxUnknownErrorAttempts is how often a transaction is attempted if its error is not known to be transient.
	maxUnknownErrorAttempts = 5
	// failureLogInterval is the minimum time between log messages about the same failing write.
	failureLogInterval = 30 * time.Second
)

// runWorker dequeues and commits tasks until ctx is done.
func (w *Writer) runWorker(ctx context.Context) error {
	for ctx.Err() == nil {
		if !w.awaitBatch(ctx) {
			continue
		}
		tasks, barriers := w.queue.takeBatch(w.opts.MaxTransactionBytes, w.opts.MaxTransactionChanges)
		w.finishTasks(barriers, make([]taskResult, len(barriers)))
		if len(tasks) == 0 {
			select {
			case <-ctx.Done():
			case <-w.queue.wakeCh:
			}
			continue
		}
		// The sort is stable, because the tasks of one account must stay in order.
		slices.SortStableFunc(tasks, func(a, b *writeTask) int { return cmp.Compare(a.account, b.account) })
		w.metrics.busyWorkers.Inc()
		start := time.Now()
		w.pacer.recordTransaction(start, tasks)
		outcomes := w.commit(ctx, tasks)
		w.metrics.busyWorkers.Dec()
		w.metrics.workerTime.Since(start)
		if ctx.Err() != nil {
			// Stop the queue before finishTasks frees capacity. Otherwise blocked calls to Submit would add tasks that
			// no worker runs.
			w.queue.stopAccepting()
		}
		w.finishTasks(tasks, outcomes)
	}
	return nil
}

// errRowLocked means that another transaction has locked a row of the task's account. The task must be retried.
var errRowLocked = errors.New("cannot update the account's cache because a row is locked by another transaction")

// finishTasks completes a batch of tasks in three steps. First it releases their queue capacity, so that their
// callbacks see the capacity as available. Then it calls the callbacks. Last it releases the accounts, because another
// worker could otherwise finish an account's next task out of order.
//
// A task that is blocked by a row lock is requeued instead.
func (w *Writer) finishTasks(tasks []*writeTask, outcomes []taskResult) {
	var finished, locked []*writeTask
	for i, t := range tasks {
		if errors.Is(outcomes[i].err, errRowLocked) {
			locked = append(locked, t)
		} else {
			finished = append(finished, t)
		}
		if outcomes[i].err == nil {
			w.recordWrittenRowGroups(t)
		}
	}
	w.queue.releaseCapacity(finished)
	for i, t := range tasks {
		o := outcomes[i]
		if errors.Is(o.err, errRowLocked) {
			continue
		}
		if o.err == nil {
			o.rejections = append(slices.Clip(t.rejections), o.rejections...)
		}
		if !t.isBarrier {
			w.metrics.observeTask(t, o)
		}
		t.onDone(o)
	}
	for _, account := range w.queue.releaseAccounts(finished, locked) {
		w.opts.Log.Warn("another transaction has locked rows of this account; its cache updates are delayed, other accounts are not affected",
			"account", account)
	}
}

func failedResults(tasks []*writeTask, err error) []taskResult {
	return slices.Repeat([]taskResult{{err: err}}, len(tasks))
}

// commit writes tasks in one transaction, or in several if the database rejects the data of a task.
func (w *Writer) commit(ctx context.Context, tasks []*writeTask) []taskResult {
	unknownErrors, delay := 0, minRetryDelay
	var lastLogged time.Time
	for {
		outcomes, err := w.tryCommit(ctx, tasks)
		switch {
		case err == nil:
			return outcomes
		case ctx.Err() != nil:
			return failedResults(tasks, ErrStopped)
		case store.IsInvalidData(err):
			return w.bisectInvalidData(ctx, tasks, err)
		case store.IsNoTable(err):
			w.tables.reset()
		case store.IsLockTimeout(err):
			w.metrics.retries.WithLabelValues("conflict").Inc()
			return w.commitSeparately(ctx, tasks, errRowLocked)
		case store.IsConflict(err):
			w.metrics.retries.WithLabelValues("conflict").Inc()
			_ = backoff.Sleep(ctx, conflictRetryDelay/2+rand.N(conflictRetryDelay))
			continue
		case store.IsUnavailable(err):
			w.opts.Store.CloseIdleConnections()
		default:
			// Retry an unknown error, because it may be transient. If it persists, commit each task separately so that
			// the failing task does not block other accounts.
			if unknownErrors++; unknownErrors == maxUnknownErrorAttempts {
				return w.commitSeparately(ctx, tasks, err)
			}
		}
		w.metrics.retries.WithLabelValues("failure").Inc()
		if time.Since(lastLogged) > failureLogInterval {
			w.opts.Log.Warn("cache write failed; retrying", "error", err, "accounts", len(tasks))
			lastLogged = time.Now()
		}
		_ = backoff.Sleep(ctx, delay/2+rand.N(delay))
		delay = min(2*delay, maxRetryDelay)
	}
}

// tryCommit writes tasks in one transaction, without retries.
func (w *Writer) tryCommit(ctx context.Context, tasks []*writeTask) ([]taskResult, error) {
	ctx, cancel := context.WithTimeout(ctx, transactionTimeout)
	defer cancel()
	start := time.Now()
	// Create missing tables before the transaction starts, because MySQL implicitly commits a transaction on CREATE
	// TABLE.
	allChanges := w.tableChanges(tasks, nil)
	missing, err := w.tables.createMissing(ctx, w.opts.Store, allChanges)
	if err != nil {
		return nil, err
	}
	result, err := w.opts.Store.WriteCache(ctx, taskFences(tasks), func(fenced map[string]bool) []store.TableChange {
		changes := slices.Clone(allChanges) // WriteCache calls this function again if it retries.
		if len(fenced) > 0 {
			changes = w.tableChanges(tasks, fenced)
		}
		return slices.DeleteFunc(changes, func(c store.TableChange) bool { return missing[c.RowTable] })
	})
	if err != nil {
		return nil, err
	}
	w.metrics.observeTransaction(time.Since(start), tasks, result)
	outcomes := make([]taskResult, len(tasks))
	for i, t := range tasks {
		switch {
		case result.FencedAccounts[t.account]:
			outcomes[i].err = ErrFenced
		default:
			outcomes[i].rejections = collisionRejections(t, result.CollidedRows)
			if len(tasks) == 1 {
				outcomes[i].deletedCount = result.DeletedCount
			}
		}
	}
	return outcomes, nil
}

// taskFences returns one fence for each account. tasks must be sorted by account.
func taskFences(tasks []*writeTask) []store.Fence {
	list := make([]store.Fence, 0, len(tasks))
	for _, t := range tasks {
		if n := len(list); n == 0 || list[n-1].Account != t.account {
			list = append(list, t.fence())
		}
	}
	return list
}

// bisectInvalidData commits a batch in which the database has rejected a row or link. It splits the batch in half
// repeatedly until the invalid item is isolated, and stores all other items.
func (w *Writer) bisectInvalidData(ctx context.Context, tasks []*writeTask, cause error) []taskResult {
	if len(tasks) > 1 {
		return w.commitInOrder(ctx, slices.Chunk(tasks, (len(tasks)+1)/2))
	}
	t := tasks[0]
	if len(t.items) <= 1 {
		w.opts.Log.Warn("database rejected a row", "account", t.account, "error", cause)
		var o taskResult
		for i := range t.items {
			o.rejections = append(o.rejections, t.items[i].rejection(t.account, t.epoch,
				"rejected by the database: "+cause.Error()))
		}
		return []taskResult{o}
	}
	middle := len(t.items) / 2
	var combined taskResult
	for _, items := range [][]writeItem{t.items[:middle], t.items[middle:]} {
		o := w.commit(ctx, []*writeTask{{account: t.account, agentInstance: t.agentInstance, epoch: t.epoch,
			items: items}})[0]
		combined.rejections = append(combined.rejections, o.rejections...)
		combined.deletedCount += o.deletedCount
		if o.err != nil {
			combined.err = o.err
			break
		}
	}
	return []taskResult{combined}
}

// commitSeparately writes tasks one at a time, so that one failing account does not block the others. If the tasks
// cannot usefully be separated, they all fail with cause.
func (w *Writer) commitSeparately(ctx context.Context, tasks []*writeTask, cause error) []taskResult {
	singleAccount := tasks[0].account == tasks[len(tasks)-1].account
	if len(tasks) == 1 || singleAccount && errors.Is(cause, errRowLocked) {
		return failedResults(tasks, cause)
	}
	return w.commitInOrder(ctx, slices.Chunk(tasks, 1))
}

// commitInOrder commits batches of tasks one after another. If a task fails, the later tasks of the same account fail
// with the same error, so that an account's writes never commit out of order.
func (w *Writer) commitInOrder(ctx context.Context, parts iter.Seq[[]*writeTask]) (outcomes []taskResult) {
	account, lastErr := "", error(nil)
	for part := range parts {
		for lastErr != nil && len(part) > 0 && part[0].account == account {
			outcomes, part = append(outcomes, taskResult{err: lastErr}), part[1:]
		}
		if len(part) == 0 {
			continue
		}
		outcomes = append(outcomes, w.commit(ctx, part)...)
		account, lastErr = part[len(part)-1].account, outcomes[len(outcomes)-1].err
	}
	return outcomes
}
