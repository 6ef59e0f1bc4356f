package group

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

const (
	// brakeWithin is how long a failure counts.
	failureWindow = 10 * time.Minute
	// brakeLeast is how many accounts have to fail: a share of few accounts says little.
	minFailingAccounts = 5
	// brakeInterval is between two looks; before a wave, what is older than brakeFresh is looked at again.
	breakerPollInterval, failureCountTTL = 10 * time.Second, time.Second
)

// BrakeStore counts the accounts whose last change failed (store.Store).
type CircuitBreakerStore interface {
	CountFailingAccounts(ctx context.Context, timeoutCtx time.Duration) (changed, failing int, err error)
	ResetCircuitBreaker(ctx context.Context, actor string) error
}

// Brake stops all groups while changes fail in too many accounts, whoever made them: the cause is likely to be one that
// the next cluster has, too. While the database is away, what was known last holds.
type CircuitBreaker struct {
	store CircuitBreakerStore
	// percent of the accounts that had a change may fail; 0: all may.
	maxFailurePercent func() int
	log               *slog.Logger

	mu               sync.Mutex
	refreshedAt      time.Time
	changed, failing int
	open             bool
}

// NewBrake makes a brake. Run has to follow the fleet.
func NewCircuitBreaker(store CircuitBreakerStore, maxFailurePercent func() int, metrics prometheus.Registerer,
	log *slog.Logger) *CircuitBreaker {
	b := &CircuitBreaker{store: store, maxFailurePercent: maxFailurePercent, log: log}
	metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "groups_braked",
		Help:      "1 while the circuit breaker blocks group changes because too many accounts are failing (`accounts.groupBrake`).",
	}, func() float64 {
		if b.Problem() != "" {
			return 1
		}
		return 0
	}))
	return b
}

// Run follows the fleet until ctx ends.
func (b *CircuitBreaker) Run(ctx context.Context) error {
	ticker := time.NewTicker(breakerPollInterval)
	defer ticker.Stop()
	for {
		b.refresh(ctx, failureCountTTL)
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

// Problem says why groups change nothing now; "": they do.
func (b *CircuitBreaker) Problem() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.open {
		return ""
	}
	return fmt.Sprintf("the circuit breaker for groups is open because the latest change failed in %d of the %d accounts changed within %s (run \"fairlead group reset\" to reset it)", b.failing, b.changed, failureWindow)
}

// refusal is Problem as it is at this moment.
func (b *CircuitBreaker) check(ctx context.Context) string {
	b.refresh(ctx, failureCountTTL)
	return b.Problem()
}

// Release has what failed until now count no more.
func (b *CircuitBreaker) Reset(ctx context.Context, actor string) error {
	if err := b.store.ResetCircuitBreaker(ctx, actor); err != nil {
		return err
	}
	b.refresh(ctx, 0)
	return nil
}

// look counts again what is older than fresh.
func (b *CircuitBreaker) refresh(ctx context.Context, maxAge time.Duration) {
	maxPercent := b.maxFailurePercent()
	b.mu.Lock()
	recent := time.Since(b.refreshedAt) < maxAge
	b.mu.Unlock()
	if recent {
		return
	}
	changed, failing := 0, 0
	if maxPercent > 0 {
		queryCtx, cancel := context.WithTimeout(ctx, breakerPollInterval/2)
		defer cancel()
		var err error
		if changed, failing, err = b.store.CountFailingAccounts(queryCtx, failureWindow); err != nil {
			return
		}
	}
	b.mu.Lock()
	wasOpen := b.open
	b.refreshedAt, b.changed, b.failing = time.Now(), changed, failing
	b.open = failing >= minFailingAccounts && failing*100 > changed*maxPercent
	isOpen := b.open
	b.mu.Unlock()
	switch {
	case isOpen && !wasOpen:
		b.log.Warn("circuit breaker opened; group changes are blocked because too many accounts are failing", "failing", failing, "changed", changed,
			"within", failureWindow.String())
	case wasOpen && !isOpen:
		b.log.Info("circuit breaker closed; group changes are allowed again", "failing", failing, "changed", changed)
	}
}
