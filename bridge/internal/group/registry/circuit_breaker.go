package registry

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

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
	failureCountTimeout   = BreakerPollInterval / 2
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
	refreshSlot *semaphore.Weighted
	// queryDuration is how long the last count took. refreshSlot guards both fields.
	queryDuration time.Duration
	refreshedAt   time.Time

	openReason atomic.Pointer[string]
}

// NewCircuitBreaker returns a closed breaker. Call Run to keep it up to date.
func NewCircuitBreaker(store CircuitBreakerStore, maxFailurePercent func() int, metrics prometheus.Registerer,
	log *slog.Logger) *CircuitBreaker {
	b := &CircuitBreaker{store: store, maxFailurePercent: maxFailurePercent, log: log,
		refreshSlot: semaphore.NewWeighted(1)}
	b.openReason.Store(new(""))
	metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "groups_braked",
		Help:      "1 while the circuit breaker blocks group changes because too many accounts are failing (`accounts.circuitBreakerPercent`).",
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
		b.refreshIfStale(ctx)
	}
	return nil
}

// OpenReason returns why the breaker is open, or "" if it is closed.
func (b *CircuitBreaker) OpenReason() string { return *b.openReason.Load() }

// Reset closes the breaker by discarding all failures so far.
func (b *CircuitBreaker) Reset(ctx context.Context, actor string) error {
	if err := b.store.ResetCircuitBreaker(ctx, actor); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, failureCountTimeout)
	defer cancel()
	if b.refreshSlot.Acquire(ctx, 1) == nil {
		defer b.refreshSlot.Release(1)
		b.refresh(ctx)
	}
	return nil
}

// refreshIfStale reloads the failure counts if they are older than FailureCountTTL. The counts of a slow query are kept
// for longer, because the query reads the recent history and is slowest when the bridge is busy.
func (b *CircuitBreaker) refreshIfStale(ctx context.Context) {
	if !b.refreshSlot.TryAcquire(1) {
		return // Keep the last counts during another refresh, because a rollout that waits for it could lose its lease.
	}
	defer b.refreshSlot.Release(1)
	maxAge := max(FailureCountTTL, min(failureCountTTLFactor*b.queryDuration, BreakerPollInterval/2))
	if time.Since(b.refreshedAt) >= maxAge {
		b.refresh(ctx)
	}
}

// refresh reloads the failure counts. The caller must hold refreshSlot.
func (b *CircuitBreaker) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, failureCountTimeout)
	defer cancel()
	start, maxPercent := time.Now(), b.maxFailurePercent()
	var changed, failing int
	var err error
	if maxPercent > 0 {
		changed, failing, err = b.store.CountFailingAccounts(ctx, failureWindow)
		// An error delays the next attempt too, so that a query that times out does not run continuously.
		b.refreshedAt = time.Now()
		b.queryDuration = time.Since(start)
	}
	if err != nil {
		return
	}
	reason := ""
	if failing >= minFailingAccounts && failing*100 > changed*maxPercent {
		reason = fmt.Sprintf("the circuit breaker for groups is open because the latest change failed in %d of the %d accounts changed within %s (run \"fairlead group reset\" to reset it)", failing, changed, failureWindow)
	}
	switch wasOpen, isOpen := *b.openReason.Swap(&reason) != "", reason != ""; {
	case isOpen && !wasOpen:
		b.log.Warn("circuit breaker opened; group changes are blocked because too many accounts are failing",
			"failing", failing, "changed", changed, "within", failureWindow.String())
	case wasOpen && !isOpen:
		b.log.Info("circuit breaker closed; group changes are allowed again", "failing", failing, "changed", changed)
	}
}
