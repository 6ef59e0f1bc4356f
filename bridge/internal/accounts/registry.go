package accounts

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/cache"
	"github.com/fairlead/fairlead/bridge/internal/dirty"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/legacy"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/wake"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Account describes one account: the declaration that its agent sent (Declaration), and the sessions that serve it.
type Account struct {
	Declaration *linkv1.Account
	// Facts is the latest cluster information from an agent, or nil if none was reported.
	Facts *linkv1.Facts
	// DeclaringAgent is the agent that last declared the account.
	DeclaringAgent string
	// ProblemSince is when this bridge first saw a problem with the account. It is zero if no problem is reported.
	ProblemSince time.Time
	// LastSeen is when the account's last session ended, by the database clock. It is zero if there was no session.
	LastSeen time.Time
	// ConnectedSince is when the oldest open session that serves the account started, or zero if there is none.
	ConnectedSince time.Time
	// LocalSessionIDs holds the sorted IDs of the sessions on this bridge that serve the account.
	LocalSessionIDs []string
	// OtherBridges holds the sorted names of the other bridges with a session that serves the account.
	OtherBridges []string
}

// CacheFields returns the setting of the agent that last reported the cluster. isKnown is false if no agent has.
func (a Account) CacheFields() (mode cachefields.Mode, isKnown bool) {
	if text := a.Facts.GetCacheFields(); text != "" {
		mode, _ = cachefields.ParseMode(text) // Any other value counts as unset.
	}
	return mode, mode != "" || a.Facts.GetServerVersion() != ""
}

// IsConnected reports whether an agent serves the account on any bridge.
func (a Account) IsConnected() bool { return len(a.LocalSessionIDs) > 0 || len(a.OtherBridges) > 0 }

// Cache manages the rows of accounts in Clouddriver's tables.
type Cache interface {
	// SetCustomResources records the custom resources in an account's declaration. It does not block.
	SetCustomResources(account string, customResources []string)
	// RemoveAccount deletes all cached rows of an account.
	RemoveAccount(ctx context.Context, account string) (deleted int, err error)
	// These methods are the steps of a return. See cache.Writer.
	RetainRows(ctx context.Context, account string) error
	SweepRetainedRows(ctx context.Context, fence store.Fence, previous cache.RetainedSweep) (cache.RetainedSweep, error)
	DeleteRetainedRows(ctx context.Context, fence store.Fence) error
	DeleteAllRows(ctx context.Context, fence store.Fence) error
	// StoredCachingAgents returns the caching agents that have rows or links, by account.
	StoredCachingAgents(ctx context.Context) (map[string][]string, error)
}

// DynamicAccounts decides which dynamic accounts agents may declare.
type DynamicAccounts interface {
	// CheckServable returns the reason why agents must not serve a dynamic account, or "" if they may.
	CheckServable(ctx context.Context, account string) (reason string, err error)
	// Admission returns the check that a dynamic account must pass to be stored in the registry.
	Admission() store.AdmissionFunc
	// Describe returns what the limits of teams need to know about the dynamic account of a name.
	Describe(account string) (DynamicAccountInfo, error)
}

// Directory tracks the connected agents and the running bridges.
type Directory interface {
	// LocalSessions and RemoteSessions return the sessions that serve an account, on this bridge and on other bridges.
	LocalSessions(account string) []*store.Agent
	RemoteSessions(account string) []*store.Agent
	// LastServedAt returns the last time that this bridge saw the account being served.
	LastServedAt(account string) time.Time
	// OtherBridges returns the other running bridges.
	OtherBridges() []store.Bridge
	// PollingSince returns when the directory's current period of uninterrupted database polling began. A long gap
	// between polls starts a new period.
	PollingSince() time.Time
	// Refresh updates the directory from the database.
	Refresh(ctx context.Context) error
	// Poll calls f once per interval until ctx is done. The registry uses it to run its periodic database tasks.
	Poll(ctx context.Context, interval time.Duration, what string, f func(context.Context) error) error
}

