package directory

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/busy"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Options is what a Directory is made of.
type Options struct {
	Store *store.Store
	// Bridge is this bridge's name in the database.
	Bridge string
	// Version of this bridge, and where agents reach it alone ("": not at all).
	Version, AgentsAddress string
	// Metrics gets what the directory counts; nil: nobody does.
	Metrics prometheus.Registerer
	Log     *slog.Logger
}

// Directory knows who is connected. Its methods may be called from any goroutine.
type Directory struct {
	opts Options
	// self is this bridge's row.
	self     store.Bridge
	failures *prometheus.CounterVec
	busy     busy.Loop
	// differs wakes the writer: this bridge's rows are not what they should be.
	wakeWriter chan struct{}
	// tables has one token: there is one look or write at a time, because the older of two could undo what the newer
	// one found.
	tableLock chan struct{}
	// stored is what the tables said last, at that digest. They belong to whoever has the token.
	stored []store.Agent
	digest string

	mu sync.Mutex
	// here are the sessions of this bridge, by id; serving finds them by account.
	local          map[string]*session
	localByAccount map[string]map[string]*session
	// rows are those of this bridge's sessions, as far as is known: the accounts by session.
	localRows map[string]storedSession
	// others are the bridges beside this one that live, and elsewhere their agents, by session and by account.
	otherBridges    []store.Bridge
	remote          []store.Agent
	remoteByAccount map[string][]*store.Agent
	// agents is what Agents lists; nil: something has changed since it was made.
	cachedAgents []store.Agent
	// generation rises with each change of who is connected and serves what; at agreed the tables said the same.
	generation, syncedGeneration uint64
	refreshedAt                  time.Time
	pollingSince                 time.Time
	// seen is when an account was served last that is not served elsewhere now.
	lastServed map[string]time.Time
}

// session is an agent's session at this bridge.
type session struct {
	agent    store.Agent
	accounts map[string]bool
	// close ends the session; the agent connects again.
	close func(reason string)
}

// row is what the tables have of a session: whether fairlead_agent lists it, and the accounts in fairlead_session.
type storedSession struct {
	listed   bool
	accounts map[string]bool
}

// New returns a directory that knows nobody yet; Run makes it read.
func New(opts Options) *Directory {
	return &Directory{
		opts:            opts,
		self:            store.Bridge{Name: opts.Bridge, Version: opts.Version, Agents: opts.AgentsAddress},
		failures:        newFailures(opts.Metrics),
		busy:            newBusy(opts.Metrics),
		wakeWriter:      make(chan struct{}, 1),
		tableLock:       make(chan struct{}, 1),
		local:           map[string]*session{},
		localByAccount:  map[string]map[string]*session{},
		localRows:       map[string]storedSession{},
		remoteByAccount: map[string][]*store.Agent{},
		lastServed:      map[string]time.Time{},
	}
}

// Announce tells where other bridges reach this one, before Run; without it none does.
func (d *Directory) SetAddress(address string) { d.self.Address = address }

// maximumDescription bounds what is stored of an agent beyond its own columns, in bytes.
const maxDescriptionBytes = 16 << 10

// Identity is the authenticated identity of an agent. identity.Identity implements it.
type Identity interface {
	// Subject returns a name that is the same for all agents with this identity.
	Subject() string
	// AccountPatterns returns the patterns of the accounts that the agent may serve.
	AccountPatterns() []string
}

// Open tells that an agent has a session at this bridge. closes ends it, so that the agent connects again; it must not
// block. Of a session that is open already nothing changes.
func (d *Directory) AddSession(id string, agent *linkv1.Agent, identity Identity, closeSession func(reason string)) {
	description, err := protojson.Marshal(agent)
	if err != nil || len(description) > maxDescriptionBytes {
		description = nil // its columns say the most important of it
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.local[id] != nil {
		return
	}
	d.local[id] = &session{accounts: map[string]bool{}, close: closeSession, agent: store.Agent{
		Session:     id,
		Bridge:      d.opts.Bridge,
		Agent:       agent.GetName(),
		Instance:    agent.GetInstance(),
		Zone:        agent.GetZone(),
		Placement:   Placement(agent, identity),
		Version:     agent.GetVersion(),
		Capability:  agent.GetCapability(),
		Patterns:    identity.AccountPatterns(),
		Since:       time.Now().UnixMilli(),
		Description: string(description),
		Listed:      true,
	}}
	d.markChanged()
}

// Serve tells that an open session of this bridge serves an account.
func (d *Directory) Serve(id, account string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.local[id]
	if s == nil || s.accounts[account] {
		return
	}
	s.accounts[account] = true
	if d.localByAccount[account] == nil {
		d.localByAccount[account] = map[string]*session{}
	}
	d.localByAccount[account][id] = s
	d.markChanged()
}

// Withdraw tells that a session no longer serves an account.
func (d *Directory) Withdraw(id, account string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s := d.local[id]; s != nil && s.accounts[account] {
		d.withdrawLocked(s, account)
		d.markChanged()
	}
}

// withdraw is Withdraw with the lock held.
func (d *Directory) withdrawLocked(s *session, account string) {
	delete(s.accounts, account)
	if delete(d.localByAccount[account], s.agent.Session); len(d.localByAccount[account]) == 0 {
		delete(d.localByAccount, account)
	}
	d.lastServed[account] = time.Now()
}

// Lost tells that a session is over.
func (d *Directory) RemoveSession(id string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.local[id]
	if s == nil {
		return
	}
	for account := range s.accounts {
		d.withdrawLocked(s, account)
	}
	delete(d.local, id)
	d.markChanged()
}

// Generation rises whenever Agents or Serving may tell something else than before.
func (d *Directory) Generation() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.generation
}

