package directory

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"
	"google.golang.org/protobuf/encoding/protojson"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/fairlead/fairlead/bridge/internal/base/dirty"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/busy"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Options holds the dependencies and settings of a Directory.
type Options struct {
	Store *store.Store
	// BridgeName is this bridge's name in the database.
	BridgeName string
	// Version is this bridge's version. AgentsAddress is the address at which agents reach this particular bridge, or
	// empty if there is none.
	Version, AgentsAddress string
	// Capacity returns the store.Bridge.CapacityJSON for the next heartbeat. It may be nil.
	Capacity func() string
	// Metrics registers the directory's metrics. It may be nil.
	Metrics prometheus.Registerer
	Log     *slog.Logger
}

// Directory tracks the connected bridges and agents. It is safe for concurrent use.
type Directory struct {
	opts Options
	// localBridge is this bridge's row in the table of bridges.
	localBridge    store.Bridge
	databaseErrors *prometheus.CounterVec
	loopMetric     busy.Loop
	// wakeWriter wakes runWriter when this bridge's rows in the database no longer match its sessions.
	wakeWriter chan struct{}
	// tableLock is a semaphore that serializes Refresh and writeRows. If they overlapped, the call that started first
	// could finish last and overwrite newer state.
	tableLock chan struct{}
	// hasWriteFailed is true if the last call of writeRows failed. tableLock guards it.
	hasWriteFailed bool
	// hasHeartbeatFailed is true if the last heartbeat failed.
	hasHeartbeatFailed atomic.Bool
	// tableLock guards the cursors.
	sessionCursor, fenceCursor store.ChangeCursor
	// unwrittenSessions holds the IDs of this bridge's sessions whose rows may be outdated.
	unwrittenSessions dirty.Set
	// unreadFences holds the accounts that got a local session since the last refresh.
	unreadFences dirty.Set
	// deferrableWrites limits the writes that only markChangedDeferrable has requested.
	deferrableWrites *rate.Limiter

	mu sync.Mutex
	// localSessions holds this bridge's sessions by ID, and localByAccount indexes them by account.
	localSessions  map[string]*localSession
	localByAccount map[string]map[string]*localSession
	// localRows is the last known stored state of this bridge's sessions, by session ID.
	localRows map[string]storedSession
	// otherBridges holds the other running bridges. remoteSessions holds the sessions of all other bridges by ID.
	// remoteCounts and remoteByAccount cover only the running bridges. The slices and the agents in these maps
	// are replaced, never modified.
	otherBridges    []store.Bridge
	remoteSessions  map[string]*store.Agent
	remoteCounts    map[string]int
	remoteByAccount map[string][]*store.Agent
	// registeredBridges is like otherBridges, but includes the bridges without a recent heartbeat.
	registeredBridges []store.Bridge
	// sharedAccounts holds the accounts that are in both localByAccount and remoteByAccount.
	sharedAccounts sets.Set[string]
	// fences holds the fences by account. See Fence.
	fences   map[string]store.Fence
	watchers []*dirty.Set
	// generation increases whenever the sessions or their accounts change.
	generation   uint64
	refreshedAt  time.Time
	pollingSince time.Time
	// lastServedAt records when each account was last served. The entry is not updated while another bridge serves the
	// account; LastServedAt returns refreshedAt in that case.
	lastServedAt map[string]time.Time
}

// localSession is an agent's session on this bridge.
type localSession struct {
	agent    store.Agent
	accounts sets.Set[string]
	// description is the current value of agent.DescriptionJSON. It is separate because callers read agent without the
	// lock. writtenDescription is the value in the session's row, if it has one.
	description, writtenDescription string
	// close ends the session, so that the agent reconnects.
	close func(reason string)
}

// storedSession is a session's state in the database: whether it has a row in fairlead_agent, and its accounts in
// fairlead_session.
type storedSession struct {
	hasAgentRow bool
	accounts    []string
}

