package operations

import (
	"sync"

	"github.com/fairlead/fairlead/internal/wake"
)

// historyQueue holds up to maxQueuedRows rows that wait to be written. Mutations take precedence over reads: a mutation
// is dropped only if the queue is full of mutations. Mutations keep their order, so the row of a finished mutation
// always replaces the row of its start.
type historyQueue struct {
	// rowsAvailable is signaled while the queue has rows.
	rowsAvailable chan struct{}

	mu               sync.Mutex
	mutations, reads []queuedRow
}

func newHistoryQueue() *historyQueue { return &historyQueue{rowsAvailable: wake.New()} }

// push adds a row. It reports whether a row was dropped: either the new row, or the oldest read to make room for it.
func (q *historyQueue) push(e queuedRow) (dropped bool) {
	defer wake.Notify(q.rowsAvailable)
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.mutations)+len(q.reads) >= maxQueuedRows {
		if !e.row.Mutation || len(q.reads) == 0 {
			return true
		}
		q.reads, dropped = dropFirst(q.reads, 1), true
	}
	if e.row.Mutation {
		q.mutations = append(q.mutations, e)
	} else {
		q.reads = append(q.reads, e)
	}
	return dropped
}

// fillBatch moves rows to batch, mutations first, until batch has maxBatchRows rows or the queue is empty.
func (q *historyQueue) fillBatch(batch []queuedRow) []queuedRow {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, rows := range []*[]queuedRow{&q.mutations, &q.reads} {
		n := min(len(*rows), maxBatchRows-len(batch))
		batch = append(batch, (*rows)[:n]...)
		*rows = dropFirst(*rows, n)
	}
	if len(q.mutations)+len(q.reads) > 0 {
		wake.Notify(q.rowsAvailable)
	}
	return batch
}

func (q *historyQueue) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.mutations) + len(q.reads)
}

// dropFirst removes the first n rows. It zeroes them, so that their contents can be garbage collected.
func dropFirst(rows []queuedRow, n int) []queuedRow {
	clear(rows[:n])
	return rows[n:]
}
