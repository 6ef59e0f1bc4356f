package accounts

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Account is what the registry knows of one account: what its agent declared, as it travels, and who serves it.
type Account struct {
	Declared *linkv1.Account
	// Facts is the last that an agent reported of the cluster; nil if none ever did.
	Facts *linkv1.Facts
	// Agent declared the account last.
	Agent string
	// ProblemSince is when this bridge first heard that the account does not work; zero: it does, or it is not known.
	ProblemSince time.Time
	// LastSeen is when its last session ended, by the database's clock; zero: there was none.
	LastSeen time.Time
	// ConnectedSince is when the oldest open session that serves the account started, or zero if there is none.
	ConnectedSince time.Time
	// Sessions of this bridge that serve it, sorted.
	Sessions []string
	// Elsewhere are other bridges that have sessions of it, sorted.
	Elsewhere []string
}

// Connected tells whether an agent serves the account, here or at another bridge.
func (a Account) Connected() bool { return len(a.Sessions) > 0 || len(a.Elsewhere) > 0 }

// Cache is what Clouddriver's tables hold of accounts (cache.Writer).
type Cache interface {
	// Declared tells which custom resources an account's declaration names. It blocks for nothing.
	Declared(account string, customResources []string)
	// Remove deletes everything that the tables hold of an account.
	Remove(ctx context.Context, account string) (deleted int, err error)
}

// Given are the accounts that are given to agents at run time (dynamic.Service).
type Given interface {
	// Forbids says why no agent may serve one of them; "" if one may.
	Forbids(ctx context.Context, account string) (reason string, err error)
	// Admission says why one may not come into the list.
	Admission() store.Admission
}

// Directory knows who is connected (directory.Directory).
type Directory interface {
	// Here and Elsewhere are the sessions that serve an account, at this bridge and at others.
	Here(account string) []*store.Agent
	Elsewhere(account string) []*store.Agent
	// Seen is when it was served last, as far as this bridge saw it.
	Seen(account string) time.Time
	// Others are the other bridges that live.
	Others() []store.Bridge
	// Uninterrupted is since when the directory has been followed without a longer pause.
	Uninterrupted() time.Time
	// Look brings all this up to date.
	Look(ctx context.Context) error
	// Follow repeats what follows the same database.
	Follow(ctx context.Context, interval time.Duration, what string, f func(context.Context) error) error
}

// Options is what a Registry is made of.
type Options struct {
	Store *store.Store
	// Directory knows which agents serve the accounts.
	Directory Directory
	Cache     Cache
	// RemoveAfter takes out accounts that no agent has served for so long; 0: never.
	RemoveAfter time.Duration
	// Limits bound what agents bring.
	Limits Limits
	// ApplicationsTable is Clouddriver's table of applications, where its own accounts show.
	ApplicationsTable string
	// Called tells whether a Clouddriver's plugin calls this bridge, as it does only where the Armory Scale Agent's is
	// off; nil: none ever does.
	Called func() bool
	// GroupNamed returns the group that has a name, ignoring case, or "" if there is none. It may be nil.
	GroupNamed func(ctx context.Context, name string) (string, error)
	// Policy is what the bridge's configuration says about an account; nil: nothing about any.
	Policy func(account string) Policy
	// Metrics gets what the registry counts; nil: nobody does.
	Metrics prometheus.Registerer
	Log     *slog.Logger
}

// Registry knows the accounts. Its methods may be called from any goroutine.
type Registry struct {
	o Options
	// limited counts what Limits refused.
	limited *prometheus.CounterVec
	// polling: one look into the database at a time, because the older of two could undo what the newer one found.
	polling sync.Mutex
	// revisions are those of the last look, and digest is theirs. polling guards them, and merged.
	revisions map[string]uint64
	digest    string
	merged    merged
	// looked is when the last look began that came to its end. polling guards it.
	looked time.Time

	mu sync.Mutex
	// tells is the listener that OnLeaving registered, or nil.
	tells    func(account string)
	accounts map[string]*account
	// used is what the accounts take of the limits, usedBy what those do that an identity brought.
	used     usage
	usedBy   map[string]usage
	complete bool
	revision uint64
	changed  chan struct{}
	// Rises with each change that this bridge made itself.
	stored uint64
	// edits rises whenever an account is replaced or forgotten here.
	edits uint64
	// Accounts that Clouddriver polls itself, and since when.
	released map[string]time.Time
	// Accounts whose caching somebody paused, and since when.
	paused map[string]time.Time
	// Those of them that wait for the end of the Armory Scale Agent.
	waiting map[string]time.Time
	// contested accounts were refused to an agent because their name is another cluster's; as what they were declared.
	contested map[contestant]*linkv1.Account
	// Removals under way here, by account.
	removing map[string]bool
	// unfinished are the removals and releases of other bridges that had not ended at the last pass (resumeRemovals).
	unfinished map[string]bool
	// forgotten accounts were removed here, at that time, and have a row still (forget).
	forgotten map[string]time.Time
}

// account is an Account with what only the registry needs. Sessions and Elsewhere are empty: the directory has them.
// Declared and Facts are never changed, only replaced.
type account struct {
	Account
	broughtBy string // the identity of the agent that declared it first; "": not known
	bytes     int    // of the declaration
	revision  uint64 // of the database's row
	stored    uint64 // Registry.stored when this bridge changed it last
}

// New returns a registry that knows nothing yet; Run makes it read.
func New(o Options) *Registry {
	return &Registry{
		o:         o,
		limited:   newLimited(o.Metrics),
		usedBy:    map[string]usage{},
		accounts:  map[string]*account{},
		changed:   make(chan struct{}),
		removing:  map[string]bool{},
		forgotten: map[string]time.Time{},
		released:  map[string]time.Time{},
		paused:    map[string]time.Time{},
		waiting:   map[string]time.Time{},
		contested: map[contestant]*linkv1.Account{},
	}
}

