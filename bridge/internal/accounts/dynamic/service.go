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
	pollInterval = time.Second
	// attempt bounds one look.
	reconcileTimeout = 30 * time.Second
	// overlap is how long an answer may take from its time to its commit, in milliseconds: so far back they are read
	// again.
	resultOverlapMillis = 10_000
	// maximumEvents is how many events one look lets happen. Agents get their accounts at the end of a look, so one
	// that placed thousands would use up the ActivateTime of the first.
	maxEventsPerReconcile = 200
	// actor is who the audit trail names for what happens by itself.
	systemActor = "fairlead"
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
	NotifyChanged()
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
	opts   Options
	wakeup chan struct{}
	// leaves counts removals under way; only Run adds to it.
	removals sync.WaitGroup

	mu   sync.Mutex
	rows map[string]store.Dynamic
	// writes counts what this bridge wrote itself; local is that of each account's last one, which a list that was read
	// before does not know.
	writes         uint64
	lastLocalWrite map[string]uint64
	// complete: the rows have been read once.
	loaded bool
	// agents are those that were connected at the directory's generation met.
	agents           []store.Agent
	agentsGeneration uint64
	// offset is the database's clock less ours, in milliseconds.
	clockOffset int64
	changed     chan struct{}
	sessions    map[string]*sessionState
	// unserved is since when nobody serves an active account.
	unservedSince map[string]time.Time
	// answers are what agents said of attempts, at whichever bridge, by account and session; unsaid are those that
	// other bridges have not been told; heard is the database's clock when they were read last.
	results        map[string]map[string]store.Answer
	unsavedResults []store.Answer
	resultsReadAt  int64
	// arrived: agents came, so that what failed for want of one is tried again.
	hasNewAgents bool
	// claims are accounts on their way out that this bridge has taken on, at their version; working are those that it
	// works on.
	claims   map[string]uint64
	removing map[string]bool
}

// New makes a service that knows nothing yet; Run makes it read.
func New(opts Options) *Service {
	return &Service{
		opts:           opts,
		wakeup:         make(chan struct{}, 1),
		rows:           map[string]store.Dynamic{},
		lastLocalWrite: map[string]uint64{},
		changed:        make(chan struct{}),
		sessions:       map[string]*sessionState{},
		unservedSince:  map[string]time.Time{},
		results:        map[string]map[string]store.Answer{},
		claims:         map[string]uint64{},
		removing:       map[string]bool{},
	}
}

// Run keeps accounts moving until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	defer s.removals.Wait()
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	var idle idleState
	failing, ticked := false, false
	for {
		registryChanged := s.opts.Registry.Changed()
		requeue, err := s.reconcileUnlessIdle(ctx, &idle, ticked)
		if err != nil && ctx.Err() == nil && !failing {
			s.opts.Log.Warn("cannot reconcile dynamic accounts: database query failed", "error", err)
		}
		failing, ticked = err != nil, false
		if requeue && err == nil {
			continue
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
			ticked = true
		case <-s.wakeup:
		case <-registryChanged:
		}
	}
}

// turn looks, unless only time has passed and the service rests.
func (s *Service) reconcileUnlessIdle(runCtx context.Context, idle *idleState, ticked bool) (requeue bool, err error) {
	ctx, cancel := context.WithTimeout(runCtx, reconcileTimeout)
	defer cancel()
	if !ticked {
		idle.markChanged(time.Now())
	} else if s.isIdle(ctx, idle, time.Now()) {
		return false, nil
	}
	if requeue, err = s.reconcile(ctx, runCtx); !requeue && err == nil {
		s.enterIdle(idle, time.Now())
	}
	return requeue, err
}

func (s *Service) triggerReconcile() {
	wake.Up(s.wakeup)
}

