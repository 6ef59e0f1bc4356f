package cache

import (
	"fmt"
	"testing"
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
