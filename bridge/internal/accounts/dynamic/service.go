package dynamic

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/accounts"
	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/bridge/internal/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/internal/wake"
)

const (
	// interval is how soon a bridge learns what another one changed.
	interval = time.Second
	// attempt bounds one look.
	attempt = 30 * time.Second
	// overlap is how long an answer may take from its time to its commit, in milliseconds: so far back they are read
	// again.
	overlap = 10_000
	// maximumEvents is how many events one look lets happen. Agents get their accounts at the end of a look, so one
	// that placed thousands would use up the ActivateTime of the first.
	maximumEvents = 200
	// actor is who the audit trail names for what happens by itself.
	actor = "fairlead"
)

// Registry is what the service needs of accounts.Registry.
type Registry interface {
	Get(name string) (accounts.Account, bool)
	IsComplete() bool
	Changed() <-chan struct{}
	// GroupConflict returns the reason to reject a new account if a group already has its name.
	GroupConflict(ctx context.Context, name string) (reason string, err error)
	// IsReleased tells whether an account was handed back to Clouddriver's own polling.
	IsReleased(name string) bool
	// Shown says that Clouddriver shall see other accounts than before.
	Shown()
	// Clear deletes what is cached of an account, Remove takes it out.
	Clear(ctx context.Context, name string) (deleted int, err error)
	Remove(ctx context.Context, name string) (deleted int, found bool, err error)
}

// Options is what a Service is made of.
type Options struct {
	Store    *store.Store
	Registry Registry
	// Directory knows the agents.
	Directory *directory.Directory
	Key       *identity.Key
	// Bridge is this bridge's name.
	Bridge string
	// Servers are the API servers that kubeconfigs may name, as for Narrow.
	Servers []string
	Log     *slog.Logger
}

// Service keeps dynamic accounts. Its methods may be called from any goroutine.
type Service struct {
	o    Options
	wake chan struct{}
	// leaves counts removals under way; only Run adds to it.
	leaves sync.WaitGroup

	mu   sync.Mutex
	rows map[string]store.Dynamic
	// writes counts what this bridge wrote itself; local is that of each account's last one, which a list that was read
	// before does not know.
	writes uint64
	local  map[string]uint64
	// complete: the rows have been read once.
	complete bool
	// agents are those that were connected at the directory's generation met.
	agents []store.Agent
	met    uint64
	// offset is the database's clock less ours, in milliseconds.
	offset   int64
	changed  chan struct{}
	sessions map[string]*session
	// unserved is since when nobody serves an active account.
	unserved map[string]time.Time
	// answers are what agents said of attempts, at whichever bridge, by account and session; unsaid are those that
	// other bridges have not been told; heard is the database's clock when they were read last.
	answers map[string]map[string]store.Answer
	unsaid  []store.Answer
	heard   int64
	// arrived: agents came, so that what failed for want of one is tried again.
	arrived bool
	// claims are accounts on their way out that this bridge has taken on, at their version; working are those that it
	// works on.
	claims  map[string]uint64
	working map[string]bool
}

// New makes a service that knows nothing yet; Run makes it read.
func New(o Options) *Service {
	return &Service{
		o:        o,
		wake:     make(chan struct{}, 1),
		rows:     map[string]store.Dynamic{},
		local:    map[string]uint64{},
		changed:  make(chan struct{}),
		sessions: map[string]*session{},
		unserved: map[string]time.Time{},
		answers:  map[string]map[string]store.Answer{},
		claims:   map[string]uint64{},
		working:  map[string]bool{},
	}
}

// Run keeps accounts moving until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	defer s.leaves.Wait()
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	var r resting
	failing, ticked := false, false
	for {
		registry := s.o.Registry.Changed()
		again, err := s.turn(ctx, &r, ticked)
		if err != nil && ctx.Err() == nil && !failing {
			s.o.Log.Warn("cannot reconcile dynamic accounts: database query failed", "error", err)
		}
		failing, ticked = err != nil, false
		if again && err == nil {
			continue
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
			ticked = true
		case <-s.wake:
		case <-registry:
		}
	}
}