// Options configures a Registry.
type Options struct {
	Store *store.Store
	// Directory tracks which agents serve the accounts.
	Directory Directory
	Cache     Cache
	// Polling is set if Clouddriver polls the accounts, so that agents must not watch their resources.
	Polling bool
	// DisconnectedRetention is how long an account can be disconnected before it is removed. Zero means never.
	DisconnectedRetention time.Duration
	// DrainPeriod replaces defaultDrainPeriod if it is not zero.
	DrainPeriod time.Duration
	// IsSealed reports whether Clouddriver's stored account lacks its kubeconfig, and so cannot load. It may be nil.
	IsSealed func(ctx context.Context, name string) (bool, error)
	// RequireMoveApproval rejects new credentials for another cluster until AllowClusterMove is called.
	RequireMoveApproval bool
	// IsRejected reports whether any bridge rejects a connected agent's declaration of an account. It may be nil.
	IsRejected func(account string) bool
	// BridgeName identifies this bridge in audit entries.
	BridgeName string
	// Limits bounds the accounts that agents can declare.
	Limits Limits
	// ApplicationsTable is Clouddriver's application table, which is used to find the names of Clouddriver's own
	// accounts.
	ApplicationsTable string
	// ClustersTable is Clouddriver's cluster table, which serves the same purpose for long names.
	ClustersTable string
	// IsPluginActive reports whether the Clouddriver plugin calls this bridge, which it does only if the Armory Scale
	// Agent plugin is disabled. A nil function means false.
	IsPluginActive func() bool
	// FindGroup returns the name of the group that matches name case-insensitively, or "" if there is none. It may be
	// nil.
	FindGroup func(ctx context.Context, name string) (string, error)
	// GroupNames returns the names of all groups.
	GroupNames func() []string
	// LoadGroups reads the definitions of all groups. It is called only for the changes of a team.
	LoadGroups func(ctx context.Context) ([]groupspec.Spec, error)
	// Reconsider is called when accounts that were rejected because of a built-in account may have become acceptable.
	// It may be nil.
	Reconsider func()
	// IsOlderTeamToken reports whether an identity is a token that a team created before tokens recorded that. Its
	// accounts are the team's. The function must not block, and may be nil.
	IsOlderTeamToken func(subject string) bool
	// PolicyFor returns the configured policy for an account. It may be nil.
	PolicyFor func(account string) Policy
	// Metrics registers the registry's metrics. It may be nil.
	Metrics prometheus.Registerer
	Log     *slog.Logger
}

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
	// uncontestedRevision is the last listRevision at which no account had the name of a built-in account.
	uncontestedRevision uint64
	// totalUsage is how much of Limits all accounts use. usageByOwner is how much the accounts of each identity use.
	totalUsage   quotaUsage
	usageByOwner map[string]quotaUsage
	loaded       bool
	listRevision uint64
	changed      chan struct{}
	// writeSeq increases with every change that this bridge makes, so that a poll can detect changes made after it
	// started.
	writeSeq uint64
	// removingRows holds the accounts whose rows are marked as being removed, as of the last poll.
	removingRows map[string]bool
	// releasedAt holds the time at which each released account was handed back to Clouddriver's built-in provider.
	releasedAt map[string]time.Time
	// returns holds the returns by account, as of the last poll.
	returns map[string]store.AccountReturn
	// pausedAt maps the accounts whose caching is paused to the start of the pause.
	pausedAt map[string]time.Time
	// waitingForArmory holds the paused accounts that the Armory Scale Agent still serves.
	waitingForArmory map[string]time.Time
	// clusterConflicts holds the declarations that were rejected because their name is bound to another cluster.
	clusterConflicts map[clusterConflictKey]*linkv1.Account
	// removalsInProgress holds the accounts that this bridge is removing.
	removalsInProgress map[string]bool
	// unfinishedRemovals holds the accounts that another bridge had started to remove or release, and had not finished,
	// when resumeRemovals last ran.
	unfinishedRemovals map[string]bool
	// tombstones holds the removal time of each removed account whose database row still exists. See purgeTombstones.
	tombstones map[string]time.Time
}

// accountEntry is an Account with the registry's bookkeeping. LocalSessionIDs and OtherBridges are empty, because the
// directory tracks them. Declaration and Facts are replaced, never modified.
type accountEntry struct {
	Account
	// customResources is the reference of Facts to Registry.resourcePool.
	customResources *sharedList

	owner            string // result of ownerAfter, or ""
	declarationBytes int    // size of the declaration
	revision         uint64 // revision of the database row
	lastWriteSeq     uint64 // value of Registry.writeSeq when this bridge last changed the account

	// lostRevision is the revision before a restore reverted the row, or 0. See markRestored.
	lostRevision uint64
	// cachedAt is when the entry was stored in memory. Its row was committed before that.
	cachedAt time.Time
}

