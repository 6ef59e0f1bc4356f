package registry

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/internal/wake"
)

const (
	// failureWindow is how long a failed change counts toward the circuit breaker.
	failureWindow = 10 * time.Minute
	// minFailingAccounts is the number of accounts that must fail before the breaker opens, because a percentage of a
	// few accounts is not meaningful.
	minFailingAccounts = 5
	// BreakerPollInterval is how often the failing accounts are counted. Before a wave starts, they are counted again
	// if the last count is older than FailureCountTTL.
	BreakerPollInterval, FailureCountTTL = 10 * time.Second, time.Second
	// failureCountTTLFactor is the age that a count may reach, as a multiple of the time that its query took.
	failureCountTTLFactor = 20
)

// CircuitBreakerStore counts the accounts whose latest change failed. It is implemented by store.Store.
type CircuitBreakerStore interface {
	CountFailingAccounts(ctx context.Context, window time.Duration) (changed, failing int, err error)
	ResetCircuitBreaker(ctx context.Context, actor string) error
}

// CircuitBreaker blocks changes to all groups while recent changes have failed in too many accounts, because the same
// cause is likely to affect the next cluster. All changes count, including those made outside a group. While the
// database is unavailable, the breaker keeps its last state.
type CircuitBreaker struct {
	store CircuitBreakerStore
	// maxFailurePercent returns the percentage of recently changed accounts that may fail. Zero disables the breaker.
	maxFailurePercent func() int
	log               *slog.Logger

	// refreshSlot lets only one refresh run at a time, so that many rollouts share one query.
	refreshSlot chan struct{}

	mu sync.Mutex
	// queryDuration is how long the last count took.
	queryDuration                            time.Duration
	refreshedAt                              time.Time
	changedAccountCount, failingAccountCount int
	isOpen                                   bool
}

// NewCircuitBreaker returns a closed breaker. Call Run to keep it up to date.
func NewCircuitBreaker(store CircuitBreakerStore, maxFailurePercent func() int, metrics prometheus.Registerer,
	log *slog.Logger) *CircuitBreaker {
	b := &CircuitBreaker{store: store, maxFailurePercent: maxFailurePercent, log: log,
		refreshSlot: make(chan struct{}, 1)}
	metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "groups_braked",
		Help:      "1 while the circuit breaker blocks group changes because too many accounts are failing (`accounts.groupBrake`).",
	}, func() float64 {
		if b.OpenReason() != "" {
			return 1
		}
		return 0
	}))
	return b
}

// Run polls the failure counts until ctx is done.
func (b *CircuitBreaker) Run(ctx context.Context) error {
	for range wake.NowAndEvery(ctx, BreakerPollInterval) {
		b.refresh(ctx, FailureCountTTL)
	}
	return nil
}

// OpenReason returns why the breaker is open, or "" if it is closed.
func (b *CircuitBreaker) OpenReason() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.isOpen {
		return ""
	}
	return fmt.Sprintf("the circuit breaker for groups is open because the latest change failed in %d of the %d accounts changed within %s (run \"fairlead group reset\" to reset it)", b.failingAccountCount, b.changedAccountCount, failureWindow)
}

// refreshOpenReason refreshes the failure counts and then returns OpenReason.
func (b *CircuitBreaker) refreshOpenReason(ctx context.Context) string {
	b.refresh(ctx, FailureCountTTL)
	return b.OpenReason()
}

// Reset closes the breaker by discarding all failures so far.
func (b *CircuitBreaker) Reset(ctx context.Context, actor string) error {
	if err := b.store.ResetCircuitBreaker(ctx, actor); err != nil {
		return err
	}
	b.refresh(ctx, 0)
	return nil
}

// refresh reloads the failure counts if they are older than maxAge. If maxAge is not zero, the counts of a slow query
// are kept for longer, because the query reads the recent history and is slowest when the bridge is busy.
func (b *CircuitBreaker) refresh(ctx context.Context, maxAge time.Duration) {
	if maxAge > 0 && len(b.refreshSlot) > 0 {
		return // Keep the last counts during another refresh, because a rollout that waits for it could lose its lease.
	}
	ctx, cancel := context.WithTimeout(ctx, BreakerPollInterval/2)
	defer cancel()
	select {
	case b.refreshSlot <- struct{}{}:
		defer func() { <-b.refreshSlot }()
	case <-ctx.Done():
		return
	}
	start := time.Now()
	maxPercent := b.maxFailurePercent()
	b.mu.Lock()
	if maxAge > 0 {
		maxAge = max(maxAge, min(failureCountTTLFactor*b.queryDuration, BreakerPollInterval/2))
	}
	recent := time.Since(b.refreshedAt) < maxAge
	b.mu.Unlock()
	if recent {
		return
	}
	changed, failing := 0, 0
	if maxPercent > 0 {
		var err error
		if changed, failing, err = b.store.CountFailingAccounts(ctx, failureWindow); err != nil {
			// Delay the next attempt too, so that a query that times out does not run continuously.
			b.mu.Lock()
			defer b.mu.Unlock()
			b.refreshedAt, b.queryDuration = time.Now(), time.Since(start)
			return
		}
	}
	b.mu.Lock()
	wasOpen := b.isOpen
	b.queryDuration = time.Since(start)
	b.refreshedAt, b.changedAccountCount, b.failingAccountCount = time.Now(), changed, failing
	b.isOpen = failing >= minFailingAccounts && failing*100 > changed*maxPercent
	isOpen := b.isOpen
	b.mu.Unlock()
	switch {
	case isOpen && !wasOpen:
		b.log.Warn("circuit breaker opened; group changes are blocked because too many accounts are failing", "failing", failing, "changed", changed,
			"within", failureWindow.String())
	case wasOpen && !isOpen:
		b.log.Info("circuit breaker closed; group changes are allowed again", "failing", failing, "changed", changed)
	}
}
