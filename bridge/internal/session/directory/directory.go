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
	Version, Agents string
	// Metrics gets what the directory counts; nil: nobody does.
	Metrics prometheus.Registerer
	Log     *slog.Logger
}

// Directory knows who is connected. Its methods may be called from any goroutine.
type Directory struct {
	o Options
	// self is this bridge's row.
	self     store.Bridge
	failures *prometheus.CounterVec
	busy     busy.Loop
	// differs wakes the writer: this bridge's rows are not what they should be.
	differs chan struct{}
	// tables has one token: there is one look or write at a time, because the older of two could undo what the newer
	// one found.
	tables chan struct{}
	// stored is what the tables said last, at that digest. They belong to whoever has the token.
	stored []store.Agent
	digest string

	mu sync.Mutex
	// here are the sessions of this bridge, by id; serving finds them by account.
	here    map[string]*session
	serving map[string]map[string]*session
	// rows are those of this bridge's sessions, as far as is known: the accounts by session.
	rows map[string]row
	// others are the bridges beside this one that live, and elsewhere their agents, by session and by account.
	others    []store.Bridge
	elsewhere []store.Agent
	byAccount map[string][]*store.Agent
	// agents is what Agents lists; nil: something has changed since it was made.
	agents []store.Agent
	// generation rises with each change of who is connected and serves what; at agreed the tables said the same.
	generation, agreed uint64
	looked             time.Time
	uninterrupted      time.Time
	// seen is when an account was served last that is not served elsewhere now.
	seen map[string]time.Time
}

// session is an agent's session at this bridge.
type session struct {
	agent    store.Agent
	accounts map[string]bool
	// close ends the session; the agent connects again.
	close func(reason string)
}

// row is what the tables have of a session: whether fairlead_agent lists it, and the accounts in fairlead_session.
type row struct {
	listed   bool
	accounts map[string]bool
}

// New returns a directory that knows nobody yet; Run makes it read.
func New(o Options) *Directory {
	return &Directory{
		o:         o,
		self:      store.Bridge{Name: o.Bridge, Version: o.Version, Agents: o.Agents},
		failures:  newFailures(o.Metrics),
		busy:      newBusy(o.Metrics),
		differs:   make(chan struct{}, 1),
		tables:    make(chan struct{}, 1),
		here:      map[string]*session{},
		serving:   map[string]map[string]*session{},
		rows:      map[string]row{},
		byAccount: map[string][]*store.Agent{},
		seen:      map[string]time.Time{},
	}
}

// Announce tells where other bridges reach this one, before Run; without it none does.
func (d *Directory) Announce(address string) { d.self.Address = address }

// maximumDescription bounds what is stored of an agent beyond its own columns, in bytes.
const maximumDescription = 16 << 10

// Identity is the authenticated identity of an agent. identity.Identity implements it.
type Identity interface {
	// Subject returns a name that is the same for all agents with this identity.
	Subject() string
	// AccountPatterns returns the patterns of the accounts that the agent may serve.
	AccountPatterns() []string
}

// Open tells that an agent has a session at this bridge. closes ends it, so that the agent connects again; it must not
// block. Of a session that is open already nothing changes.
func (d *Directory) Open(id string, agent *linkv1.Agent, proven Identity, closes func(reason string)) {
	described, err := protojson.Marshal(agent)
	if err != nil || len(described) > maximumDescription {
		described = nil // its columns say the most important of it
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.here[id] != nil {
		return
	}
	d.here[id] = &session{accounts: map[string]bool{}, close: closes, agent: store.Agent{
		Session:     id,
		Bridge:      d.o.Bridge,
		Agent:       agent.GetName(),
		Instance:    agent.GetInstance(),
		Zone:        agent.GetZone(),
		Placement:   Place(agent, proven),
		Version:     agent.GetVersion(),
		Capability:  agent.GetCapability(),
		Patterns:    proven.AccountPatterns(),
		Since:       time.Now().UnixMilli(),
		Description: string(described),
		Listed:      true,
	}}
	d.wake()
}

// Serve tells that an open session of this bridge serves an account.
func (d *Directory) Serve(id, account string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.here[id]
	if s == nil || s.accounts[account] {
		return
	}
	s.accounts[account] = true
	if d.serving[account] == nil {
		d.serving[account] = map[string]*session{}
	}
	d.serving[account][id] = s
	d.wake()
}

// Withdraw tells that a session no longer serves an account.
func (d *Directory) Withdraw(id, account string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s := d.here[id]; s != nil && s.accounts[account] {
		d.withdraw(s, account)
		d.wake()
	}
}

// withdraw is Withdraw with the lock held.
func (d *Directory) withdraw(s *session, account string) {
	delete(s.accounts, account)
	if delete(d.serving[account], s.agent.Session); len(d.serving[account]) == 0 {
		delete(d.serving, account)
	}
	d.seen[account] = time.Now()
}

// Lost tells that a session is over.
func (d *Directory) Lost(id string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.here[id]
	if s == nil {
		return
	}
	for account := range s.accounts {
		d.withdraw(s, account)
	}
	delete(d.here, id)
	d.wake()
}

// Generation rises whenever Agents or Serving may tell something else than before.
func (d *Directory) Generation() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.generation
}

