package cache

import (
	"context"
	"sync"
	"time"
)

const (
	// activityPeriod is the time for which a write makes its account count as active.
	activityPeriod = time.Second
	// From minPacedAccounts active accounts, small transactions start batchInterval apart. With fewer accounts, too few
	// changes would share a transaction to justify their lag.
	minPacedAccounts = 10
	batchInterval    = 250 * time.Millisecond
	// A backlog is small below 1/smallBacklogDivisor of a full transaction.
	smallBacklogDivisor = 4
)

// pacer spaces out small transactions while many accounts are active, so that their changes share transactions. A
// transaction costs several times as much as the write of one row. Agents cannot do this batching, because each sees
// only a few changes.
type pacer struct {
	mu sync.Mutex
	// accounts has the accounts that were written since periodStart. previousCount is that of the previous period.
	accounts      map[string]bool
	periodStart   time.Time
	previousCount int
	nextStart     time.Time
}

// recordTransaction records that a transaction starts.
func (p *pacer) recordTransaction(now time.Time, tasks []*writeTask) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if age := now.Sub(p.periodStart); age >= activityPeriod {
		p.previousCount = len(p.accounts)
		if age >= 2*activityPeriod {
			p.previousCount = 0 // The previous period had no transaction.
		}
		p.accounts = map[string]bool{}
		p.periodStart = now
	}
	for _, t := range tasks {
		p.accounts[t.account] = true
	}
	if p.previousCount >= minPacedAccounts {
		p.nextStart = now.Add(batchInterval)
	}
}

// delay returns how long the next small transaction must wait.
func (p *pacer) delay(now time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(p.nextStart.Sub(now), 0)
}

// awaitBatch reports whether a worker may take tasks now. Otherwise, it waits until the worker should ask again. All
// workers wake up together, and the first one's transaction delays the others.
func (w *Writer) awaitBatch(ctx context.Context) bool {
	delay := w.batchDelay(time.Now())
	if delay == 0 {
		return true
	}
	select {
	case <-time.After(delay):
	case <-w.queue.wakeCh:
	case <-ctx.Done():
	}
	return false
}

// batchDelay returns how long a worker must wait before it takes tasks. A large backlog is not delayed, and neither is
// a caller that waits for its task, because that caller can block a whole session.
func (w *Writer) batchDelay(now time.Time) time.Duration {
	if w.waitingCallers.Load() > 0 || w.queue.exceeds(w.opts.MaxTransactionBytes/smallBacklogDivisor,
		w.opts.MaxTransactionChanges/smallBacklogDivisor) {
		return 0
	}
	return w.pacer.delay(now)
}
