package inventory

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/proto/cats"
)

const (
	// defaultMaxBytes limits the memory of the index. It is enough for about 750,000 resources.
	defaultMaxBytes = 96 << 20
	// idleTTL is how long the index is kept after its last use.
	idleTTL = 30 * time.Minute
	// viewTimeout is how long View waits for missing or newer data.
	viewTimeout = 500 * time.Millisecond
	// emptyViewTimeout is how long View waits if it would otherwise return no account.
	emptyViewTimeout = 800 * time.Millisecond
	// refreshInterval is the time between two passes over all accounts if there are no requests.
	refreshInterval = 30 * time.Second
	// restFactor is the least time between two passes, as a multiple of the work of the first. That time is at most
	// refreshInterval.
	restFactor = 5
	// maxQuickPassWork is the work of a pass up to which each request waits for a new pass.
	maxQuickPassWork = 50 * time.Millisecond
	queryTimeout     = 30 * time.Second
	retryDelay       = time.Second
)

// Cache reads Clouddriver's cache tables.
type Cache interface {
	CachingAgents(ctx context.Context, table string, links bool) ([]string, error)
	AccountOfCachingAgent(ctx context.Context, table, agent string, links bool) (string, error)
	RowDigests(ctx context.Context, table string, agents []string) (map[string]store.Digest, error)
	ScanRowHashes(ctx context.Context, table string, agents []string, limit int, visit func(store.ScannedRow)) error
	ScanRows(ctx context.Context, table string, ids []string, visit func(store.ScannedRow)) error
}

// Options configures an Index.
type Options struct {
	Cache Cache
	// TableNamespace is Clouddriver's sql.table-namespace.
	TableNamespace string
	// Writer is the cache writer, to which the index yields.
	Writer Writer
	// Dialect is the kind of Clouddriver's database.
	Dialect cats.Dialect
	// MaxBytes limits the memory of the index. Zero selects the default.
	MaxBytes int
	Log      *slog.Logger
}

// Index holds the summaries of all accounts. It is safe for concurrent use.
type Index struct {
	opts Options
	wake chan struct{}
	// Only Run uses pacer and bytes, which is the size of all tables.
	pacer pacer
	bytes int

	// mu guards the following fields and the entries. Only Run changes the entries, so it reads them without the lock.
	mu sync.Mutex
	// entries is sorted by account. listedAt is when that list was read, or zero if the index is not loaded.
	entries  []*entry
	listedAt time.Time
	usedAt   time.Time
	// priority holds the accounts to refresh first, and wanted the selections to load first. See priority.go.
	priority []string
	wanted   []Selection
	// isQuick is true if the last pass was so cheap that a request can wait for another pass.
	isQuick bool
	// hasFailed is true from a failed query until the end of the next pass without one.
	hasFailed bool
	// changed is closed and replaced whenever Run makes progress.
	changed chan struct{}
}

// entry is the state of one account.
type entry struct {
	// Account has no table if the account is not loaded yet, or if it exceeds a limit. CheckedAt is zero only in the
	// first case.
	Account
	agents []string
	// digests describes the rows from which the table was built.
	digests [len(kinds)]store.Digest
	// bytesPerResource is the result of the last attempt to build the table.
	bytesPerResource int
}

// New returns an empty index.
func New(opts Options) *Index {
	opts.MaxBytes = cmp.Or(opts.MaxBytes, defaultMaxBytes)
	return &Index{opts: opts, wake: make(chan struct{}, 1), changed: make(chan struct{}),
		pacer: pacer{writer: opts.Writer}}
}

// Selection selects accounts.
type Selection struct {
	// Accounts holds the sorted names of accounts, which are then refreshed first. Nil selects all accounts.
	Accounts []string
	// Allows restricts the selection, if it is not nil.
	Allows func(account string) bool
	// Likely holds the sorted names of the accounts that probably have results. They are loaded first.
	Likely []string
}

// View holds the selected accounts that are indexed, and counts the others.
type View struct {
	// Accounts is sorted by name.
	Accounts []Account
	// IsListed is false until the index knows which accounts exist.
	IsListed bool
	// Pending counts the accounts that are not loaded yet. Omitted counts those that exceed the memory limit.
	Pending, Omitted int
	// HasFailed is true if the index recently failed to read the cache.
	HasFailed bool
	// AsOf is the time of the oldest information in the view.
	AsOf time.Time
}

// IsLoading reports whether a later view will have more accounts.
func (v View) IsLoading() bool { return !v.IsListed || v.Pending > 0 }

// IsComplete reports whether the view has all selected accounts, and the index is able to refresh them.
func (v View) IsComplete() bool { return !v.IsLoading() && v.Omitted == 0 && !v.HasFailed }

// View returns the selected accounts, and makes the index load or refresh them. It waits for at most viewTimeout: for
// accounts that are not loaded, and for a refresh if that is cheap. It waits longer for the first account.
func (x *Index) View(ctx context.Context, s Selection) View {
	ctx, cancel := context.WithTimeout(ctx, emptyViewTimeout)
	defer cancel()
	start, timeout, isLate := time.Now(), time.After(viewTimeout), false
	x.request(s, start)
	for {
		x.mu.Lock()
		isSettled, changed := x.isSettled(s, start), x.changed
		x.mu.Unlock()
		if isSettled {
			return x.snapshot(s)
		}
		if isLate {
			if v := x.snapshot(s); len(v.Accounts) > 0 || !v.IsLoading() || v.HasFailed {
				return v
			}
		}
		select {
		case <-changed:
		case <-timeout:
			isLate = true
		case <-ctx.Done():
			return x.snapshot(s)
		}
	}
}

