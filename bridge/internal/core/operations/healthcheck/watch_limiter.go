package healthcheck

import (
	"cmp"
	"sync"
)

const (
	// maxWatches limits the watches of all holds of a bridge. One agent can serve many accounts, and runs at most 256
	// operations at the same time.
	maxWatches = 64
	// defaultMaxOperations is an agent's default limit of concurrent operations for one account (link.LedgerConfig).
	defaultMaxOperations = 64
	// operationsPerWatch is the number of an account's concurrent operations for which a bridge may run one watch. It
	// leaves room for the watches of other bridges.
	operationsPerWatch = 8
)

// watchLimiter limits the reads that wait in agents, because each of them occupies one of the agent's operations.
type watchLimiter struct {
	maxOperations func(account string) uint32

	mu        sync.Mutex
	total     int
	byAccount map[string]int
}

// tryAcquire reports whether a watch may start in an account. If it returns true, the caller must call release.
func (l *watchLimiter) tryAcquire(account string) bool {
	maxOperations := defaultMaxOperations
	if l.maxOperations != nil {
		maxOperations = cmp.Or(int(l.maxOperations(account)), maxOperations)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.total >= maxWatches || l.byAccount[account] >= maxOperations/operationsPerWatch {
		return false
	}
	l.total++
	l.byAccount[account]++
	return true
}

func (l *watchLimiter) release(account string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total--
	if l.byAccount[account]--; l.byAccount[account] == 0 {
		delete(l.byAccount, account)
	}
}