// New returns an empty Directory. Run populates it.
func New(opts Options) *Directory {
	return &Directory{
		opts:             opts,
		localBridge:      store.Bridge{Name: opts.BridgeName, Version: opts.Version, AgentAddress: opts.AgentsAddress},
		databaseErrors:   newFailureCounter(opts.Metrics),
		loopMetric:       newLoopMetric(opts.Metrics),
		wakeWriter:       make(chan struct{}, 1),
		tableLock:        make(chan struct{}, 1),
		localSessions:    map[string]*localSession{},
		localByAccount:   map[string]map[string]*localSession{},
		localRows:        map[string]storedSession{},
		remoteByAccount:  map[string][]*store.Agent{},
		sessionCursor:    store.ChangeCursor{Kind: store.SessionChanges, Digest: opts.Store.ConnectedAgentsDigest},
		fenceCursor:      store.ChangeCursor{Kind: store.FenceChanges, Digest: opts.Store.FencesDigest},
		deferrableWrites: rate.NewLimiter(rate.Every(deferrableWriteInterval), deferrableWriteBurst),
		remoteSessions:   map[string]*store.Agent{},
		sharedAccounts:   sets.Set[string]{},
		remoteCounts:     map[string]int{},
		fences:           map[string]store.Fence{},
		lastServedAt:     map[string]time.Time{},
	}
}

// SetPeerAddress sets the address at which other bridges reach this bridge. Call it before Run. Without an address,
// other bridges cannot connect.
func (d *Directory) SetPeerAddress(address string) { d.localBridge.Address = address }

// maxDescriptionBytes limits the JSON description of an agent (linkv1.Agent) that is stored in the agent's row.
const maxDescriptionBytes = 16 << 10

// Identity is the authenticated identity of an agent. identity.Identity implements it.
type Identity interface {
	// Subject returns a name that is the same for all agents with this identity.
	Subject() string
	// AccountPatterns returns the patterns of the accounts that the agent may serve.
	AccountPatterns() []string
	// TeamPatterns returns the account patterns of the team that issued the agent's token, or nil.
	TeamPatterns() []string
	// AcceptsDynamicAccounts reports whether the agent may receive dynamic accounts.
	AcceptsDynamicAccounts() bool
}

// AddSession records an agent's session on this bridge. closeSession must end the session without blocking, so that the
// agent reconnects. AddSession does nothing if the session already exists.
func (d *Directory) AddSession(id string, agent *linkv1.Agent, identity Identity, closeSession func(reason string)) {
	description := encodeDescription(agent)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.localSessions[id] != nil {
		return
	}
	d.localSessions[id] = &localSession{accounts: sets.Set[string]{}, close: closeSession, agent: store.Agent{
		SessionID:       id,
		BridgeName:      d.opts.BridgeName,
		Name:            agent.GetName(),
		InstanceID:      agent.GetInstance(),
		Zone:            agent.GetZone(),
		Placement:       PlacementKey(agent, identity),
		Version:         agent.GetVersion(),
		Capability:      agent.GetCapability(),
		AccountPatterns: identity.AccountPatterns(),
		IssuerPatterns:  identity.TeamPatterns(),
		OwnAccountsOnly: !identity.AcceptsDynamicAccounts(),
		ConnectedAt:     time.Now().UnixMilli(),
		DescriptionJSON: description,
		HasAgentRow:     true,
	}, description: description, writtenDescription: description}
	d.markChangedDeferrable(id, newSessionWriteDelay)
}

// encodeDescription returns an agent's description as JSON, or "" if it is too large. The other columns of the agent's
// row hold the essential fields.
func encodeDescription(agent *linkv1.Agent) string {
	description, err := protojson.Marshal(agent)
	if err != nil || len(description) > maxDescriptionBytes {
		return ""
	}
	return string(description)
}

