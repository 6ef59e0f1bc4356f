package cache

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/backoff"
)

const (
	// attemptTimeout ends a transaction that hangs.
	attemptTimeout = 2 * time.Minute
	// conflictPause is about how long a transaction waits that lost against another one.
	conflictRetryDelay = 10 * time.Millisecond
	// firstPause and lastPause are between attempts while the database is away.
	minRetryDelay, maxRetryDelay = 100 * time.Millisecond, 5 * time.Second
	// patience is how often a statement is tried that the server refuses for a reason that is not known to pass.
	maxAttempts = 5
	// quiet is between two log lines about the same trouble.
	logInterval = 30 * time.Second
)

// work takes tasks and commits them until ctx ends.
func (w *Writer) runWorker(ctx context.Context) error {
	for ctx.Err() == nil {
		tasks, barriers := w.queue.takeBatch(w.opts.MaxTransactionBytes, w.opts.MaxTransactionChanges)
		w.finishTasks(barriers, make([]outcome, len(barriers)))
		if len(tasks) == 0 {
			select {
			case <-ctx.Done():
			case <-w.queue.wake:
			}
			continue
		}
		// The order across accounts does not matter, that of an account's own tasks stays.
		slices.SortStableFunc(tasks, func(a, b *task) int { return cmp.Compare(a.account, b.account) })
		w.metrics.busyWorkers.Inc()
		start := time.Now()
		outcomes := w.commit(ctx, tasks)
		w.metrics.busyWorkers.Dec()
		w.metrics.workerTime.Since(start)
		if ctx.Err() != nil {
			// Before room is given back, or those who wait for it would get in.
			w.queue.closeIntake()
		}
		w.finishTasks(tasks, outcomes)
	}
	return nil
}

// errLocked is the outcome of a task that has not ended: somebody else has a row of its account locked.
var errLocked = errors.New("cannot update the account's cache because a row is locked by another transaction")

// end tells how tasks ended and gives back what they held: the room first, so that whoever is told finds it, and the
// accounts last, or another worker could end their next tasks before. Those that wait for a lock go back to the queue.
func (w *Writer) finishTasks(tasks []*task, outcomes []outcome) {
	var finished, locked []*task
	for i, t := range tasks {
		if errors.Is(outcomes[i].err, errLocked) {
			locked = append(locked, t)
		} else {
			finished = append(finished, t)
		}
		if outcomes[i].err == nil {
			w.recordWrittenGroups(t)
		}
	}
	w.queue.releaseCapacity(finished)
	for i, t := range tasks {
		o := outcomes[i]
		if errors.Is(o.err, errLocked) {
			continue
		}
		if o.err == nil {
			o.rejected = append(slices.Clip(t.rejected), o.rejected...)
		}
		if !t.barrier {
			w.metrics.observeTask(t, o)
		}
		t.onDone(o)
	}
	for _, account := range w.queue.releaseAccounts(finished, locked) {
		w.opts.Log.Warn("another transaction has locked rows of this account; its cache updates are delayed, other accounts are not affected",
			"account", account)
	}
}

func failAll(tasks []*task, err error) []outcome {
	return slices.Repeat([]outcome{{err: err}}, len(tasks))
}

// commit writes tasks in one transaction, or in several when the database refuses what one of them holds.
func (w *Writer) commit(ctx context.Context, tasks []*task) []outcome {
	unknownErrors, delay := 0, minRetryDelay
	var lastLogged time.Time
	for {
		outcomes, err := w.tryCommit(ctx, tasks)
		switch {
		case err == nil:
			return outcomes
		case ctx.Err() != nil:
			return failAll(tasks, ErrStopped)
		case store.IsInvalidData(err):
			return w.bisectInvalidData(ctx, tasks, err)
		case store.IsNoTable(err):
			w.tables.reset()
		case store.IsLockTimeout(err):
			w.metrics.retries.WithLabelValues("conflict").Inc()
			return w.commitSeparately(ctx, tasks, errLocked)
		case store.IsConflict(err):
			w.metrics.retries.WithLabelValues("conflict").Inc()
			_ = backoff.Sleep(ctx, conflictRetryDelay/2+rand.N(conflictRetryDelay))
			continue
		case store.IsUnavailable(err):
			w.opts.Store.CloseIdleConnections()
		default:
			// A refusal that we do not know. It may pass; when it does not, it must not hold up other accounts.
			if unknownErrors++; unknownErrors == maxAttempts {
				return w.commitSeparately(ctx, tasks, err)
			}
		}
		w.metrics.retries.WithLabelValues("failure").Inc()
		if time.Since(lastLogged) > logInterval {
			w.opts.Log.Warn("cache write failed; retrying", "error", err, "accounts", len(tasks))
			lastLogged = time.Now()
		}
		_ = backoff.Sleep(ctx, delay/2+rand.N(delay))
		delay = min(2*delay, maxRetryDelay)
	}
}