// New returns an empty registry. Run loads the accounts.
func New(opts Options) *Registry {
	r := &Registry{
		opts:               opts,
		overLimitCounter:   newOverLimitCounter(opts.Metrics),
		returnsChanged:     wake.New(),
		cacheTaskSlots:     make(chan struct{}, maxCacheTasks),
		resourcePool:       newResourcePool(),
		cursor:             store.ChangeCursor{Kind: store.AccountChanges, Digest: opts.Store.AccountsDigest},
		removingRows:       map[string]bool{},
		usageByOwner:       map[string]quotaUsage{},
		accounts:           map[string]*accountEntry{},
		changed:            make(chan struct{}),
		removalsInProgress: map[string]bool{},
		tombstones:         map[string]time.Time{},
		releasedAt:         map[string]time.Time{},
		pausedAt:           map[string]time.Time{},
		waitingForArmory:   map[string]time.Time{},
		clusterConflicts:   map[clusterConflictKey]*linkv1.Account{},
	}
	index := builtin.Options{Store: opts.Store, GroupNames: opts.GroupNames, IsServedByArmory: r.isServedByArmory,
		OnChange: func(reconsider bool) {
			r.NotifyChanged()
			if reconsider && opts.Reconsider != nil {
				opts.Reconsider()
			}
		}}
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

// accountWithSessions returns the Account of an entry with its session fields filled in. The caller must hold r.mu.
func (r *Registry) accountWithSessions(a *accountEntry) Account {
	name := a.Declaration.GetName()
	var sessions, bridges []string
	var starts []int64
	for _, s := range r.opts.Directory.LocalSessions(name) {
		sessions, starts = append(sessions, s.SessionID), append(starts, s.ConnectedAt)
	}
	for _, s := range r.opts.Directory.RemoteSessions(name) {
		bridges, starts = append(bridges, s.BridgeName), append(starts, s.ConnectedAt)
	}
	slices.Sort(bridges)
	view := a.Account
	if len(starts) > 0 {
		view.ConnectedSince = time.UnixMilli(slices.Min(starts))
	}
	view.LastSeen, view.LocalSessionIDs, view.OtherBridges = r.lastSeen(a), sessions, slices.Compact(bridges)
	return view
}

// lastSeen returns when an account was last served. It uses the later of the times in the account's row and in the
// directory. The row alone is not enough, because it is updated only when a session ends, and not if the bridge dies.
func (r *Registry) lastSeen(a *accountEntry) time.Time {
	if seen := r.opts.Directory.LastServedAt(a.Declaration.GetName()); seen.After(a.LastSeen) {
		return seen
	}
	return a.LastSeen
}

// List returns all accounts sorted by name. The revision changes with every change that is visible to Clouddriver.
// complete is false until the accounts have been loaded from the database.
func (r *Registry) List() (all []Account, revision string, complete bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	all = make([]Account, 0, len(r.accounts))
	for _, name := range r.namesLocked() {
		all = append(all, r.accountWithSessions(r.accounts[name]))
	}
	return all, strconv.FormatUint(r.listRevision, 10), r.loaded
}

// ListWithoutSessions is like List, but several times faster, because it omits the fields about sessions.
func (r *Registry) ListWithoutSessions() (all []Account, complete bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	all = make([]Account, 0, len(r.accounts))
	for _, name := range r.namesLocked() {
		all = append(all, r.accounts[name].Account)
	}
	return all, r.loaded
}

// namesLocked returns the sorted names of all accounts. The caller must hold r.mu, and must not modify the result.
func (r *Registry) namesLocked() []string {
	if r.sortedNames == nil {
		r.sortedNames = slices.Sorted(maps.Keys(r.accounts))
	}
	return r.sortedNames
}

// Count returns the number of accounts, and how many of them an agent serves.
func (r *Registry) Count() (total, connected int) {
	r.mu.Lock()
	names := r.namesLocked()
	r.mu.Unlock()
	for _, name := range names {
		if len(r.opts.Directory.RemoteSessions(name)) > 0 || len(r.opts.Directory.LocalSessions(name)) > 0 {
			connected++
		}
	}
	return len(names), connected
}

// Get returns the account with the given name.
func (r *Registry) Get(name string) (Account, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.accounts[name]
	if a == nil {
		return Account{}, false
	}
	return r.accountWithSessions(a), true
}

// Has reports whether an account with the given name exists.
func (r *Registry) Has(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.accounts[name] != nil
}

// Len returns the number of accounts. Unlike Count, it takes constant time.
func (r *Registry) Len() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.accounts)
}