// turn looks, unless only time has passed and the service rests.
func (s *Service) turn(life context.Context, r *resting, ticked bool) (again bool, err error) {
	ctx, cancel := context.WithTimeout(life, attempt)
	defer cancel()
	if !ticked {
		r.stir(time.Now())
	} else if s.rests(ctx, r, time.Now()) {
		return false, nil
	}
	if again, err = s.look(ctx, life); !again && err == nil {
		s.tire(r, time.Now())
	}
	return again, err
}

func (s *Service) poke() {
	wake.Up(s.wake)
}

// look reads what has changed, lets happen what is to happen, and provides the agents. again: there may be more to do
// at once. life is how long what it starts may live.
func (s *Service) look(ctx, life context.Context) (again bool, err error) {
	if err := s.storeAnswers(ctx); err != nil {
		return false, err
	}
	if err := s.read(ctx); err != nil {
		return false, err
	}
	if !s.o.Registry.IsComplete() {
		return false, nil
	}
	events := s.pending()
	again = len(events) == maximumEvents
	for _, pending := range events {
		changed, err := s.apply(ctx, pending.row, pending.event, actor)
		if err != nil {
			return false, err
		}
		again = again || changed
	}
	for _, row := range s.claimed() {
		s.leave(life, row)
	}
	return again, s.provide(ctx)
}

