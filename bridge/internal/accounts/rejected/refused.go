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
	interval = 5 * time.Second
	// maximumNamed accounts of one agent are told of: with a token for the wrong ones all of them may be refused.
	maximumNamed = 100
	// remember is how long a refusal may be over and still be the same when it comes again.
	remember = 10 * time.Minute
	// longestName and longestReason fit the table, in characters.
	longestName, longestReason = 190, 1000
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
type Accounts struct {
	store  Store
	bridge string
	log    *slog.Logger
	wake   chan struct{}

	mu sync.Mutex
	// own are this bridge's refusals by session, all those of all bridges as last read.
	own map[string][]store.Refused
	all []store.Refused
	// begun is since when there are refusals, those that ended a moment ago included.
	begun map[key]memory
}

// key outlives an agent's process.
type key struct{ identity, account string }

type memory struct {
	since int64
	seen  time.Time
}

// New returns one that knows nothing yet; Run makes it read.
func New(s Store, bridge string, log *slog.Logger) *Accounts {
	return &Accounts{
		store:  s,
		bridge: bridge,
		log:    log,
		wake:   make(chan struct{}, 1),
		own:    map[string][]store.Refused{},
		begun:  map[key]memory{},
	}
}

// Judged takes why an agent does not get accounts that it declares now; it gets those that are not among them.
func (a *Accounts) Judged(session, identity, agent string, reasons map[string]string) {
	now := time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	var list []store.Refused
	for _, name := range slices.Sorted(maps.Keys(reasons)) {
		if len(list) < maximumNamed {
			r := store.Refused{
				Bridge:   a.bridge,
				Identity: truncate.Text(identity, longestName),
				Account:  truncate.Text(name, longestName),
				Agent:    truncate.Text(agent, longestName),
				Reason:   truncate.Text(reasons[name], longestReason),
			}
			r.Since = a.begin(r, now.UnixMilli(), now)
			list = append(list, r)
		}
	}
	for _, before := range a.own[session] {
		if !slices.ContainsFunc(list, func(r store.Refused) bool { return r.Account == before.Account }) {
			delete(a.begun, key{before.Identity, before.Account})
		}
	}
	if !slices.Equal(a.own[session], list) {
		a.own[session] = list
		a.poke()
	}
}

// Left tells that a session is over.
func (a *Accounts) Left(session string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.own[session]) > 0 {
		a.poke()
	}
	delete(a.own, session)
}

func (a *Accounts) poke() {
	wake.Up(a.wake)
}

// begin remembers a refusal and returns when it began. The lock is held.
func (a *Accounts) begin(r store.Refused, since int64, now time.Time) int64 {
	k := key{r.Identity, r.Account}
	if m, known := a.begun[k]; known {
		since = min(since, m.since)
	}
	a.begun[k] = memory{since, now}
	return since
}

// Run keeps the table and what is known of it up to date until ctx ends.
func (a *Accounts) Run(ctx context.Context) error {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	failing := false
	for {
		err := a.look(ctx)
		if err != nil && ctx.Err() == nil && !failing {
			a.log.Warn("cannot read rejected accounts from the database; using the last known list", "error", err)
		}
		failing = err != nil
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		case <-a.wake:
		}
	}
}

// look reads all refusals, and makes those of this bridge what they are: whatever an earlier process of its name left
// goes.
func (a *Accounts) look(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, interval)
	defer cancel()
	rows, err := a.store.Refused(ctx)
	if err != nil {
		return err
	}
	now := time.Now()
	a.mu.Lock()
	for _, r := range rows {
		a.begin(r, r.Since, now)
	}
	maps.DeleteFunc(a.begun, func(_ key, m memory) bool { return now.Sub(m.seen) > remember })
	all, put, drop := a.differences(rows)
	a.all = all
	a.mu.Unlock()
	if err := a.store.PutRefused(ctx, put); err != nil {
		return err
	}
	return a.store.DropRefused(ctx, drop)
}

// differences compares the table with this bridge's sessions. The lock is held.
func (a *Accounts) differences(rows []store.Refused) (all, put, drop []store.Refused) {
	// Several agents of one identity are one row.
	wanted := map[key]store.Refused{}
	for _, session := range slices.Sorted(maps.Keys(a.own)) {
		for _, r := range a.own[session] {
			wanted[key{r.Identity, r.Account}] = r
		}
	}
	for _, r := range rows {
		k := key{r.Identity, r.Account}
		is, ours := wanted[k]
		switch ours = ours && r.Bridge == a.bridge; {
		case r.Bridge != a.bridge && !r.Gone:
			all = append(all, r)
		case !ours:
			drop = append(drop, r)
		case is == r:
			delete(wanted, k)
			all = append(all, r)
		}
	}
	put = slices.Collect(maps.Values(wanted))
	return append(all, put...), put, drop
}

// Denied tells whether agents of an identity are refused an account, at any bridge.
func (a *Accounts) Denied(identity, account string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	is := func(r store.Refused) bool {
		return r.Identity == truncate.Text(identity, longestName) && r.Account == truncate.Text(account, longestName)
	}
	for _, own := range a.own {
		if slices.ContainsFunc(own, is) {
			return true
		}
	}
	return slices.ContainsFunc(a.all, is)
}

// List names each account that an agent of any bridge does not get, once.
func (a *Accounts) List() []Account {
	a.mu.Lock()
	defer a.mu.Unlock()
	first := map[string]store.Refused{}
	for _, r := range a.all {
		if other, known := first[r.Account]; !known || r.Since < other.Since {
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