// wake tells that something has changed. The lock is held.
func (d *Directory) wake() {
	d.agents = nil
	d.generation++
	wake.Up(d.differs)
}

// Others are the bridges beside this one that lived at the last look.
func (d *Directory) Others() []store.Bridge {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.others)
}

// Agents are all that are connected, at any bridge, with their accounts, by session.
func (d *Directory) Agents() []store.Agent {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.agents == nil {
		d.agents = slices.Clone(d.elsewhere)
		for _, s := range d.here {
			a := s.agent
			a.Accounts = slices.Sorted(maps.Keys(s.accounts))
			d.agents = append(d.agents, a)
		}
		slices.SortFunc(d.agents, func(a, b store.Agent) int { return strings.Compare(a.Session, b.Session) })
	}
	return slices.Clone(d.agents)
}

// Here are the sessions of this bridge that serve an account. Their own lists of accounts are empty.
func (d *Directory) Here(account string) []*store.Agent {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.servingHere(account)
}

// servingHere is Here with the lock held.
func (d *Directory) servingHere(account string) []*store.Agent {
	list := make([]*store.Agent, 0, len(d.serving[account]))
	for _, s := range d.serving[account] {
		list = append(list, &s.agent)
	}
	slices.SortFunc(list, func(a, b *store.Agent) int { return strings.Compare(a.Session, b.Session) })
	return list
}

// Elsewhere are the sessions of other bridges that serve an account, as the last look found them.
func (d *Directory) Elsewhere(account string) []*store.Agent {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.byAccount[account]
}

// Serving are Here and Elsewhere together, for each account that anybody serves.
func (d *Directory) Serving() map[string][]*store.Agent {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := maps.Clone(d.byAccount)
	for account := range d.serving {
		all[account] = slices.Concat(all[account], d.servingHere(account))
	}
	return all
}

// Seen is when an account was served last, as far as this bridge saw it; zero: it never did.
func (d *Directory) Seen(account string) time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.byAccount[account]) > 0 {
		return d.looked
	}
	return d.seen[account]
}

// Uninterrupted is since when this bridge has looked into the database without a longer pause: after one, others have
// still to say that they live.
func (d *Directory) Uninterrupted() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.uninterrupted
}

// Servers are the sessions that serve an account now: those of this bridge as they are, and those of others as the
// database has them at this moment.
func (d *Directory) Servers(ctx context.Context, account string) ([]*store.Agent, error) {
	stored, err := d.o.Store.AgentsForAccounts(ctx, []string{account})
	if err != nil {
		return nil, err
	}
	list := d.Here(account)
	for i, a := range stored {
		if a.Bridge != d.o.Bridge && !a.BridgeDead {
			list = append(list, &stored[i])
		}
	}
	return list, nil
}

// AtOthers asks the database which sessions of other bridges serve some accounts, whether or not these bridges have
// given a heartbeat lately: one that cannot write it may have its agents still.
func (d *Directory) AtOthers(ctx context.Context, accounts []string) ([]store.Agent, error) {
	stored, err := d.o.Store.AgentsForAccounts(ctx, accounts)
	return slices.DeleteFunc(stored, func(a store.Agent) bool { return a.Bridge == d.o.Bridge }), err
}

// Close has an agent, by its name or that of its process, connect again, whichever bridge it is at. It returns how many
// sessions of it there are.
func (d *Directory) Close(ctx context.Context, agent string) (int64, error) {
	n, err := d.o.Store.DisconnectAgent(ctx, agent)
	if err != nil {
		return n, err
	}
	return n, d.Look(ctx)
}

// Describe is everything that an agent says of itself.
func Describe(a store.Agent) *linkv1.Agent {
	described := &linkv1.Agent{}
	if a.Description != "" && (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(a.Description),
		described) == nil {
		return described
	}
	return &linkv1.Agent{Name: a.Agent, Instance: a.Instance, Zone: a.Zone, Version: a.Version,
		Capability: a.Capability}
}

// Place names the agents that share accounts: those of a zone, or those with one identity where they tell no zone.
func Place(agent *linkv1.Agent, proven Identity) string {
	if zone := agent.GetZone(); zone != "" {
		return ZonePlace(zone)
	}
	return truncate.Text("identity "+proven.Subject(), 255)
}

// ZonePlace is the Place of a zone's agents.
func ZonePlace(zone string) string { return truncate.Text("zone "+zone, 255) }