// read brings rows and agents up to date.
func (s *Service) read(ctx context.Context) error {
	s.mu.Lock()
	before := s.writes
	s.mu.Unlock()
	versions, clock, err := s.o.Store.DynamicVersions(ctx)
	if err != nil {
		return err
	}
	var news []string
	s.mu.Lock()
	for name, version := range versions {
		if row, known := s.rows[name]; !known || row.Version != version {
			news = append(news, name)
		}
	}
	s.mu.Unlock()
	rows, err := s.o.Store.Dynamics(ctx, news)
	if err != nil {
		return err
	}
	answers, err := s.o.Store.Answers(ctx, s.heard-overlap)
	if err != nil {
		return err
	}
	if s.moves(rows) {
		// What becomes of them depends on every agent, also on one that has just come to another bridge.
		if err := s.o.Directory.Look(ctx); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.offset = clock - time.Now().UnixMilli()
	changed := !s.complete || len(rows) > 0
	for name := range s.rows {
		if _, there := versions[name]; !there && s.local[name] <= before {
			delete(s.rows, name)
			delete(s.local, name)
			delete(s.answers, name)
			changed = true
		}
	}
	for _, row := range rows {
		if s.local[row.Name] <= before {
			s.take(row) // of whatever version: the database may have been set back
		}
	}
	for _, said := range answers {
		if s.sessions[said.Session] == nil && s.rows[said.Account].Name != "" {
			s.hear(said)
		}
	}
	s.heard = clock
	s.complete = true
	s.meet()
	if changed {
		s.announce()
	}
	return nil
}

// meet learns who is connected, if that has changed. The lock is held.
func (s *Service) meet() {
	now := s.o.Directory.Generation() // first: what changes after the list was made is met next time
	if now == s.met {
		return
	}
	s.met = now
	former := make(map[string]bool, len(s.agents)) // by session: there are thousands
	for _, g := range s.agents {
		former[g.Session] = true
	}
	s.agents = s.o.Directory.Agents()
	for i := range s.agents {
		s.arrived = s.arrived || !former[s.agents[i].Session]
	}
}

// moves tells whether something is about to happen to an account by itself, among them to those that were just read.
func (s *Service) moves(news []store.Dynamic) bool {
	unsettled := func(row store.Dynamic) bool { return !settled(row) }
	if slices.ContainsFunc(news, unsettled) {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, row := range s.rows {
		if unsettled(row) {
			return true
		}
	}
	return false
}

// put takes a row, unless it was read before something else was written. The lock is held.
func (s *Service) put(row store.Dynamic) {
	if s.rows[row.Name].Version <= row.Version {
		s.take(row)
	}
}

// take replaces a row. The lock is held.
func (s *Service) take(row store.Dynamic) {
	before, known := s.rows[row.Name]
	if known && (before.Attempt != row.Attempt || before.Revision != row.Revision) {
		maps.DeleteFunc(s.answers[row.Name], func(_ string, said store.Answer) bool {
			return said.Revision < row.Revision || said.Attempt < row.Attempt
		})
	}
	s.rows[row.Name] = row
	if !known || State(before.State).Leaving() != State(row.State).Leaving() {
		s.o.Registry.Shown() // also a new one: Clouddrivers are not to take it for their own
	}
}

// Leaves tells whether a dynamic account is on its way out of Clouddriver: its agents still do what was begun, and no
// list has it.
func (s *Service) Leaves(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return State(s.rows[name].State).Leaving()
}

// Labels are those that a dynamic account was given; nil: it has none, or is not dynamic.
func (s *Service) Labels(name string) map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rows[name].Labels
}

// announce tells who waits for a change. The lock is held.
func (s *Service) announce() {
	close(s.changed)
	s.changed = make(chan struct{})
}

type pending struct {
	row   store.Dynamic
	event Event
}

// pending lists what is to happen now, by name: maximumEvents at most.
func (s *Service) pending() []pending {
	s.mu.Lock()
	defer s.mu.Unlock()
	arrived := s.arrived
	s.arrived = false
	now := time.Now()
	var list []pending
	load := sync.OnceValue(s.load) // thousands of accounts are counted when one needs a place
	for _, name := range slices.Sorted(maps.Keys(s.rows)) {
		row := s.rows[name]
		w := s.world(row, now)
		w.Load = load
		// What failed is tried again when agents come, if there is a place that has not just failed.
		if a := account(row); arrived && a.State == Failed &&
			slices.ContainsFunc(places(a, s.agents), func(p string) bool { return !a.tried(p) }) {
			w.Due = true
		}
		e, any := Next(account(row), w)
		if !any {
			continue
		}
		if r, err := Step(account(row), e); err == nil && !r.Changed {
			continue // it would take the room of one that changes something, at every look
		}
		if e.Kind == Chosen {
			load()[row.Place]--
			load()[e.Place]++
		}
		if list = append(list, pending{row, e}); len(list) == maximumEvents {
			s.arrived = arrived // the others have not heard of it
			break
		}
	}
	return list
}

// load counts the accounts of each place: those that were given to it, and those that its agents have of their own. The
// lock is held.
func (s *Service) load() map[string]int {
	count := map[string]int{}
	for _, row := range s.rows {
		if !State(row.State).Leaving() {
			count[row.Place]++
		}
	}
	own := map[string]string{}
	for _, g := range s.agents {
		for _, account := range g.Accounts {
			if _, given := s.rows[account]; !given {
				own[account] = g.Place // once, however many replicas serve it
			}
		}
	}
	for _, place := range own {
		count[place]++
	}
	return count
}

// world is what is known around an account. The lock is held.
func (s *Service) world(row store.Dynamic, now time.Time) World {
	w := World{Agents: s.agents, Refused: s.refusal(row), Due: row.Due > 0 && now.UnixMilli()+s.offset >= row.Due}
	if known, there := s.o.Registry.Get(row.Name); there {
		w.Connected, w.Revision, w.Agent = known.Connected(), known.Declared.GetDynamic(), known.Agent
	}
	w.Released = s.o.Registry.IsReleased(row.Name)
	if w.Connected || State(row.State) != Active {
		delete(s.unserved, row.Name)
		return w
	}
	if s.unserved[row.Name].IsZero() {
		s.unserved[row.Name] = now
	}
	w.Unserved = now.Sub(s.unserved[row.Name])
	return w
}

// refusal is what the agents of an account's place said, once all of them have answered. The lock is held.
func (s *Service) refusal(row store.Dynamic) string {
	if len(s.answers[row.Name]) == 0 {
		return ""
	}
	var reason string
	for _, g := range s.agents {
		if g.Place != row.Place || !mayHave(account(row), g) {
			continue
		}
		said := s.answers[row.Name][g.Session]
		if said.Problem == "" || said.Revision != row.Revision || said.Attempt != row.Attempt {
			return ""
		}
		reason = joined(reason, g.Agent+": "+said.Problem)
	}
	return truncate.Text(reason, longestRefusal)
}

const (
	// maximumReason is what the column holds, in characters; longestRefusal leaves room for what is said with it, since
	// a reason that is cut is new each time.
	maximumReason  = 2048
	longestRefusal = 1500
)
