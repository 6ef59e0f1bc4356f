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
	OtherBridges []string
}

// Connected tells whether an agent serves the account, here or at another bridge.
func (a Account) Connected() bool { return len(a.Sessions) > 0 || len(a.OtherBridges) > 0 }

// Cache is what Clouddriver's tables hold of accounts (cache.Writer).
type Cache interface {
	// Declared tells which custom resources an account's declaration names. It blocks for nothing.
	Declared(account string, customResources []string)
	// Remove deletes everything that the tables hold of an account.
	Remove(ctx context.Context, account string) (deleted int, err error)
}

// Given are the accounts that are given to agents at run time (dynamic.Service).
type DynamicAccounts interface {
	// Forbids says why no agent may serve one of them; "" if one may.
	CheckServable(ctx context.Context, account string) (reason string, err error)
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
	IsPluginActive func() bool
	// GroupNamed returns the group that has a name, ignoring case, or "" if there is none. It may be nil.
	FindGroup func(ctx context.Context, name string) (string, error)
	// Policy is what the bridge's configuration says about an account; nil: nothing about any.
	Policy func(account string) Policy
	// Metrics gets what the registry counts; nil: nobody does.
	Metrics prometheus.Registerer
	Log     *slog.Logger
}

// Registry knows the accounts. Its methods may be called from any goroutine.
type Registry struct {
	opts Options
	// limited counts what Limits refused.
	overLimit *prometheus.CounterVec
	// polling: one look into the database at a time, because the older of two could undo what the newer one found.
	pollMu sync.Mutex
	// revisions are those of the last look, and digest is theirs. polling guards them, and merged.
	revisions map[string]uint64
	digest    string
	lastMerge mergeState
	// looked is when the last look began that came to its end. polling guards it.
	lastPollStart time.Time

	mu sync.Mutex
	// tells is the listener that OnLeaving registered, or nil.
	onLeaving func(account string)
	accounts  map[string]*accountEntry
	// used is what the accounts take of the limits, usedBy what those do that an identity brought.
	totalUsage   usage
	usageByOwner map[string]usage
	complete     bool
	revision     uint64
	changed      chan struct{}
	// Rises with each change that this bridge made itself.
	localWrites uint64
	// edits rises whenever an account is replaced or forgotten here.
	edits uint64
	// Accounts that Clouddriver polls itself, and since when.
	released map[string]time.Time
	// Accounts whose caching somebody paused, and since when.
	paused map[string]time.Time
	// Those of them that wait for the end of the Armory Scale Agent.
	waiting map[string]time.Time
	// contested accounts were refused to an agent because their name is another cluster's; as what they were declared.
	conflicts map[conflictKey]*linkv1.Account
	// Removals under way here, by account.
	removing map[string]bool
	// unfinished are the removals and releases of other bridges that had not ended at the last pass (resumeRemovals).
	unfinished map[string]bool
	// forgotten accounts were removed here, at that time, and have a row still (forget).
	tombstones map[string]time.Time
}

// account is an Account with what only the registry needs. Sessions and Elsewhere are empty: the directory has them.
// Declared and Facts are never changed, only replaced.
type accountEntry struct {
	Account
	owner     string // the identity of the agent that declared it first; "": not known
	bytes     int    // of the declaration
	revision  uint64 // of the database's row
	lastWrite uint64 // Registry.stored when this bridge changed it last
}

// New returns a registry that knows nothing yet; Run makes it read.
func New(opts Options) *Registry {
	return &Registry{
		opts:         opts,
		overLimit:    newOverLimitCounter(opts.Metrics),
		usageByOwner: map[string]usage{},
		accounts:     map[string]*accountEntry{},
		changed:      make(chan struct{}),
		removing:     map[string]bool{},
		tombstones:   map[string]time.Time{},
		released:     map[string]time.Time{},
		paused:       map[string]time.Time{},
		waiting:      map[string]time.Time{},
		conflicts:    map[conflictKey]*linkv1.Account{},
	}
}

// OnLeaving has f told before an account is removed, so that no session declares it again.
func (r *Registry) OnLeaving(f func(account string)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.onLeaving = f
}