// SetTrustedPins records that the agent of a session on this bridge now trusts the given CAs.
func (d *Directory) SetTrustedPins(id string, pins []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.localSessions[id]
	if s == nil {
		return
	}
	agent := AgentDescription(s.agent)
	agent.TrustedPins = pins
	if description := encodeDescription(agent); description != s.description {
		s.description = description
		d.markChanged(id)
	}
}

// AddSessionAccount records that a session on this bridge serves an account.
func (d *Directory) AddSessionAccount(id, account string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.localSessions[id]
	if s == nil || s.accounts.Has(account) {
		return
	}
	s.accounts.Insert(account)
	if d.localByAccount[account] == nil {
		d.localByAccount[account] = map[string]*localSession{}
	}
	d.localByAccount[account][id] = s
	d.unreadFences.Add(account)
	d.notifyWatchers(account)
	d.markChanged(id)
}

// RemoveSessionAccount records that a session no longer serves an account.
func (d *Directory) RemoveSessionAccount(id, account string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s := d.localSessions[id]; s != nil && s.accounts.Has(account) {
		d.removeSessionAccountLocked(s, account)
		d.markChanged(id)
	}
}

// removeSessionAccountLocked is like RemoveSessionAccount, but the caller holds d.mu.
func (d *Directory) removeSessionAccountLocked(s *localSession, account string) {
	delete(s.accounts, account)
	if delete(d.localByAccount[account], s.agent.SessionID); len(d.localByAccount[account]) == 0 {
		delete(d.localByAccount, account)
	}
	d.lastServedAt[account] = time.Now()
	d.notifyWatchers(account)
}

// RemoveSession records that a session has ended.
func (d *Directory) RemoveSession(id string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.localSessions[id]
	if s == nil {
		return
	}
	for account := range s.accounts {
		d.removeSessionAccountLocked(s, account)
	}
	delete(d.localSessions, id)
	d.markChangedDeferrable(id, 0)
}

// Generation returns a counter that increases whenever the result of Agents may have changed.
func (d *Directory) Generation() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.generation
}

// Watch makes the directory add an account to changed whenever the account's sessions or fence change.
func (d *Directory) Watch(changed *dirty.Set) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.watchers = append(d.watchers, changed)
	changed.Add(slices.Collect(maps.Keys(d.localByAccount))...)
	changed.Add(slices.Collect(maps.Keys(d.remoteByAccount))...)
}

// notifyWatchers reports a changed account. The caller holds d.mu.
func (d *Directory) notifyWatchers(account string) {
	d.updateSharedAccounts(account)
	for _, changed := range d.watchers {
		changed.Add(account)
	}
}

// OtherBridges returns the other bridges that were alive at the last refresh.
func (d *Directory) OtherBridges() []store.Bridge {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.otherBridges)
}

// RegisteredBridges is like OtherBridges, but includes the bridges that have died without deregistering.
func (d *Directory) RegisteredBridges() []store.Bridge {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.registeredBridges)
}

// RefreshedAt returns when the last successful refresh started. Heartbeat ages are relative to that refresh.
func (d *Directory) RefreshedAt() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.refreshedAt
}

// Agents returns the connected agents of all bridges with their accounts, sorted by session ID. It copies the whole
// fleet, so it must not be called for each change.
func (d *Directory) Agents() []store.Agent { return sortBySession(d.unsortedAgents()) }

func (d *Directory) unsortedAgents() []store.Agent {
	d.mu.Lock()
	defer d.mu.Unlock()
	agents := make([]store.Agent, 0, len(d.remoteSessions)+len(d.localSessions))
	for _, a := range d.remoteSessions {
		if !a.BridgeDead {
			agents = append(agents, *a)
		}
	}
	for _, s := range d.localSessions {
		agents = append(agents, s.toAgent())
	}
	return agents
}

// SessionCounts returns the number of sessions of each running bridge, including this bridge.
func (d *Directory) SessionCounts() map[string]int {
	d.mu.Lock()
	defer d.mu.Unlock()
	counts := map[string]int{d.opts.BridgeName: len(d.localSessions)}
	for _, b := range d.otherBridges {
		counts[b.Name] = d.remoteCounts[b.Name]
	}
	return counts
}