// wake tells that something has changed. The lock is held.
func (d *Directory) markChanged() {
	d.cachedAgents = nil
	d.generation++
	wake.Up(d.wakeWriter)
}

// Others are the bridges beside this one that lived at the last look.
func (d *Directory) OtherBridges() []store.Bridge {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.otherBridges)
}

// Agents are all that are connected, at any bridge, with their accounts, by session.
func (d *Directory) Agents() []store.Agent {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.cachedAgents == nil {
		d.cachedAgents = slices.Clone(d.remote)
		for _, s := range d.local {
			a := s.agent
			a.Accounts = slices.Sorted(maps.Keys(s.accounts))
			d.cachedAgents = append(d.cachedAgents, a)
		}
		slices.SortFunc(d.cachedAgents, func(a, b store.Agent) int { return strings.Compare(a.Session, b.Session) })
	}
	return slices.Clone(d.cachedAgents)
}

// Here are the sessions of this bridge that serve an account. Their own lists of accounts are empty.
func (d *Directory) LocalSessions(account string) []*store.Agent {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.localSessionsLocked(account)
}

// servingHere is Here with the lock held.
func (d *Directory) localSessionsLocked(account string) []*store.Agent {
	list := make([]*store.Agent, 0, len(d.localByAccount[account]))
	for _, s := range d.localByAccount[account] {
		list = append(list, &s.agent)
	}
	slices.SortFunc(list, func(a, b *store.Agent) int { return strings.Compare(a.Session, b.Session) })
	return list
}

// Elsewhere are the sessions of other bridges that serve an account, as the last look found them.
func (d *Directory) RemoteSessions(account string) []*store.Agent {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.remoteByAccount[account]
}

// Serving are Here and Elsewhere together, for each account that anybody serves.
func (d *Directory) SessionsByAccount() map[string][]*store.Agent {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := maps.Clone(d.remoteByAccount)
	for account := range d.localByAccount {
		all[account] = slices.Concat(all[account], d.localSessionsLocked(account))
	}
	return all
}

// Seen is when an account was served last, as far as this bridge saw it; zero: it never did.
func (d *Directory) LastServed(account string) time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.remoteByAccount[account]) > 0 {
		return d.refreshedAt
	}
	return d.lastServed[account]
}

// Uninterrupted is since when this bridge has looked into the database without a longer pause: after one, others have
// still to say that they live.
func (d *Directory) PollingSince() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.pollingSince
}

// Servers are the sessions that serve an account now: those of this bridge as they are, and those of others as the
// database has them at this moment.
func (d *Directory) QuerySessions(ctx context.Context, account string) ([]*store.Agent, error) {
	stored, err := d.opts.Store.AgentsForAccounts(ctx, []string{account})
	if err != nil {
		return nil, err
	}
	list := d.LocalSessions(account)
	for i, a := range stored {
		if a.Bridge != d.opts.Bridge && !a.BridgeDead {
			list = append(list, &stored[i])
		}
	}
	return list, nil
}

// AtOthers asks the database which sessions of other bridges serve some accounts, whether or not these bridges have
// given a heartbeat lately: one that cannot write it may have its agents still.
func (d *Directory) QueryRemoteSessions(ctx context.Context, accounts []string) ([]store.Agent, error) {
	stored, err := d.opts.Store.AgentsForAccounts(ctx, accounts)
	return slices.DeleteFunc(stored, func(a store.Agent) bool { return a.Bridge == d.opts.Bridge }), err
}

// Close has an agent, by its name or that of its process, connect again, whichever bridge it is at. It returns how many
// sessions of it there are.
func (d *Directory) Disconnect(ctx context.Context, agent string) (int64, error) {
	n, err := d.opts.Store.DisconnectAgent(ctx, agent)
	if err != nil {
		return n, err
	}
	return n, d.Refresh(ctx)
}

// Describe is everything that an agent says of itself.
func Describe(a store.Agent) *linkv1.Agent {
	description := &linkv1.Agent{}
	if a.Description != "" && (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(a.Description),
		description) == nil {
		return description
	}
	return &linkv1.Agent{Name: a.Agent, Instance: a.Instance, Zone: a.Zone, Version: a.Version,
		Capability: a.Capability}
}

// Place names the agents that share accounts: those of a zone, or those with one identity where they tell no zone.
func Placement(agent *linkv1.Agent, identity Identity) string {
	if zone := agent.GetZone(); zone != "" {
		return ZonePlacement(zone)
	}
	return truncate.Text("identity "+identity.Subject(), 255)
}

// ZonePlace is the Place of a zone's agents.
func ZonePlacement(zone string) string { return truncate.Text("zone "+zone, 255) }