// IsComplete reports whether the accounts have been loaded from the database.
func (r *Registry) IsComplete() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.loaded
}

// Changed returns a channel that is closed at the next change that is visible to Clouddriver.
func (r *Registry) Changed() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed
}

// TakeChangedNames returns the accounts that were added, changed, removed, released or resumed since the last call.
// Only the session service may call it.
func (r *Registry) TakeChangedNames() []string { return r.changedNames.Take() }

// NotifyChanged closes the channel that Changed returned. Other packages call it when their own state changes which
// accounts Clouddriver sees.
func (r *Registry) NotifyChanged() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.notifyChangedLocked()
}

// notifyChangedLocked increments the revision and wakes watchers. The caller must hold r.mu.
func (r *Registry) notifyChangedLocked() {
	r.listRevision++
	close(r.changed)
	r.changed = make(chan struct{})
}

// hasVisibleChange reports whether Clouddriver would see a difference between a and b. It compares the declarations and
// the clusters' custom resources. Other cluster information is not pushed to Clouddriver, which requests the namespaces
// on demand.
func hasVisibleChange(a, b *accountEntry) bool {
	if a == nil || b == nil {
		return a != b
	}
	return a.customResources != b.customResources || !proto.Equal(a.Declaration, b.Declaration)
}

// putEntry adds or replaces an account in memory. The caller must hold r.mu.
func (r *Registry) putEntry(name string, next *accountEntry) {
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
	next.customResources = r.resourcePool.acquire(next.Facts)
	if previous == nil {
		r.sortedNames = nil
	} else {
		r.resourcePool.release(previous.customResources)
		r.updateUsage(previous, -1)
	}
	r.updateUsage(next, 1)
	r.unconfirmed.Add(name)
	r.changedNames.Add(name)
	next.cachedAt = time.Now()
	r.accounts[name] = next
	r.setCacheCustomResources(name, next.Declaration)
	if hasVisibleChange(previous, next) {
		r.notifyChangedLocked()
	}
}

// deleteEntry removes an account from memory. The caller must hold r.mu.
func (r *Registry) deleteEntry(name string) {
	if a := r.accounts[name]; a != nil {
		r.sortedNames = nil
		r.resourcePool.release(a.customResources)
		r.updateUsage(a, -1)
		r.unconfirmed.Add(name)
		r.changedNames.Add(name)
		delete(r.accounts, name)
		r.setCacheCustomResources(name, nil)
		r.notifyChangedLocked()
	}
}

// setCacheCustomResources passes the custom resources in an account's declaration to the cache. The caller must hold
// r.mu.
func (r *Registry) setCacheCustomResources(name string, declared *linkv1.Account) {
	if r.opts.Cache == nil {
		return
	}
	var kinds []string
	for _, c := range declared.GetCustomResources() {
		kinds = append(kinds, c.GetKubernetesKind())
	}
	r.opts.Cache.SetCustomResources(name, kinds)
}

// decodeRow converts a database row to an accountEntry.
func decodeRow(row store.Account) (*accountEntry, error) {
	a := &accountEntry{
		Account:  Account{Declaration: &linkv1.Account{}, DeclaringAgent: row.Agent},
		revision: row.Revision,
		owner:    decodeOwner(row.DeclarationJSON),
	}
	// Ignore unknown fields, because a newer bridge may have written the row.
	lenient := protojson.UnmarshalOptions{DiscardUnknown: true}
	if err := lenient.Unmarshal([]byte(row.DeclarationJSON), a.Declaration); err != nil {
		return nil, err
	}
	if row.ClusterInfoJSON != "" && row.ClusterInfoJSON != "{}" {
		a.Facts = &linkv1.Facts{}
		if err := lenient.Unmarshal([]byte(row.ClusterInfoJSON), a.Facts); err != nil {
			return nil, err
		}
		legacy.CompleteFacts(a.Facts)
	}
	if row.LastSeenAt > 0 {
		a.LastSeen = time.UnixMilli(row.LastSeenAt)
	}
	a.Declaration.Name, a.declarationBytes = row.Name, proto.Size(a.Declaration)
	return a, nil
}
