package operations

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/glob"
)

// FreezeStore persists freezes. It is implemented by store.Store.
type FreezeStore interface {
	Freezes(ctx context.Context) ([]store.Freeze, error)
	PutFreezes(ctx context.Context, list []store.Freeze) error
	DeleteFreezes(ctx context.Context, patterns []string) error
}

// Freezes tracks which accounts are frozen against changes, and why. A freeze reaches all bridges that share a database
// within seconds.
//
// A freeze expires according to the database's clock, even if the database is unavailable at that time.
type Freezes struct {
	store FreezeStore

	cached    atomic.Pointer[[]cachedFreeze] // nil until the first successful Refresh
	refreshMu sync.Mutex                     // serializes Refresh, so that an older result cannot replace a newer one
}

// cachedFreeze is a freeze with its expiry converted to this bridge's clock.
type cachedFreeze struct {
	store.Freeze

	expiresAt time.Time
}

// NewFreezes returns an empty Freezes. Refresh must succeed before the first operation, so that a starting bridge does
// not allow a change that the other bridges reject.
func NewFreezes(s FreezeStore) *Freezes {
	return &Freezes{store: s}
}

// Lookup returns the freeze that applies to an account. If several match, it returns the freeze that expires last.
func (f *Freezes) Lookup(account string) (freeze store.Freeze, found bool) {
	for _, entry := range f.activeFreezes() {
		if glob.Match(entry.Pattern, account) && (!found || entry.ExpiresAt > freeze.ExpiresAt) {
			freeze, found = entry, true
		}
	}
	return freeze, found
}

// Check returns a *FrozenError if the account is frozen, and nil otherwise.
func (f *Freezes) Check(account string) error {
	if freeze, found := f.Lookup(account); found {
		return &FrozenError{Account: account, Freeze: freeze}
	}
	return nil
}

// DescribeFreeze returns a phrase such as "frozen until TIME by USER: REASON", or "" if the account is not frozen.
func (f *Freezes) DescribeFreeze(account string) string {
	freeze, found := f.Lookup(account)
	if !found {
		return ""
	}
	return fmt.Sprintf("frozen until %s by %s: %s", formatTime(time.UnixMilli(freeze.ExpiresAt)), freeze.Actor,
		freeze.Reason)
}

// List returns the active freezes, sorted by pattern. While the database is unavailable, it returns the last known
// freezes.
func (f *Freezes) List(ctx context.Context) ([]store.Freeze, error) {
	if err := f.Refresh(ctx); err != nil && f.cached.Load() == nil {
		return nil, err
	}
	return f.activeFreezes(), nil
}

func (f *Freezes) activeFreezes() (list []store.Freeze) {
	current := f.cached.Load()
	if current == nil {
		return nil
	}
	now := time.Now()
	for _, entry := range *current {
		if entry.expiresAt.After(now) {
			list = append(list, entry.Freeze)
		}
	}
	return list
}

// Put stores freezes. They take effect on this bridge immediately.
func (f *Freezes) Put(ctx context.Context, list []store.Freeze) error {
	if err := f.store.PutFreezes(ctx, list); err != nil {
		return err
	}
	return f.Refresh(ctx)
}

// Delete lifts the freezes with the given patterns.
func (f *Freezes) Delete(ctx context.Context, patterns []string) error {
	if err := f.store.DeleteFreezes(ctx, patterns); err != nil {
		return err
	}
	return f.Refresh(ctx)
}

// Refresh reloads the freezes from the database.
func (f *Freezes) Refresh(ctx context.Context) error {
	f.refreshMu.Lock()
	defer f.refreshMu.Unlock()
	list, err := f.store.Freezes(ctx)
	if err != nil {
		return err
	}
	now := time.Now()
	current := make([]cachedFreeze, len(list))
	for i, freeze := range list {
		current[i] = cachedFreeze{freeze, now.Add(freeze.TimeRemaining)}
	}
	f.cached.Store(&current)
	return nil
}

// FrozenError means that a change was rejected because the account is frozen. The error deliberately has no NotStarted
// method. That method marks an error as retryable, and Clouddriver would keep retrying until the freeze expires.
type FrozenError struct {
	Account string
	Freeze  store.Freeze
}

func (e *FrozenError) Error() string {
	return fmt.Sprintf("account %q is frozen until %s by %s; this command was not started. Reason: %s", e.Account,
		formatTime(time.UnixMilli(e.Freeze.ExpiresAt)), e.Freeze.Actor, e.Freeze.Reason)
}

// formatTime formats t for display. It omits the seconds if they are zero.
func formatTime(t time.Time) string {
	if t.Second() == 0 {
		return t.UTC().Format("2006-01-02 15:04 UTC")
	}
	return t.UTC().Format("2006-01-02 15:04:05 UTC")
}
