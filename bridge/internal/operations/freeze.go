package operations

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/glob"
)

// FreezeStore keeps what people froze (store.Store).
type FreezeStore interface {
	Freezes(ctx context.Context) ([]store.Freeze, error)
	PutFreezes(ctx context.Context, list []store.Freeze) error
	DeleteFreezes(ctx context.Context, patterns []string) error
}

// Freezes knows which accounts nobody changes for now, and why. All bridges of a database have the same ones, seconds
// after they were set.
//
// A freeze ends when its time is over by the database's clock, whether the database can be reached then or not.
type Freezes struct {
	store FreezeStore
	log   *slog.Logger

	current   atomic.Pointer[[]cachedFreeze] // nil: the database was never read
	refreshMu sync.Mutex                     // so that an older reading does not replace a newer one
}

// frozen is a freeze with its end by this bridge's clock.
type cachedFreeze struct {
	store.Freeze

	expiresAt time.Time
}

// NewFreezes makes freezes. Read must have succeeded before the first operation, so that a bridge that starts lets
// through no change that the others refuse.
func NewFreezes(s FreezeStore, log *slog.Logger) *Freezes {
	return &Freezes{store: s, log: log}
}

// Of is the freeze of an account; of several it is the one that ends last.
func (f *Freezes) Lookup(account string) (freeze store.Freeze, found bool) {
	for _, entry := range f.active() {
		if glob.Match(entry.Pattern, account) && (!found || entry.Until > freeze.Until) {
			freeze, found = entry, true
		}
	}
	return freeze, found
}

// Refusal says why an account may not be changed now (*FrozenError); nil: it may.
func (f *Freezes) Check(account string) error {
	if freeze, found := f.Lookup(account); found {
		return &FrozenError{Account: account, Freeze: freeze}
	}
	return nil
}

// Describe returns the freeze of an account as a phrase, or "" if the account is not frozen.
func (f *Freezes) Describe(account string) string {
	freeze, found := f.Lookup(account)
	if !found {
		return ""
	}
	return fmt.Sprintf("frozen until %s by %s: %s", formatTime(time.UnixMilli(freeze.Until)), freeze.Actor,
		freeze.Reason)
}

// List is what is frozen now, by pattern. While the database is away it is what was known last.
func (f *Freezes) List(ctx context.Context) ([]store.Freeze, error) {
	if err := f.Refresh(ctx); err != nil && f.current.Load() == nil {
		return nil, err
	}
	return f.active(), nil
}

func (f *Freezes) active() (list []store.Freeze) {
	current := f.current.Load()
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

// Put freezes accounts. Here it holds at once.
func (f *Freezes) Put(ctx context.Context, list []store.Freeze) error {
	if err := f.store.PutFreezes(ctx, list); err != nil {
		return err
	}
	return f.Refresh(ctx)
}

// Delete ends the freezes with these patterns.
func (f *Freezes) Delete(ctx context.Context, patterns []string) error {
	if err := f.store.DeleteFreezes(ctx, patterns); err != nil {
		return err
	}
	return f.Refresh(ctx)
}

// Read takes over what the database has.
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
		current[i] = cachedFreeze{freeze, now.Add(freeze.Left)}
	}
	f.current.Store(&current)
	return nil
}

// Run follows what other bridges set, until ctx ends. While the database is away the last known freezes hold.
func (f *Freezes) Run(ctx context.Context) error {
	return poll(ctx, f.Refresh, "account freezes", f.log)
}

// FrozenError says that an account may not be changed now. It does not say that the change may be given to somebody
// again: Clouddriver would only try until the freeze ends.
type FrozenError struct {
	Account string
	Freeze  store.Freeze
}

func (e *FrozenError) Error() string {
	return fmt.Sprintf("account %q is frozen until %s by %s; nothing was changed. Reason: %s", e.Account,
		formatTime(time.UnixMilli(e.Freeze.Until)), e.Freeze.Actor, e.Freeze.Reason)
}

// clock is a time for people. Seconds are there if there are any.
func formatTime(t time.Time) string {
	if t.Second() == 0 {
		return t.UTC().Format("2006-01-02 15:04 UTC")
	}
	return t.UTC().Format("2006-01-02 15:04:05 UTC")
}