// AccountsWith returns the loaded accounts in which an application has workloads. It does not wait for the others.
func (x *Index) AccountsWith(application string) (names []string) {
	for _, a := range x.snapshot(Selection{}).Accounts {
		if len(a.table.workloadsOf(application)) > 0 {
			names = append(names, a.Name)
		}
	}
	return names
}

// isSettled reports whether a request that began at start has no reason to wait. The caller must hold x.mu.
func (x *Index) isSettled(s Selection, start time.Time) bool {
	if x.listedAt.IsZero() || x.isQuick && x.listedAt.Before(start) {
		return false
	}
	needsRefresh := x.isQuick || len(s.Accounts) == 1
	return !slices.ContainsFunc(x.entries, func(e *entry) bool {
		return (e.CheckedAt.IsZero() || needsRefresh && e.CheckedAt.Before(start)) && s.includes(e.Name)
	})
}

func (s Selection) includes(account string) bool {
	if _, found := slices.BinarySearch(s.Accounts, account); s.Accounts != nil && !found {
		return false
	}
	return s.Allows == nil || s.Allows(account)
}

func (x *Index) snapshot(s Selection) View {
	x.mu.Lock()
	defer x.mu.Unlock()
	v := View{IsListed: !x.listedAt.IsZero(), HasFailed: x.hasFailed}
	for _, e := range x.entries {
		switch {
		case !s.includes(e.Name):
		case e.CheckedAt.IsZero():
			v.Pending++
		case e.table == nil:
			v.Omitted++
		default:
			v.Accounts = append(v.Accounts, e.Account)
			if v.AsOf.IsZero() || e.CheckedAt.Before(v.AsOf) {
				v.AsOf = e.CheckedAt
			}
		}
	}
	return v
}

// update calls change under the lock, and then wakes the waiting requests.
func (x *Index) update(change func()) {
	x.mu.Lock()
	defer x.mu.Unlock()
	change()
	close(x.changed)
	x.changed = make(chan struct{})
}

// Run maintains the index while it is in use, until ctx is done.
func (x *Index) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-x.wake:
		}
		for ctx.Err() == nil && time.Since(x.lastUse()) < idleTTL {
			start, previousWork, isFirst := time.Now(), x.pacer.totalWork, x.listedAt.IsZero()
			succeeded := x.runPass(ctx)
			work := x.pacer.totalWork - previousWork
			x.update(func() { x.isQuick, x.hasFailed = work <= maxQuickPassWork, !succeeded })
			if isFirst && succeeded && !x.isQuick {
				continue // The accounts that were loaded first are already old, and a comparison is much cheaper.
			}
			x.rest(ctx, start, min(restFactor*work, refreshInterval))
		}
		x.update(func() { x.entries, x.wanted, x.listedAt, x.bytes = nil, nil, time.Time{}, 0 })
	}
}

func (x *Index) lastUse() time.Time {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.usedAt
}

// runPass refreshes all accounts, and reports whether it succeeded. Requested accounts that are not loaded yet come
// first. Refreshes of priority accounts get only every other turn, so that they cannot starve the others.
func (x *Index) runPass(ctx context.Context) bool {
	if !x.check(ctx, x.listAccounts(ctx)) {
		return false
	}
	succeeded := true
	for batch := range slices.Chunk(x.entries, accountsPerBatch) {
		if ctx.Err() != nil {
			return false
		}
		for hasWanted := true; hasWanted && ctx.Err() == nil; {
			hasWanted = x.loadWanted(ctx)
			x.refreshPriority(ctx)
		}
		batch = slices.DeleteFunc(slices.Clone(batch), func(e *entry) bool { return e.CheckedAt.After(x.listedAt) })
		succeeded = x.check(ctx, x.refresh(ctx, batch)) && succeeded
	}
	return succeeded
}

// rest refreshes only priority accounts until the next pass is due. That is after minDelay if there was a request since
// passStart, and otherwise after refreshInterval.
func (x *Index) rest(ctx context.Context, passStart time.Time, minDelay time.Duration) {
	start := time.Now()
	for ctx.Err() == nil {
		delay := refreshInterval
		if x.lastUse().After(passStart) {
			delay = minDelay
		}
		if delay -= time.Since(start); delay <= 0 {
			return
		}
		if x.refreshPriority(ctx) {
			continue
		}
		select {
		case <-ctx.Done():
		case <-x.wake:
		case <-time.After(delay):
		}
	}
}

func (x *Index) findEntry(account string) *entry {
	i, found := slices.BinarySearchFunc(x.entries, account, func(e *entry, account string) int {
		return cmp.Compare(e.Name, account)
	})
	if !found {
		return nil
	}
	return x.entries[i]
}

// check reports whether err is nil. Otherwise it records the failure, and waits before the next attempt.
func (x *Index) check(ctx context.Context, err error) bool {
	if err == nil || ctx.Err() != nil {
		return err == nil
	}
	if !x.hasFailed {
		x.opts.Log.Warn("failed to refresh the inventory index; retrying", "error", err)
	}
	x.update(func() { x.hasFailed = true })
	_ = backoff.Sleep(ctx, retryDelay) // The caller checks ctx.
	return false
}
