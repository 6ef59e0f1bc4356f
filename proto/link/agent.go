package link

import (
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Records is an agent's index of one account: the keys, hashes and links of all objects, but not their bodies. It must
// be guarded by the same lock as the Agent. cats.Inventory implements it.
type Records interface {
	// Groups lists the row groups that contain at least one row or link.
	Groups() []*linkv1.Group
	// Digest returns the row group's item count and the XOR of its hashes, as in linkv1.Digest.
	Digest(group *linkv1.Group) (count, xor uint64)
	// Page returns at most limit entries whose keys sort after the given key, in byte order.
	Page(group *linkv1.Group, after string, limit int) []*linkv1.Entry
	// Change rebuilds the change that writes the row or link with the given key. It returns false if the row or link
	// does not exist, or if the index does not keep the row's body.
	Change(group *linkv1.Group, key string) (*linkv1.Change, bool)
}

// Served is an account that the agent serves, together with the index of its objects (Records).
type Served struct {
	Account *linkv1.Account
	Records Records
}

// AgentConfig configures an Agent. Fields left at zero use the defaults shown in parentheses.
type AgentConfig struct {
	// Agent identifies this process. Its Instance must be a new random value on each start.
	Agent *linkv1.Agent
	// Format is the newest cache row format (cats.Format) that the agent can produce. OldestFormat is the oldest such
	// format, and defaults to Format.
	Format, OldestFormat uint32
	// Capability is this agent's feature level, and defaults to Current. MinimumCapability is the lowest level that the
	// agent accepts from a bridge, and defaults to Oldest.
	Capability, MinimumCapability Capability
	// Rand adds jitter to periodic checks. It need not be cryptographically secure.
	Rand *rand.Rand

	// OutboxBytes (8 MiB) and OutboxChanges (50,000) limit the unsent and unacknowledged changes of one account.
	// TotalBytes (4 MiB) limits the outboxes of all accounts together. Each account may use ShareBytes (128 KiB) even
	// beyond that total, so that a stalled account does not block the others.
	OutboxBytes, OutboxChanges, TotalBytes, ShareBytes int
	// BatchBytes (256 KiB) and BatchChanges (1,000) limit the size of a batch of changes. A change set that exceeds
	// these limits is sent as a batch of its own instead of being split.
	BatchBytes, BatchChanges int
	// PageEntries (1,000) is the page size of a snapshot. FetchKeys (200) is the maximum number of keys in a Fetch.
	PageEntries, FetchKeys int
	// CheckInterval (5 min, ±50%) is how often an in-sync row group is compared again, unless the bridge sets another
	// interval.
	//
	// CheckIntervals holds shorter intervals for individual types. A shorter interval is ignored if the bridge monitors
	// the type itself (BridgeConfig.Overseen). The default is 10 s for "applications", because Clouddriver's cache
	// eviction deletes the application rows of all accounts.
	CheckInterval  time.Duration
	CheckIntervals map[string]time.Duration
	// Logical lists the types whose rows are derived from objects of all kinds ("applications", "clusters"). A logical
	// type is complete only after every kind has been listed. If no further kind finishes listing within LogicalWait (1
	// min), the agent sends the logical rows that it has so far, so that one failing kind does not block them.
	Logical     []string
	LogicalWait time.Duration
	// Native reports whether objects of a kind create application and cluster rows (see cats.Type.Native). By default
	// all kinds do. Links from such a kind to logical types are complete once that kind has been listed. Links from
	// other kinds are complete only after every kind has been listed.
	Native func(typ string) bool
	// SurveyWait (5 s) is how long the agent delays an account's initial list while it waits for linkv1.Survey. That
	// frame lists the row groups that already have rows in the database.
	SurveyWait time.Duration
	// CatchesUp is true if the host program handles the CatchUp action. If it is false, the agent assumes that the
	// records of a type are up to date as soon as Agent.Live is called. A lagging watch can then cause newer rows to be
	// deleted.
	CatchesUp bool
	// WelcomeWait (10 s) is the timeout for the bridge's response to Hello.
	WelcomeWait time.Duration
	// HelloBytes (4 MiB) is the maximum size of a Hello that includes the accounts. If Hello would be larger, the
	// accounts are sent after the bridge has reported its frame size limit.
	HelloBytes int

	Ledger LedgerConfig
}

// maxChangeSetBytes limits the size of a change set, not counting its largest item. A larger set is split. Sets that
// change the same row or link are merged only up to this size. Together with AgentConfig.BatchBytes, the limit keeps
// frames below 1 MiB unless a single body is that large.
const maxChangeSetBytes = 512 << 10

// maxResyncBackoff is the longest delay before a row group is compared again after repeated resyncs failed.
const maxResyncBackoff = time.Hour

func (c *AgentConfig) validateAndDefault() error {
	switch {
	case c.Agent.GetInstance() == "":
		return errors.New("link: agent: Agent.Instance is empty; generate a random value each time the process starts")
	case c.Rand == nil:
		return errors.New("link: agent: Rand is missing")
	}
	setDefault(&c.OldestFormat, c.Format)
	setDefault(&c.Capability, Current)
	setDefault(&c.MinimumCapability, Oldest)
	setDefault(&c.HelloBytes, minSupportedFrameBytes)
	setDefault(&c.OutboxBytes, 8<<20)
	setDefault(&c.OutboxChanges, 50_000)
	setDefault(&c.TotalBytes, 4<<20)
	setDefault(&c.ShareBytes, 128<<10)
	setDefault(&c.BatchBytes, 256<<10)
	setDefault(&c.BatchChanges, 1_000)
	setDefault(&c.PageEntries, 1_000)
	setDefault(&c.FetchKeys, 200)
	setDefault(&c.CheckInterval, 5*time.Minute)
	if c.CheckIntervals == nil {
		c.CheckIntervals = map[string]time.Duration{"applications": 10 * time.Second}
	}
	if c.Logical == nil {
		c.Logical = []string{"applications", "clusters"}
	}
	if c.Native == nil {
		c.Native = func(string) bool { return true }
	}
	setDefault(&c.LogicalWait, time.Minute)
	setDefault(&c.SurveyWait, 5*time.Second)
	setDefault(&c.WelcomeWait, 10*time.Second)
	c.Ledger.applyDefaults()
	return nil
}

func setDefault[T comparable](value *T, defaultValue T) {
	var zero T
	if *value == zero {
		*value = defaultValue
	}
}

// Agent is the state machine for the agent side of the protocol. One Agent lasts for all sessions of a process. Its
// zero value is not usable; see NewAgent.
type Agent struct {
	cfg AgentConfig
	now time.Time

	accounts    map[string]*agentAccount
	accountList []*agentAccount
	// removedAccountEpochs holds the last epoch of each account that the agent no longer serves, so that the epoch is
	// not reused if the account is added again.
	removedAccountEpochs map[string]uint64
	// pendingRemovals lists the accounts to remove from Clouddriver. The list is sent in every session until a bridge
	// confirms the removal.
	pendingRemovals []string
	// outboxBytes is the total size of all outboxes. accountsToSend holds the accounts that may have a frame to send.
	outboxBytes    int
	accountsToSend queue[*agentAccount]
	// isQuietTurn is true for every second frame; see NextInventory.
	isQuietTurn bool

	session        *agentSession
	shutdownReason string
	operations     operationLedger
	actions        queue[Action]
}

// NewAgent validates cfg and returns an Agent with no accounts and no session.
func NewAgent(cfg AgentConfig) (*Agent, error) {
	if err := cfg.validateAndDefault(); err != nil {
		return nil, err
	}
	a := &Agent{cfg: cfg, accounts: make(map[string]*agentAccount), removedAccountEpochs: make(map[string]uint64)}
	a.operations = newLedger(cfg.Ledger, func(action Action) { a.actions.push(action) })
	return a, nil
}

// NextAction returns the oldest pending action, or nil if there is none.
func (a *Agent) NextAction() Action {
	action, _ := a.actions.pop()
	return action
}

func (a *Agent) emit(action Action) { a.actions.push(action) }

// advanceClock records the current time. It never moves the clock backward: callers read the time before they acquire
// the host program's lock, so times can arrive out of order.
func (a *Agent) advanceClock(now time.Time) {
	if now.After(a.now) {
		a.now = now
	}
}

// Tick advances the clock and runs timers. Call it about once a second.
func (a *Agent) Tick(now time.Time) {
	a.advanceClock(now)
	a.operations.tick(a.now, a.session.isOpen())
	for _, acc := range a.accountList {
		acc.tick(a)
	}
	a.tickSession()
}

// SetAccounts replaces the accounts that the agent serves. An account keeps its outbox and comparison state if it has
// the same Records value as before. The removed argument lists the accounts that a user deleted from the configuration.
// The bridge removes those accounts from Clouddriver.
func (a *Agent) SetAccounts(now time.Time, served []Served, removed []string) {
	a.advanceClock(now)
	previous := a.accounts
	a.accounts = make(map[string]*agentAccount, len(served))
	a.accountList = a.accountList[:0]
	for _, s := range served {
		name := s.Account.GetName()
		if _, duplicate := a.accounts[name]; duplicate {
			continue
		}
		acc := previous[name]
		if acc == nil || acc.records != s.Records {
			if acc != nil {
				acc.stopServing(a)
				a.markRecordsReplaced(name)
			}
			acc = newAgentAccount(s.Records, &a.cfg)
			acc.epoch = a.removedAccountEpochs[name]
			if replaced := previous[name]; replaced != nil {
				acc.offeredSettings = replaced.offeredSettings
			}
		}
		delete(previous, name)
		acc.name, acc.declaration = name, s.Account
		a.accounts[name] = acc
		a.accountList = append(a.accountList, acc)
		a.pendingRemovals = removeName(a.pendingRemovals, name)
	}
	for name, acc := range previous {
		acc.stopServing(a)
		a.operations.setAccountLimit(now, name, 0)
	}
	for _, name := range removed {
		if a.accounts[name] == nil {
			a.pendingRemovals = append(removeName(a.pendingRemovals, name), name)
		}
	}
	if a.session != nil {
		a.session.declarationPending = true
	}
}

// markRecordsReplaced records that an account has new Records, which invalidates the comparisons made in this session.
func (a *Agent) markRecordsReplaced(name string) {
	if a.session == nil {
		return
	}
	if a.session.replacedAccounts == nil {
		a.session.replacedAccounts = make(map[string]bool)
	}
	a.session.replacedAccounts[name] = true
}

func removeName(names []string, name string) []string {
	return slices.DeleteFunc(names, func(n string) bool { return n == name })
}

// SetFacts replaces an account's cluster information (linkv1.Facts). The information is sent again in each session.
func (a *Agent) SetFacts(facts *linkv1.Facts) {
	if acc := a.accounts[facts.GetAccount()]; acc != nil {
		acc.clusterInfo, acc.clusterInfoPending = facts, true
		if a.session != nil {
			a.session.clusterInfoPending = true
		}
	}
}

// HasOutboxSpace reports whether the account's outbox has space for another change set. Call it before changing the
// records. While it returns false, the host program must stop reading the watch. The result can change after an
// acknowledgment, an attach or a detach.
func (a *Agent) HasOutboxSpace(account string) bool {
	acc := a.accounts[account]
	if acc == nil {
		return true
	}
	if acc.outbox.totalBytes >= a.cfg.OutboxBytes || acc.outbox.totalChanges >= a.cfg.OutboxChanges {
		return false
	}
	return a.outboxBytes < a.cfg.TotalBytes || acc.outbox.totalBytes < a.cfg.ShareBytes
}

// Put queues one change set, which holds the changes from one watch event and is committed in one transaction. Put
// always accepts the set, even if the outbox is full. It reports whether there is space for another set.
//
// A newer state of a row or link replaces its unsent older state. Sets that change the same row or link are merged.
//
// Put drops changes that a later comparison will find anyway. It drops all changes before the first attach and while
// the account is on standby. It also drops the changes from a type's initial list, unless the database has no rows in
// their row group. Objects that differ are later requested with Fetch.
func (a *Agent) Put(account string, changes []*linkv1.Change) (room bool) {
	return a.PutRead(account, changes, time.Time{})
}

// PutRead is like Put, but also records when the changes were read, so that Committed can report their latency.
func (a *Agent) PutRead(account string, changes []*linkv1.Change, read time.Time) (room bool) {
	acc := a.accounts[account]
	if acc == nil {
		return true
	}
	acc.enqueueChanges(a, changes, read)
	return a.HasOutboxSpace(account)
}

// Watches sets the account's complete list of types, including the logical types ("applications", "clusters"). Call it
// after discovery. Rows of other types are deleted from the database.
func (a *Agent) Watches(account string, types []string) {
	if acc := a.accounts[account]; acc != nil {
		acc.setWatchedTypes(a, types)
	}
}

// Live marks a type as synced, which means that its objects have all been listed and its watch is running. A row group
// of links is synced when the types at both ends are synced. Once all kinds are synced, the host program must also call
// Live for the logical types ("applications", "clusters").
func (a *Agent) Live(now time.Time, account, typ string) {
	a.advanceClock(now)
	if acc := a.accounts[account]; acc != nil {
		acc.markTypeSynced(a, typ)
	}
}

// PartlyLive records that a type is watched in some namespaces, but that its list cannot be completed. Later changes of
// the type are sent, although its row groups cannot be compared. The effect ends with Live, NotLive or Dropped.
func (a *Agent) PartlyLive(account, typ string) {
	if acc := a.accounts[account]; acc != nil {
		acc.partlySyncedTypes[typ] = true
	}
}

// NotLive records that the type's watch failed. The type's row groups are not compared until Live is called again.
func (a *Agent) NotLive(account, typ string) {
	if acc := a.accounts[account]; acc != nil {
		acc.markTypeUnsynced(a, typ)
	}
}

// Dropped records that the type is no longer watched, so that its rows are deleted. Before calling Dropped, the host
// program must pass the changes returned by cats.Inventory.Drop to Put.
func (a *Agent) Dropped(now time.Time, account, typ string) {
	a.advanceClock(now)
	if acc := a.accounts[account]; acc != nil {
		acc.markTypeDropped(a, typ)
	}
}

// FetchDone completes a Fetch. Call it after the last Put, even if the fetch failed; the next comparison detects any
// missing objects.
func (a *Agent) FetchDone(now time.Time, account, typ string) {
	a.advanceClock(now)
	if acc := a.accounts[account]; acc != nil {
		acc.finishFetch(a, typ)
	}
}

// Outbox returns the number and size of an account's unsent and unacknowledged changes, for metrics.
func (a *Agent) Outbox(account string) (changes, bytes int) {
	if acc := a.accounts[account]; acc != nil {
		return acc.outbox.totalChanges, acc.outbox.totalBytes
	}
	return 0, 0
}