// LocalSessions returns this bridge's sessions that serve an account. Their Accounts fields are empty.
func (d *Directory) LocalSessions(account string) []*store.Agent {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.localSessionsLocked(account)
}

// localSessionsLocked is like LocalSessions, but the caller holds d.mu.
func (d *Directory) localSessionsLocked(account string) []*store.Agent {
	list := make([]*store.Agent, 0, len(d.localByAccount[account]))
	for _, s := range d.localByAccount[account] {
		list = append(list, &s.agent)
	}
	slices.SortFunc(list, func(a, b *store.Agent) int { return strings.Compare(a.SessionID, b.SessionID) })
	return list
}

// RemoteSessions returns the sessions on other bridges that served an account at the last refresh.
func (d *Directory) RemoteSessions(account string) []*store.Agent {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.remoteByAccount[account]
}

// Sessions returns the local and remote sessions that serve an account.
func (d *Directory) Sessions(account string) []*store.Agent {
	d.mu.Lock()
	defer d.mu.Unlock()
	return append(d.localSessionsLocked(account), d.remoteByAccount[account]...)
}

// IsServed reports whether a local or remote session serves an account.
func (d *Directory) IsServed(account string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.localByAccount[account]) > 0 || len(d.remoteByAccount[account]) > 0
}

// LastServedAt returns when this bridge last saw the account being served, or the zero time if it never did.
func (d *Directory) LastServedAt(account string) time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.remoteByAccount[account]) > 0 {
		return d.refreshedAt
	}
	return d.lastServedAt[account]
}

// PollingSince returns when this bridge started polling the database, or resumed polling after a long gap. Shortly
// after that time, other bridges may appear dead only because they could not write their heartbeats yet.
func (d *Directory) PollingSince() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.pollingSince
}

// QuerySessions returns the sessions that currently serve an account. It reads local sessions from memory and remote
// sessions from the database.
func (d *Directory) QuerySessions(ctx context.Context, account string) ([]*store.Agent, error) {
	stored, err := d.opts.Store.AgentsForAccounts(ctx, []string{account})
	if err != nil {
		return nil, err
	}
	list := d.LocalSessions(account)
	for i, a := range stored {
		if a.BridgeName != d.opts.BridgeName && !a.BridgeDead {
			list = append(list, &stored[i])
		}
	}
	return list, nil
}

// QueryRemoteSessions queries the database for the sessions on other bridges that serve any of the accounts. It
// includes bridges without a recent heartbeat, because a bridge that cannot write to the database may still have
// agents.
func (d *Directory) QueryRemoteSessions(ctx context.Context, accounts []string) ([]store.Agent, error) {
	stored, err := d.opts.Store.AgentsForAccounts(ctx, accounts)
	return slices.DeleteFunc(stored, func(a store.Agent) bool { return a.BridgeName == d.opts.BridgeName }), err
}

// Disconnect closes the sessions of an agent on any bridge, so that the agent reconnects. agent is a name or an
// instance ID. Disconnect returns the number of matching sessions.
func (d *Directory) Disconnect(ctx context.Context, agent string) (int64, error) {
	n, err := d.opts.Store.DisconnectAgent(ctx, agent)
	if err != nil {
		return n, err
	}
	return n, d.Refresh(ctx)
}

// AgentDescription returns the description that an agent reported about itself. If the row has no valid description, it
// builds one from the row's other columns.
func AgentDescription(a store.Agent) *linkv1.Agent {
	description := &linkv1.Agent{}
	if a.DescriptionJSON != "" && (protojson.UnmarshalOptions{DiscardUnknown: true}).
		Unmarshal([]byte(a.DescriptionJSON),
			description) == nil {
		return description
	}
	return &linkv1.Agent{Name: a.Name, Instance: a.InstanceID, Zone: a.Zone, Version: a.Version,
		Capability: a.Capability}
}