// OnLeaving has f told before an account is removed, so that no session declares it again.
func (r *Registry) OnLeaving(f func(account string)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tells = f
}

// leave tells that an account is about to be removed.
func (r *Registry) leave(account string) {
	r.mu.Lock()
	told := r.tells
	r.mu.Unlock()
	if told != nil {
		told(account)
	}
}

// view is an account as callers see it. The lock is held.
func (r *Registry) view(a *account) Account {
	name := a.Declared.GetName()
	var sessions, bridges []string
	var starts []int64
	for _, s := range r.o.Directory.Here(name) {
		sessions, starts = append(sessions, s.Session), append(starts, s.Since)
	}
	for _, s := range r.o.Directory.Elsewhere(name) {
		bridges, starts = append(bridges, s.Bridge), append(starts, s.Since)
	}
	slices.Sort(bridges)
	view := a.Account
	if len(starts) > 0 {
		view.ConnectedSince = time.UnixMilli(slices.Min(starts))
	}
	view.LastSeen, view.Sessions, view.Elsewhere = r.lastSeen(a), sessions, slices.Compact(bridges)
	return view
}

// lastSeen is when an account was served last: its row has it once the session has ended, which a bridge that dies does
// not write.
func (r *Registry) lastSeen(a *account) time.Time {
	if seen := r.o.Directory.Seen(a.Declared.GetName()); seen.After(a.LastSeen) {
		return seen
	}
	return a.LastSeen
}

// List returns all accounts sorted by name. The revision changes with each change that Clouddriver sees. complete is
// false while accounts may exist that the bridge does not know yet.
func (r *Registry) List() (all []Account, revision string, complete bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	all = make([]Account, 0, len(r.accounts))
	for _, a := range r.accounts {
		all = append(all, r.view(a))
	}
	slices.SortFunc(all, func(a, b Account) int { return cmp.Compare(a.Declared.GetName(), b.Declared.GetName()) })
	return all, strconv.FormatUint(r.revision, 10), r.complete
}

// Get returns one account.
func (r *Registry) Get(name string) (Account, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.accounts[name]
	if a == nil {
		return Account{}, false
	}
	return r.view(a), true
}

// Knows tells whether there is an account of that name.
func (r *Registry) Knows(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.accounts[name] != nil
}

// Complete tells whether the accounts have been read from the database.
func (r *Registry) IsComplete() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.complete
}

// Changed returns a channel that is closed at the next change of what Clouddriver sees.
func (r *Registry) Changed() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed
}

// Shown tells of a change that is not in the registry: who shows its accounts leaves out others now.
func (r *Registry) Shown() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.announce()
}

// announce tells of a change. The lock is held.
func (r *Registry) announce() {
	r.revision++
	close(r.changed)
	r.changed = make(chan struct{})
}

// differs tells whether Clouddriver would see a difference. Of the facts it gets the custom resources; namespaces are
// answered from the registry when it asks.
func differs(a, b *account) bool {
	if a == nil || b == nil {
		return a != b
	}
	return !proto.Equal(a.Declared, b.Declared) ||
		!proto.Equal(&linkv1.Facts{CustomResources: a.Facts.GetCustomResources()},
			&linkv1.Facts{CustomResources: b.Facts.GetCustomResources()})
}

// put replaces what is known of an account. The lock is held.
func (r *Registry) put(name string, next *account) {
	before := r.accounts[name]
	if before != nil {
		next.ProblemSince = before.ProblemSince
		if before.LastSeen.After(next.LastSeen) {
			next.LastSeen = before.LastSeen
		}
	}
	if next.Facts.GetProblem() == "" {
		next.ProblemSince = time.Time{}
	} else if next.ProblemSince.IsZero() {
		next.ProblemSince = time.Now()
	}
	if before != nil {
		r.use(before, -1)
	}
	r.use(next, 1)
	r.edits++
	r.accounts[name] = next
	r.tellCache(name, next.Declared)
	if differs(before, next) {
		r.announce()
	}
}

// drop forgets an account. The lock is held.
func (r *Registry) drop(name string) {
	if a := r.accounts[name]; a != nil {
		r.use(a, -1)
		r.edits++
		delete(r.accounts, name)
		r.tellCache(name, nil)
		r.announce()
	}
}

// tellCache tells what an account's declaration says of its rows. The lock is held.
func (r *Registry) tellCache(name string, declared *linkv1.Account) {
	if r.o.Cache == nil {
		return
	}
	var kinds []string
	for _, c := range declared.GetCustomResources() {
		kinds = append(kinds, c.GetKubernetesKind())
	}
	r.o.Cache.Declared(name, kinds)
}

// fromRow reads a row of the database.
func fromRow(row store.Account) (*account, error) {
	a := &account{
		Account:   Account{Declared: &linkv1.Account{}, Agent: row.Agent},
		revision:  row.Revision,
		broughtBy: broughtBy(row.Declaration),
	}
	// A newer bridge may have stored fields that this one does not know.
	lenient := protojson.UnmarshalOptions{DiscardUnknown: true}
	if err := lenient.Unmarshal([]byte(row.Declaration), a.Declared); err != nil {
		return nil, err
	}
	if row.Facts != "" && row.Facts != "{}" {
		a.Facts = &linkv1.Facts{}
		if err := lenient.Unmarshal([]byte(row.Facts), a.Facts); err != nil {
			return nil, err
		}
	}
	if row.LastSeen > 0 {
		a.LastSeen = time.UnixMilli(row.LastSeen)
	}
	a.Declared.Name, a.bytes = row.Name, proto.Size(a.Declared)
	return a, nil
}