// leave tells that an account is about to be removed.
func (r *Registry) notifyLeaving(account string) {
	r.mu.Lock()
	listener := r.onLeaving
	r.mu.Unlock()
	if listener != nil {
		listener(account)
	}
}

// view is an account as callers see it. The lock is held.
func (r *Registry) withSessions(a *accountEntry) Account {
	name := a.Declared.GetName()
	var sessions, bridges []string
	var starts []int64
	for _, s := range r.opts.Directory.Here(name) {
		sessions, starts = append(sessions, s.Session), append(starts, s.Since)
	}
	for _, s := range r.opts.Directory.Elsewhere(name) {
		bridges, starts = append(bridges, s.Bridge), append(starts, s.Since)
	}
	slices.Sort(bridges)
	view := a.Account
	if len(starts) > 0 {
		view.ConnectedSince = time.UnixMilli(slices.Min(starts))
	}
	view.LastSeen, view.Sessions, view.OtherBridges = r.lastSeen(a), sessions, slices.Compact(bridges)
	return view
}

// lastSeen is when an account was served last: its row has it once the session has ended, which a bridge that dies does
// not write.
func (r *Registry) lastSeen(a *accountEntry) time.Time {
	if seen := r.opts.Directory.Seen(a.Declared.GetName()); seen.After(a.LastSeen) {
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
		all = append(all, r.withSessions(a))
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
	return r.withSessions(a), true
}

// Knows tells whether there is an account of that name.
func (r *Registry) Has(name string) bool {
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
func (r *Registry) NotifyChanged() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.notifyChangedLocked()
}

// announce tells of a change. The lock is held.
func (r *Registry) notifyChangedLocked() {
	r.revision++
	close(r.changed)
	r.changed = make(chan struct{})
}

// differs tells whether Clouddriver would see a difference. Of the facts it gets the custom resources; namespaces are
// answered from the registry when it asks.
func hasVisibleChange(a, b *accountEntry) bool {
	if a == nil || b == nil {
		return a != b
	}
	return !proto.Equal(a.Declared, b.Declared) ||
		!proto.Equal(&linkv1.Facts{CustomResources: a.Facts.GetCustomResources()},
			&linkv1.Facts{CustomResources: b.Facts.GetCustomResources()})
}

// put replaces what is known of an account. The lock is held.
func (r *Registry) put(name string, next *accountEntry) {
	previous := r.accounts[name]
	if previous != nil {
		next.ProblemSince = previous.ProblemSince
		if previous.LastSeen.After(next.LastSeen) {
			next.LastSeen = previous.LastSeen
		}
	}
	if next.Facts.GetProblem() == "" {
		next.ProblemSince = time.Time{}
	} else if next.ProblemSince.IsZero() {
		next.ProblemSince = time.Now()
	}
	if previous != nil {
		r.updateUsage(previous, -1)
	}
	r.updateUsage(next, 1)
	r.edits++
	r.accounts[name] = next
	r.notifyCache(name, next.Declared)
	if hasVisibleChange(previous, next) {
		r.notifyChangedLocked()
	}
}

// drop forgets an account. The lock is held.
func (r *Registry) drop(name string) {
	if a := r.accounts[name]; a != nil {
		r.updateUsage(a, -1)
		r.edits++
		delete(r.accounts, name)
		r.notifyCache(name, nil)
		r.notifyChangedLocked()
	}
}

// tellCache tells what an account's declaration says of its rows. The lock is held.
func (r *Registry) notifyCache(name string, declared *linkv1.Account) {
	if r.opts.Cache == nil {
		return
	}
	var kinds []string
	for _, c := range declared.GetCustomResources() {
		kinds = append(kinds, c.GetKubernetesKind())
	}
	r.opts.Cache.Declared(name, kinds)
}

// fromRow reads a row of the database.
func decodeRow(row store.Account) (*accountEntry, error) {
	a := &accountEntry{
		Account:  Account{Declared: &linkv1.Account{}, Agent: row.Agent},
		revision: row.Revision,
		owner:    decodeOwner(row.Declaration),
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
