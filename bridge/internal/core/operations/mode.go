package operations

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/glob"
)

// The operation modes. ModeFailover sends an account's operations to the agent that also caches the account.
// ModeDistributed sends the operations to all of the account's agents in rotation.
const (
	ModeFailover    = "failover"
	ModeDistributed = "distributed"
)

// IsValidMode reports whether mode is ModeFailover or ModeDistributed.
func IsValidMode(mode string) bool { return mode == ModeFailover || mode == ModeDistributed }

// RefreshInterval is how soon a bridge sees a mode or a freeze that was set on another bridge.
const RefreshInterval = 5 * time.Second

// ModeStore persists the modes set at run time. It is implemented by store.Store.
type ModeStore interface {
	OperationModes(ctx context.Context) ([]store.OperationMode, error)
	SetOperationMode(ctx context.Context, pattern, mode string) error
}

// Modes tracks the operation mode of each account. A change reaches all bridges that share a database within seconds.
type Modes struct {
	store       ModeStore
	defaultMode string

	cachedRules atomic.Pointer[[]store.OperationMode]
	refreshMu   sync.Mutex // serializes Refresh, so that an older result cannot replace a newer one
}

// NewModes returns a Modes that uses defaultMode for accounts that match no pattern.
func NewModes(s ModeStore, defaultMode string) *Modes {
	return &Modes{store: s, defaultMode: defaultMode}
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
