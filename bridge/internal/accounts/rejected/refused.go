// Package rejected knows the accounts that agents declare and do not get, at any bridge: they have no row among the
// accounts, so that nobody else can tell of them.
//
// Each bridge stores what agents of its own sessions are refused, and reads what all have stored. A refusal is
// remembered for a while after its session: sessions are renewed, also at another bridge, and it goes on with the next
// one.
package rejected

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/internal/wake"
)

const (
	// interval is between two looks into the database.
	pollInterval = 5 * time.Second
	// maximumNamed accounts of one agent are told of: with a token for the wrong ones all of them may be refused.
	maxAccountsPerSession = 100
	// remember is how long a refusal may be over and still be the same when it comes again.
	rejectionRetention = 10 * time.Minute
	// longestName and longestReason fit the table, in characters.
	maxNameLength, maxReasonLength = 190, 1000
)

// Account is an account that an agent declares and does not get.
type Account struct {
	Name, Agent, Bridge, Reason string
	Since                       time.Time
}

func (a Account) String() string {
	return fmt.Sprintf("declared by agent %s but rejected: %s", a.Agent, a.Reason)
}

// Store keeps refusals (store.Store).
type Store interface {
	Refused(ctx context.Context) ([]store.Refused, error)
	PutRefused(ctx context.Context, list []store.Refused) error
	DropRefused(ctx context.Context, list []store.Refused) error
}

// Accounts are those that are refused. Its methods may be called from any goroutine.
type Tracker struct {
	store  Store
	bridge string
	log    *slog.Logger
	wakeup chan struct{}

	mu sync.Mutex
	// own are this bridge's refusals by session, all those of all bridges as last read.
	bySession map[string][]store.Refused
	all       []store.Refused
	// begun is since when there are refusals, those that ended a moment ago included.
	history map[rejectionKey]historyEntry
}

// key outlives an agent's process.
type rejectionKey struct{ identity, account string }

type historyEntry struct {
	since    int64
	lastSeen time.Time
}

// New returns one that knows nothing yet; Run makes it read.
func New(s Store, bridge string, log *slog.Logger) *Tracker {
	return &Tracker{
		store:     s,
		bridge:    bridge,
		log:       log,
		wakeup:    make(chan struct{}, 1),
		bySession: map[string][]store.Refused{},
		history:   map[rejectionKey]historyEntry{},
	}
}

// Judged takes why an agent does not get accounts that it declares now; it gets those that are not among them.
func (a *Tracker) SetRejections(session, identity, agent string, reasons map[string]string) {
	now := time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	var list []store.Refused
	for _, name := range slices.Sorted(maps.Keys(reasons)) {
		if len(list) < maxAccountsPerSession {
			r := store.Refused{
				Bridge:   a.bridge,
				Identity: truncate.Text(identity, maxNameLength),
				Account:  truncate.Text(name, maxNameLength),
				Agent:    truncate.Text(agent, maxNameLength),
				Reason:   truncate.Text(reasons[name], maxReasonLength),
			}
			r.Since = a.recordStart(r, now.UnixMilli(), now)
			list = append(list, r)
		}
	}
	for _, previous := range a.bySession[session] {
		if !slices.ContainsFunc(list, func(r store.Refused) bool { return r.Account == previous.Account }) {
			delete(a.history, rejectionKey{previous.Identity, previous.Account})
		}
	}
	if !slices.Equal(a.bySession[session], list) {
		a.bySession[session] = list
		a.notify()
	}
}

// Left tells that a session is over.
func (a *Tracker) Left(session string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.bySession[session]) > 0 {
		a.notify()
	}
	delete(a.bySession, session)
}

func (a *Tracker) notify() {
	wake.Up(a.wakeup)
}

// begin remembers a refusal and returns when it began. The lock is held.
func (a *Tracker) recordStart(r store.Refused, since int64, now time.Time) int64 {
	k := rejectionKey{r.Identity, r.Account}
	if m, ok := a.history[k]; ok {
		since = min(since, m.since)
	}
	a.history[k] = historyEntry{since, now}
	return since
}

// Run keeps the table and what is known of it up to date until ctx ends.
func (a *Tracker) Run(ctx context.Context) error {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	failing := false
	for {
		err := a.reconcile(ctx)
		if err != nil && ctx.Err() == nil && !failing {
			a.log.Warn("cannot read rejected accounts from the database; using the last known list", "error", err)
		}
		failing = err != nil
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		case <-a.wakeup:
		}
	}
}

// look reads all refusals, and makes those of this bridge what they are: whatever an earlier process of its name left
// goes.
func (a *Tracker) reconcile(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pollInterval)
	defer cancel()
	rows, err := a.store.Refused(ctx)
	if err != nil {
		return err
	}
	now := time.Now()
	a.mu.Lock()
	for _, r := range rows {
		a.recordStart(r, r.Since, now)
	}
	maps.DeleteFunc(a.history, func(_ rejectionKey, m historyEntry) bool {
		return now.Sub(m.lastSeen) > rejectionRetention
	})
	all, put, drop := a.diff(rows)
	a.all = all
	a.mu.Unlock()
	if err := a.store.PutRefused(ctx, put); err != nil {
		return err
	}
	return a.store.DropRefused(ctx, drop)
}

// differences compares the table with this bridge's sessions. The lock is held.
func (a *Tracker) diff(rows []store.Refused) (all, put, drop []store.Refused) {
	// Several agents of one identity are one row.
	desired := map[rejectionKey]store.Refused{}
	for _, session := range slices.Sorted(maps.Keys(a.bySession)) {
		for _, r := range a.bySession[session] {
			desired[rejectionKey{r.Identity, r.Account}] = r
		}
	}
	for _, r := range rows {
		k := rejectionKey{r.Identity, r.Account}
		desiredRow, isLocal := desired[k]
		switch isLocal = isLocal && r.Bridge == a.bridge; {
		case r.Bridge != a.bridge && !r.Gone:
			all = append(all, r)
		case !isLocal:
			drop = append(drop, r)
		case desiredRow == r:
			delete(desired, k)
			all = append(all, r)
		}
	}
	put = slices.Collect(maps.Values(desired))
	return append(all, put...), put, drop
}

// Denied tells whether agents of an identity are refused an account, at any bridge.
func (a *Tracker) IsRejected(identity, account string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	matches := func(r store.Refused) bool {
		return r.Identity == truncate.Text(identity, maxNameLength) &&
			r.Account == truncate.Text(account, maxNameLength)
	}
	for _, rejections := range a.bySession {
		if slices.ContainsFunc(rejections, matches) {
			return true
		}
	}
	return slices.ContainsFunc(a.all, matches)
}

// List names each account that an agent of any bridge does not get, once.
func (a *Tracker) List() []Account {
	a.mu.Lock()
	defer a.mu.Unlock()
	first := map[string]store.Refused{}
	for _, r := range a.all {
		if other, ok := first[r.Account]; !ok || r.Since < other.Since {
			first[r.Account] = r
		}
	}
	list := make([]Account, 0, len(first))
	for _, r := range first {
		list = append(list, Account{
			Name:   r.Account,
			Agent:  r.Agent,
			Bridge: r.Bridge,
			Reason: r.Reason,
			Since:  time.UnixMilli(r.Since),
		})
	}
	slices.SortFunc(list, func(a, b Account) int { return cmp.Compare(a.Name, b.Name) })
	return list
}
