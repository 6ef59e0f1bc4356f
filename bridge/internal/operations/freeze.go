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

	current atomic.Pointer[[]frozen] // nil: the database was never read
	reading sync.Mutex               // so that an older reading does not replace a newer one
}

// frozen is a freeze with its end by this bridge's clock.
type frozen struct {
	store.Freeze

	ends time.Time
}

// NewFreezes makes freezes. Read must have succeeded before the first operation, so that a bridge that starts lets
// through no change that the others refuse.
func NewFreezes(s FreezeStore, log *slog.Logger) *Freezes {
	return &Freezes{store: s, log: log}
}

// Of is the freeze of an account; of several it is the one that ends last.
func (f *Freezes) Of(account string) (freeze store.Freeze, is bool) {
	for _, known := range f.now() {
		if glob.Match(known.Pattern, account) && (!is || known.Until > freeze.Until) {
			freeze, is = known, true
		}
	}
	return freeze, is
}

// Refusal says why an account may not be changed now (*FrozenError); nil: it may.
func (f *Freezes) Refusal(account string) error {
	if freeze, is := f.Of(account); is {
		return &FrozenError{Account: account, Freeze: freeze}
	}
	return nil
}

// Describe returns the freeze of an account as a phrase, or "" if the account is not frozen.
func (f *Freezes) Describe(account string) string {
	freeze, is := f.Of(account)
	if !is {
		return ""
	}
	return fmt.Sprintf("frozen until %s by %s: %s", clock(time.UnixMilli(freeze.Until)), freeze.Actor, freeze.Reason)
}

// List is what is frozen now, by pattern. While the database is away it is what was known last.
func (f *Freezes) List(ctx context.Context) ([]store.Freeze, error) {
	if err := f.Read(ctx); err != nil && f.current.Load() == nil {
		return nil, err
	}
	return f.now(), nil
}

func (f *Freezes) now() (list []store.Freeze) {
	current := f.current.Load()
	if current == nil {
		return nil
	}
	now := time.Now()
	for _, known := range *current {
		if known.ends.After(now) {
			list = append(list, known.Freeze)
		}
	}
	return list
}

// Put freezes accounts. Here it holds at once.
func (f *Freezes) Put(ctx context.Context, list []store.Freeze) error {
	if err := f.store.PutFreezes(ctx, list); err != nil {
		return err
	}
	return f.Read(ctx)
}

// Delete ends the freezes with these patterns.
func (f *Freezes) Delete(ctx context.Context, patterns []string) error {
	if err := f.store.DeleteFreezes(ctx, patterns); err != nil {
		return err
	}
	return f.Read(ctx)
}

// Read takes over what the database has.
func (f *Freezes) Read(ctx context.Context) error {
	f.reading.Lock()
	defer f.reading.Unlock()
	list, err := f.store.Freezes(ctx)
	if err != nil {
		return err
	}
	now := time.Now()
	current := make([]frozen, len(list))
	for i, freeze := range list {
		current[i] = frozen{freeze, now.Add(freeze.Left)}
	}
	f.current.Store(&current)
	return nil
}

// Run follows what other bridges set, until ctx ends. While the database is away the last known freezes hold.
func (f *Freezes) Run(ctx context.Context) error {
	return follow(ctx, f.Read, "account freezes", f.log)
}

// FrozenError says that an account may not be changed now. It does not say that the change may be given to somebody
// again: Clouddriver would only try until the freeze ends.
type FrozenError struct {
	Account string
	Freeze  store.Freeze
}

func (e *FrozenError) Error() string {
	return fmt.Sprintf("account %q is frozen until %s by %s; nothing was changed. Reason: %s", e.Account,
		clock(time.UnixMilli(e.Freeze.Until)), e.Freeze.Actor, e.Freeze.Reason)
}

// clock is a time for people. Seconds are there if there are any.
func clock(t time.Time) string {
	if t.Second() == 0 {
		return t.UTC().Format("2006-01-02 15:04 UTC")
	}
	return t.UTC().Format("2006-01-02 15:04:05 UTC")
}
