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
	brakeWithin = 10 * time.Minute
	// brakeLeast is how many accounts have to fail: a share of few accounts says little.
	brakeLeast = 5
	// brakeInterval is between two looks; before a wave, what is older than brakeFresh is looked at again.
	brakeInterval, brakeFresh = 10 * time.Second, time.Second
)

// BrakeStore counts the accounts whose last change failed (store.Store).
type BrakeStore interface {
	CountFailingAccounts(ctx context.Context, within time.Duration) (changed, failing int, err error)
	ResetCircuitBreaker(ctx context.Context, actor string) error
}

// Brake stops all groups while changes fail in too many accounts, whoever made them: the cause is likely to be one that
// the next cluster has, too. While the database is away, what was known last holds.
type Brake struct {
	store BrakeStore
	// percent of the accounts that had a change may fail; 0: all may.
	percent func() int
	log     *slog.Logger

	mu               sync.Mutex
	looked           time.Time
	changed, failing int
	holds            bool
}

// NewBrake makes a brake. Run has to follow the fleet.
func NewBrake(store BrakeStore, percent func() int, metrics prometheus.Registerer, log *slog.Logger) *Brake {
	b := &Brake{store: store, percent: percent, log: log}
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
func (b *Brake) Run(ctx context.Context) error {
	ticker := time.NewTicker(brakeInterval)
	defer ticker.Stop()
	for {
		b.look(ctx, brakeFresh)
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

// Problem says why groups change nothing now; "": they do.
func (b *Brake) Problem() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.holds {
		return ""
	}
	return fmt.Sprintf("the circuit breaker for groups is open because the latest change failed in %d of the %d accounts changed within %s (run \"fairlead group reset\" to reset it)", b.failing, b.changed, brakeWithin)
}

// refusal is Problem as it is at this moment.
func (b *Brake) refusal(ctx context.Context) string {
	b.look(ctx, brakeFresh)
	return b.Problem()
}

// Release has what failed until now count no more.
func (b *Brake) Release(ctx context.Context, actor string) error {
	if err := b.store.ResetCircuitBreaker(ctx, actor); err != nil {
		return err
	}
	b.look(ctx, 0)
	return nil
}

// look counts again what is older than fresh.
func (b *Brake) look(ctx context.Context, fresh time.Duration) {
	share := b.percent()
	b.mu.Lock()
	recent := time.Since(b.looked) < fresh
	b.mu.Unlock()
	if recent {
		return
	}
	changed, failing := 0, 0
	if share > 0 {
		within, cancel := context.WithTimeout(ctx, brakeInterval/2)
		defer cancel()
		var err error
		if changed, failing, err = b.store.CountFailingAccounts(within, brakeWithin); err != nil {
			return
		}
	}
	b.mu.Lock()
	before := b.holds
	b.looked, b.changed, b.failing = time.Now(), changed, failing
	b.holds = failing >= brakeLeast && failing*100 > changed*share
	holds := b.holds
	b.mu.Unlock()
	switch {
	case holds && !before:
		b.log.Warn("circuit breaker opened; group changes are blocked because too many accounts are failing", "failing", failing, "changed", changed,
			"within", brakeWithin.String())
	case before && !holds:
		b.log.Info("circuit breaker closed; group changes are allowed again", "failing", failing, "changed", changed)
	}
}
