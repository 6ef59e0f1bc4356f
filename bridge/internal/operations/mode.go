package operations

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/wake"
)

// The operation modes. ModeFailover sends an account's operations to the agent that also caches the account.
// ModeDistributed sends the operations to all of the account's agents in rotation.
const (
	ModeFailover    = "failover"
	ModeDistributed = "distributed"
)

// pollInterval is how often modes and freezes are reloaded from the database. It determines how soon this bridge sees a
// change that was made on another bridge.
const pollInterval = 5 * time.Second

// IsValidMode reports whether mode is ModeFailover or ModeDistributed.
func IsValidMode(mode string) bool { return mode == ModeFailover || mode == ModeDistributed }

// ModeStore persists the modes set at run time. It is implemented by store.Store.
type ModeStore interface {
	OperationModes(ctx context.Context) ([]store.OperationMode, error)
	SetOperationMode(ctx context.Context, pattern, mode string) error
}

// Modes tracks the operation mode of each account. A change reaches all bridges that share a database within seconds.
type Modes struct {
	store       ModeStore
	defaultMode string
	log         *slog.Logger

	cachedRules atomic.Pointer[[]store.OperationMode]
	refreshMu   sync.Mutex // serializes Refresh, so that an older result cannot replace a newer one
}

// NewModes returns a Modes that uses defaultMode for accounts that match no pattern.
func NewModes(s ModeStore, defaultMode string, log *slog.Logger) *Modes {
	return &Modes{store: s, defaultMode: defaultMode, log: log}
}

// Default returns the mode of accounts that match no pattern.
func (m *Modes) Default() string { return m.defaultMode }

// IsDistributed reports whether an account's operations are distributed over all of its agents. The longest matching
// pattern wins, and the first pattern wins a tie.
func (m *Modes) IsDistributed(account string) bool {
	mode, longest := m.defaultMode, -1
	if current := m.cachedRules.Load(); current != nil {
		for _, rule := range *current {
			if len(rule.Pattern) > longest && glob.Match(rule.Pattern, account) {
				mode, longest = rule.Mode, len(rule.Pattern)
			}
		}
	}
	return mode == ModeDistributed
}

// Set sets the mode for a pattern, or removes the pattern if mode is empty. The change takes effect on this bridge
// immediately.
func (m *Modes) Set(ctx context.Context, pattern, mode string) error {
	if err := m.store.SetOperationMode(ctx, pattern, mode); err != nil {
		return err
	}
	return m.Refresh(ctx)
}

// Refresh reloads the modes from the database.
func (m *Modes) Refresh(ctx context.Context) error {
	m.refreshMu.Lock()
	defer m.refreshMu.Unlock()
	list, err := m.store.OperationModes(ctx)
	if err != nil {
		return err
	}
	m.cachedRules.Store(&list)
	return nil
}

// Run polls for modes set on other bridges until ctx is done. While the database is unavailable, the last known modes
// stay in effect.
func (m *Modes) Run(ctx context.Context) error {
	return pollUntilDone(ctx, m.Refresh, "operation modes", m.log)
}

// pollUntilDone calls refresh every pollInterval until ctx is done. It logs only the first of consecutive failures.
func pollUntilDone(ctx context.Context, refresh func(context.Context) error, subject string, log *slog.Logger) error {
	failing := false
	for range wake.NowAndEvery(ctx, pollInterval) {
		attemptCtx, cancel := context.WithTimeout(ctx, pollInterval)
		err := refresh(attemptCtx)
		cancel()
		if err != nil && !failing && ctx.Err() == nil {
			log.Warn("failed to read "+subject+"; using the last known values", "error", err.Error())
		}
		failing = err != nil
	}
	return nil
}
