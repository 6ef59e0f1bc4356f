package accounts

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/base/dirty"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/wake"
)

// Registry holds all accounts. It is safe for concurrent use.
type Registry struct {
	opts    Options
	builtIn *builtin.Index
	// waitForOwner is builtIn.WaitForOwner, except in tests.
	waitForOwner func(ctx context.Context, name string, owner builtin.Owner) error
	// returnsChanged wakes runReturns. cacheTaskSlots has an element for each running cache task of a return.
	returnsChanged chan struct{}
	cacheTaskSlots chan struct{}
	// overLimitCounter counts the declarations that were rejected because of Limits.
	overLimitCounter *prometheus.CounterVec
	// pollMu serializes polls, because an older result could otherwise overwrite a newer one.
	pollMu sync.Mutex
	// pollMu guards cursor.
	cursor store.ChangeCursor
	// unconfirmed holds the accounts that have changed in memory since a poll read their rows. The next poll reads them
	// again, because a slow write or lookup can finish after a poll has applied a later change.
	unconfirmed dirty.Set
	// changedNames holds the result of TakeChangedNames.
	changedNames dirty.Set
	// lastPollStart is when the last successful poll started. pollMu guards it.
	lastPollStart time.Time

	mu sync.Mutex
	// removalListener is the function that SetRemovalListener registered, or nil.
	removalListener func(account string)
	accounts        map[string]*accountEntry
	// sortedNames caches the sorted keys of accounts. It is nil after the keys have changed.
	sortedNames  []string
	resourcePool *resourcePool
	fieldCache   fieldCache
	observations observationState
	// uncontestedRevision is the last listRevision at which no account had the name of a built-in account.
	uncontestedRevision uint64
	// totalUsage is how much of Limits all accounts use. usageByOwner is how much the accounts of each identity use.
	totalUsage   decision.Usage
	usageByOwner map[string]decision.Usage
	loaded       bool
	listRevision uint64
	changed      chan struct{}
	// recentChanges has the changed name for each of the latest revisions, ending with listRevision.
	recentChanges []string
	// removals counts the accounts that have left the registry, and the removals that this bridge has finished.
	removals uint64
	// writeSeq increases with every change that this bridge makes, so that a poll can detect changes made after it
	// started.
	writeSeq uint64
	// removingRows holds the accounts whose rows are marked as being removed, as of the last poll.
	removingRows map[string]bool
	// returnedAt holds the time at which each account was returned to Clouddriver's built-in provider.
	returnedAt map[string]time.Time
	// returns holds the returns by account, as of the last poll.
	returns map[string]store.AccountReturn
	// pausedAt maps the accounts whose caching is paused to the start of the pause.
	pausedAt map[string]time.Time
	// waitingForArmory holds the paused accounts that the Armory Scale Agent still serves.
	waitingForArmory map[string]time.Time
	// removalsInProgress holds the accounts that this bridge is removing.
	removalsInProgress map[string]bool
	// unfinishedRemovals holds the accounts that another bridge had started to remove or return, and had not finished,
	// when resumeRemovals last ran.
	unfinishedRemovals map[string]bool
	// tombstones holds the removal time of each removed account whose database row still exists. See purgeTombstones.
	tombstones map[string]time.Time
	// restoredAt and outageSeenAt are the last database restore and the last suspected outage. Both delay expiry.
	restoredAt, outageSeenAt time.Time
}

// New returns an empty registry. Run loads the accounts.
func New(opts Options) *Registry {
	r := &Registry{
		opts:               opts,
		overLimitCounter:   newOverLimitCounter(opts.Metrics),
		returnsChanged:     wake.New(),
		cacheTaskSlots:     make(chan struct{}, maxCacheTasks),
		resourcePool:       newResourcePool(),
		observations:       newObservationState(),
		cursor:             store.ChangeCursor{Kind: store.AccountChanges, Digest: opts.Store.AccountsDigest},
		removingRows:       map[string]bool{},
		usageByOwner:       map[string]decision.Usage{},
		accounts:           map[string]*accountEntry{},
		changed:            make(chan struct{}),
		removalsInProgress: map[string]bool{},
		tombstones:         map[string]time.Time{},
		returnedAt:         map[string]time.Time{},
		pausedAt:           map[string]time.Time{},
		waitingForArmory:   map[string]time.Time{},
	}
	r.cursor.HasUnloggedColumns = true // A stale last-seen time could expire an account early.
	index := builtin.Options{Store: opts.Store, GroupNames: opts.GroupNames, OnChange: r.notifyBuiltInChanged}
	if !opts.Polling {
		index.ApplicationsTable = opts.ApplicationsTable
	}
	r.builtIn = builtin.New(index)
	r.waitForOwner = r.builtIn.WaitForOwner
	return r
}

// SetRemovalListener registers f to be called before an account is removed, so that no session declares the account
// again.
func (r *Registry) SetRemovalListener(f func(account string)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.removalListener = f
}

// notifyRemovalListener calls r.removalListener, if it is set, for an account that is about to be removed.
func (r *Registry) notifyRemovalListener(account string) {
	r.mu.Lock()
	listener := r.removalListener
	r.mu.Unlock()
	if listener != nil {
		listener(account)
	}
}

// Changed returns a channel that is closed at the next change that is visible to Clouddriver.
func (r *Registry) Changed() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed
}

// AnyUnacceptedName is an element of TakeChangedNames after a change of Clouddriver's built-in accounts.
const AnyUnacceptedName = "*"

// TakeChangedNames returns the names whose account, return or reservation has changed since the last call. Only the
// session service may call it.
func (r *Registry) TakeChangedNames() []string { return r.changedNames.Take() }

// NotifyChanged closes the channel that Changed returned. Other packages call it when their own state changes which
// accounts Clouddriver sees.
func (r *Registry) NotifyChanged() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.notifyChangedLocked()
}