// look reads what has changed, lets happen what is to happen, and provides the agents. again: there may be more to do
// at once. life is how long what it starts may live.
func (s *Service) reconcile(ctx, runCtx context.Context) (requeue bool, err error) {
	if err := s.flushResults(ctx); err != nil {
		return false, err
	}
	if err := s.refresh(ctx); err != nil {
		return false, err
	}
	if !s.opts.Registry.IsComplete() {
		return false, nil
	}
	events := s.pendingEvents()
	requeue = len(events) == maxEventsPerReconcile
	for _, pending := range events {
		changed, err := s.applyEvent(ctx, pending.row, pending.event, systemActor)
		if err != nil {
			return false, err
		}
		requeue = requeue || changed
	}
	for _, row := range s.takeClaims() {
		s.startRemoval(runCtx, row)
	}
	return requeue, s.syncAssignments(ctx)
}

// read brings rows and agents up to date.
func (s *Service) refresh(ctx context.Context) error {
	s.mu.Lock()
	writesBefore := s.writes
	s.mu.Unlock()
	versions, clock, err := s.opts.Store.DynamicVersions(ctx)
	if err != nil {
		return err
	}
	var updated []string
	s.mu.Lock()
	for name, version := range versions {
		if row, ok := s.rows[name]; !ok || row.Version != version {
			updated = append(updated, name)
		}
	}
	s.mu.Unlock()
	rows, err := s.opts.Store.Dynamics(ctx, updated)
	if err != nil {
		return err
	}
	results, err := s.opts.Store.Answers(ctx, s.resultsReadAt-resultOverlapMillis)
	if err != nil {
		return err
	}
	if s.hasUnsettled(rows) {
		// What becomes of them depends on every agent, also on one that has just come to another bridge.
		if err := s.opts.Directory.Look(ctx); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clockOffset = clock - time.Now().UnixMilli()
	changed := !s.loaded || len(rows) > 0
	for name := range s.rows {
		if _, exists := versions[name]; !exists && s.lastLocalWrite[name] <= writesBefore {
			delete(s.rows, name)
			delete(s.lastLocalWrite, name)
			delete(s.results, name)
			changed = true
		}
	}
	for _, row := range rows {
		if s.lastLocalWrite[row.Name] <= writesBefore {
			s.setRow(row) // of whatever version: the database may have been set back
		}
	}
	for _, result := range results {
		if s.sessions[result.Session] == nil && s.rows[result.Account].Name != "" {
			s.cacheResult(result)
		}
	}
	s.resultsReadAt = clock
	s.loaded = true
	s.refreshAgents()
	if changed {
		s.notifyChanged()
	}
	return nil
}

// meet learns who is connected, if that has changed. The lock is held.
func (s *Service) refreshAgents() {
	generation := s.opts.Directory.Generation() // first: what changes after the list was made is met next time
	if generation == s.agentsGeneration {
		return
	}
	s.agentsGeneration = generation
	previous := make(map[string]bool, len(s.agents)) // by session: there are thousands
	for _, agent := range s.agents {
		previous[agent.Session] = true
	}
	s.agents = s.opts.Directory.Agents()
	for i := range s.agents {
		s.hasNewAgents = s.hasNewAgents || !previous[s.agents[i].Session]
	}
}

// moves tells whether something is about to happen to an account by itself, among them to those that were just read.
func (s *Service) hasUnsettled(updated []store.Dynamic) bool {
	unsettled := func(row store.Dynamic) bool { return !isSettled(row) }
	if slices.ContainsFunc(updated, unsettled) {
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
func (s *Service) putIfNewer(row store.Dynamic) {
	if s.rows[row.Name].Version <= row.Version {
		s.setRow(row)
	}
}

// take replaces a row. The lock is held.
func (s *Service) setRow(row store.Dynamic) {
	previous, existed := s.rows[row.Name]
	if existed && (previous.Attempt != row.Attempt || previous.Revision != row.Revision) {
		maps.DeleteFunc(s.results[row.Name], func(_ string, result store.Answer) bool {
			return result.Revision < row.Revision || result.Attempt < row.Attempt
		})
	}
	s.rows[row.Name] = row
	if !existed || State(previous.State).IsLeaving() != State(row.State).IsLeaving() {
		s.opts.Registry.NotifyChanged() // also a new one: Clouddrivers are not to take it for their own
	}
}

// Leaves tells whether a dynamic account is on its way out of Clouddriver: its agents still do what was begun, and no
// list has it.
func (s *Service) IsLeaving(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return State(s.rows[name].State).IsLeaving()
}

// Labels are those that a dynamic account was given; nil: it has none, or is not dynamic.
func (s *Service) Labels(name string) map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rows[name].Labels
}

// announce tells who waits for a change. The lock is held.
func (s *Service) notifyChanged() {
	close(s.changed)
	s.changed = make(chan struct{})
}

type pendingEvent struct {
	row   store.Dynamic
	event Event
}

// pending lists what is to happen now, by name: maximumEvents at most.
func (s *Service) pendingEvents() []pendingEvent {
	s.mu.Lock()
	defer s.mu.Unlock()
	hasNewAgents := s.hasNewAgents
	s.hasNewAgents = false
	now := time.Now()
	var list []pendingEvent
	load := sync.OnceValue(s.placementLoad) // thousands of accounts are counted when one needs a place
	for _, name := range slices.Sorted(maps.Keys(s.rows)) {
		row := s.rows[name]
		obs := s.observe(row, now)
		obs.Load = load
		// What failed is tried again when agents come, if there is a place that has not just failed.
		if a := accountFromRow(row); hasNewAgents && a.State == Failed &&
			slices.ContainsFunc(eligiblePlacements(a, s.agents), func(p string) bool { return !a.hasFailedAt(p) }) {
			obs.Due = true
		}
		e, ok := Next(accountFromRow(row), obs)
		if !ok {
			continue
		}
		if r, err := Step(accountFromRow(row), e); err == nil && !r.Changed {
			continue // it would take the room of one that changes something, at every look
		}
		if e.Kind == PlacementChosen {
			load()[row.Place]--
			load()[e.Placement]++
		}
		if list = append(list, pendingEvent{row, e}); len(list) == maxEventsPerReconcile {
			s.hasNewAgents = hasNewAgents // the others have not heard of it
			break
		}
	}
	return list
}

// load counts the accounts of each place: those that were given to it, and those that its agents have of their own. The
// lock is held.
func (s *Service) placementLoad() map[string]int {
	count := map[string]int{}
	for _, row := range s.rows {
		if !State(row.State).IsLeaving() {
			count[row.Place]++
		}
	}
	static := map[string]string{}
	for _, agent := range s.agents {
		for _, account := range agent.Accounts {
			if _, isDynamic := s.rows[account]; !isDynamic {
				static[account] = agent.Place // once, however many replicas serve it
			}
		}
	}
	for _, placement := range static {
		count[placement]++
	}
	return count
}

// world is what is known around an account. The lock is held.
func (s *Service) observe(row store.Dynamic, now time.Time) Observation {
	obs := Observation{Agents: s.agents, Rejection: s.rejectionReason(row), Due: row.Due > 0 &&
		now.UnixMilli()+s.clockOffset >= row.Due}
	if registered, exists := s.opts.Registry.Get(row.Name); exists {
		obs.Connected, obs.Revision, obs.Agent = registered.Connected(), registered.Declared.GetDynamic(),
			registered.Agent
	}
	obs.Released = s.opts.Registry.IsReleased(row.Name)
	if obs.Connected || State(row.State) != Active {
		delete(s.unservedSince, row.Name)
		return obs
	}
	if s.unservedSince[row.Name].IsZero() {
		s.unservedSince[row.Name] = now
	}
	obs.UnservedFor = now.Sub(s.unservedSince[row.Name])
	return obs
}

// refusal is what the agents of an account's place said, once all of them have answered. The lock is held.
func (s *Service) rejectionReason(row store.Dynamic) string {
	if len(s.results[row.Name]) == 0 {
		return ""
	}
	var reason string
	for _, agent := range s.agents {
		if agent.Place != row.Place || !isEligible(accountFromRow(row), agent) {
			continue
		}
		result := s.results[row.Name][agent.Session]
		if result.Problem == "" || result.Revision != row.Revision || result.Attempt != row.Attempt {
			return ""
		}
		reason = appendReason(reason, agent.Agent+": "+result.Problem)
	}
	return truncate.Text(reason, maxRejectionLength)
}

const (
	// maximumReason is what the column holds, in characters; longestRefusal leaves room for what is said with it, since
	// a reason that is cut is new each time.
	maxReasonLength    = 2048
	maxRejectionLength = 1500
)