// attempt is one transaction.
func (w *Writer) tryCommit(ctx context.Context, tasks []*task) ([]outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	start := time.Now()
	// Tables first: making one would commit the transaction.
	missing, err := w.tables.ensure(ctx, w.opts.Store, w.tableChanges(tasks, nil))
	if err != nil {
		return nil, err
	}
	result, err := w.opts.Store.WriteCache(ctx, taskFences(tasks), func(fenced map[string]bool) []store.TableChange {
		return slices.DeleteFunc(w.tableChanges(tasks, fenced), func(c store.TableChange) bool {
			return missing[c.RowTable]
		})
	})
	if err != nil {
		return nil, err
	}
	w.metrics.observeTransaction(time.Since(start), tasks, result)
	outcomes := make([]outcome, len(tasks))
	for i, t := range tasks {
		switch {
		case result.Fenced[t.account]:
			outcomes[i].err = ErrFenced
		default:
			outcomes[i].rejected = collisionRejections(t, result.Collided)
			if len(tasks) == 1 {
				outcomes[i].deleted = result.Deleted
			}
		}
	}
	return outcomes, nil
}

// fences are the accounts of tasks that are sorted by account.
func taskFences(tasks []*task) []store.Fence {
	list := make([]store.Fence, 0, len(tasks))
	for _, t := range tasks {
		if n := len(list); n == 0 || list[n-1].Account != t.account {
			list = append(list, t.fence())
		}
	}
	return list
}

// isolate writes tasks of which one holds something that the database refuses: each half by itself, down to the one
// item.
func (w *Writer) bisectInvalidData(ctx context.Context, tasks []*task, cause error) []outcome {
	if len(tasks) > 1 {
		return w.commitInOrder(ctx, slices.Chunk(tasks, (len(tasks)+1)/2))
	}
	t := tasks[0]
	if len(t.items) <= 1 {
		w.opts.Log.Warn("database rejected a row", "account", t.account, "error", cause)
		var o outcome
		for i := range t.items {
			o.rejected = append(o.rejected, t.items[i].rejection(t.account, t.epoch,
				"rejected by the database: "+cause.Error()))
		}
		return []outcome{o}
	}
	middle := len(t.items) / 2
	var combined outcome
	for _, items := range [][]item{t.items[:middle], t.items[middle:]} {
		o := w.commit(ctx, []*task{{account: t.account, holder: t.holder, epoch: t.epoch, items: items}})[0]
		combined.rejected = append(combined.rejected, o.rejected...)
		combined.deleted += o.deleted
		if o.err != nil {
			combined.err = o.err
			break
		}
	}
	return []outcome{combined}
}

// separate writes tasks one by one, so that an account whose write fails alone keeps no other one from being written. A
// session whose write failed starts over later.
func (w *Writer) commitSeparately(ctx context.Context, tasks []*task, cause error) []outcome {
	singleAccount := tasks[0].account == tasks[len(tasks)-1].account
	if len(tasks) == 1 || singleAccount && errors.Is(cause, errLocked) {
		return failAll(tasks, cause)
	}
	return w.commitInOrder(ctx, slices.Chunk(tasks, 1))
}

// inTurn writes parts of tasks one after the other. What follows a write of an account that did not come through must
// not overtake it, and ends as that one did.
func (w *Writer) commitInOrder(ctx context.Context, parts iter.Seq[[]*task]) (outcomes []outcome) {
	account, lastErr := "", error(nil)
	for part := range parts {
		for lastErr != nil && len(part) > 0 && part[0].account == account {
			outcomes, part = append(outcomes, outcome{err: lastErr}), part[1:]
		}
		if len(part) == 0 {
			continue
		}
		outcomes = append(outcomes, w.commit(ctx, part)...)
		account, lastErr = part[len(part)-1].account, outcomes[len(outcomes)-1].err
	}
	return outcomes
}
