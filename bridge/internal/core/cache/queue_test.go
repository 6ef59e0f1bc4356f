package cache

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
)

// newFilledQueue returns a queue for 4 workers with 40 accounts, whose tasks have 10 changes each.
func newFilledQueue(t *testing.T, tasksPerAccount int) *writeQueue {
	t.Helper()
	q := newWriteQueue(1<<20, 100_000, 4)
	for i := range 40 {
		for range tasksPerAccount {
			if err := q.push(t.Context(), &writeTask{account: fmt.Sprint("account-", i), items: make([]writeItem, 10),
				sizeBytes: 10}); err != nil {
				t.Fatal(err)
			}
		}
	}
	return q
}

func countByAccount(tasks []*writeTask) map[string]int {
	accounts := map[string]int{}
	for _, t := range tasks {
		accounts[t.account]++
	}
	return accounts
}

func TestQueue_BatchesSmallBacklogIntoOneTransaction(t *testing.T) {
	q := newFilledQueue(t, 1)
	tasks, _ := q.takeBatch(1<<20, 1000)
	if got := len(countByAccount(tasks)); got != 40 {
		t.Errorf("the first worker took %d accounts of 40", got)
	}
}

func TestQueue_SplitsLargeBacklogAcrossWorkers(t *testing.T) {
	q := newFilledQueue(t, 10)
	seen := map[string]bool{}
	for worker := range 4 {
		tasks, _ := q.takeBatch(1<<20, 1000)
		accounts := countByAccount(tasks)
		if len(accounts) != 10 || len(tasks) != 100 {
			t.Errorf("worker %d took %d tasks of %d accounts, not a full transaction of a quarter of them", worker,
				len(tasks), len(accounts))
		}
		for account := range accounts {
			if seen[account] {
				t.Errorf("two workers have %s", account)
			}
			seen[account] = true
		}
	}
	if len(seen) != 40 {
		t.Errorf("the workers have %d accounts of 40", len(seen))
	}
}

func TestWriter_ReportsOutcomeBeforeNextWriteStarts(t *testing.T) {
	w := New(Options{})
	var started []*writeTask
	first := &writeTask{account: "a", onDone: func(taskResult) { started, _ = w.queue.takeBatch(1<<20, 1000) }}
	second := &writeTask{account: "a"}
	if err := w.queue.push(t.Context(), first); err != nil {
		t.Fatal(err)
	}
	tasks, _ := w.queue.takeBatch(1<<20, 1000)
	if err := w.queue.push(t.Context(), second); err != nil {
		t.Fatal(err)
	}
	w.finishTasks(tasks, make([]taskResult, len(tasks)))
	if len(started) > 0 {
		t.Error("another worker took the account's next write before the previous outcome was reported")
	}
	if next, _ := w.queue.takeBatch(1<<20, 1000); len(next) != 1 || next[0] != second {
		t.Errorf("got %d writes, want the account's next write", len(next))
	}
}

func TestQueue_SharesTransactionBetweenQuietAndBusyAccounts(t *testing.T) {
	for _, quietAccounts := range []int{1, 500} {
		q := newWriteQueue(1<<30, 100_000, 4)
		for i := range 200 + quietAccounts {
			task := &writeTask{account: fmt.Sprint("busy-", i), sizeBytes: 128 << 10}
			if i >= 200 {
				task = &writeTask{account: fmt.Sprint("quiet-", i-200), sizeBytes: 16 << 10}
			}
			if err := q.push(t.Context(), task); err != nil {
				t.Fatal(err)
			}
		}
		tasks, _ := q.takeBatch(1<<20, 1000)
		if got := countByAccount(tasks); got["quiet-0"] != 1 || got["busy-0"] != 1 || got["busy-3"] != 1 {
			t.Errorf("with %d quiet accounts, the first transaction has %v", quietAccounts, got)
		}
	}
}

func pushTasks(t *testing.T, q *writeQueue, tasks ...*writeTask) {
	t.Helper()
	for _, task := range tasks {
		must.NoError(t, q.push(t.Context(), task))
	}
}

// expectBatch takes a batch of at most 100 bytes, and checks its tasks, followed by its barriers.
func expectBatch(t *testing.T, q *writeQueue, description string, want ...*writeTask) {
	t.Helper()
	tasks, barriers := q.takeBatch(100, 100)
	if got := slices.Concat(tasks, barriers); !slices.Equal(got, want) {
		t.Fatalf("%s: got the tasks %v, want %v", description, got, want)
	}
}

func TestQueue_BarrierSeparatesWrites(t *testing.T) {
	q := newWriteQueue(1000, 1000, 1)
	before, barrier := &writeTask{account: "a"}, &writeTask{account: "a", isBarrier: true}
	after, last := &writeTask{account: "a"}, &writeTask{account: "a"}
	pushTasks(t, q, before, barrier, after)
	expectBatch(t, q, "before the barrier", before)
	q.releaseAccounts([]*writeTask{before}, nil)
	expectBatch(t, q, "at the barrier", after, barrier)

	q.releaseAccounts([]*writeTask{barrier}, nil)
	pushTasks(t, q, last)
	expectBatch(t, q, "while a write is in progress")
}

func TestQueue_LimitsTransactionSize(t *testing.T) {
	q, first := newWriteQueue(1000, 1000, 1), &writeTask{account: "a", sizeBytes: 60}
	pushTasks(t, q, first, &writeTask{account: "a", sizeBytes: 60}, &writeTask{account: "b", sizeBytes: 60})
	expectBatch(t, q, "a full transaction", first)
}

func TestQueue_CanceledPushFreesItsCapacity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newWriteQueue(100, 1, 1)
		pushTasks(t, q, &writeTask{account: "a", sizeBytes: 50, items: make([]writeItem, 1)})
		for _, task := range []*writeTask{{sizeBytes: 51}, {sizeBytes: 50, items: make([]writeItem, 1)}} {
			if q.push(must.Context(t, time.Second), task) == nil {
				t.Errorf("a full queue accepted %d bytes", task.sizeBytes)
			}
		}
		must.NoError(t, q.push(must.Context(t, time.Second), &writeTask{account: "b", sizeBytes: 50}))
	})
}

func TestQueue_RetriesOneLockedAccountAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newWriteQueue(1000, 1000, 1)
		a, b, later := &writeTask{account: "a"}, &writeTask{account: "b"}, &writeTask{account: "a"}
		pushTasks(t, q, a, b)
		expectBatch(t, q, "the first attempt", a, b)
		pushTasks(t, q, later)
		q.releaseAccounts(nil, []*writeTask{a, b})

		expectBatch(t, q, "the first retry", a)
		expectBatch(t, q, "during a retry")
		time.Sleep(time.Second)
		q.releaseAccounts([]*writeTask{a}, nil)
		expectBatch(t, q, "after the lock is released", later)
		expectBatch(t, q, "during the pause")
		time.Sleep(time.Second)
		expectBatch(t, q, "after the pause", b)
	})
}

// The writer has no store, so a read of the outdated rows would panic.
func TestReadRows_FindsNothingWhileWritesLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := New(Options{})
		pushTasks(t, w.queue, &writeTask{account: "a"})
		time.Sleep(maxReadLag)
		pushTasks(t, w.queue, &writeTask{account: "b"})
		time.Sleep(time.Second)
		must.NoError(t, w.ReadRows(t.Context(), []string{"b"}, cats.Key{Type: "pod", Scope: "web", Name: "p"},
			func(string, []byte) { t.Error("found a row") }))
	})
}
