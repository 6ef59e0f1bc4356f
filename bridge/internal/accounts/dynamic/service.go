package dynamic

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/accounts"
	"github.com/fairlead/fairlead/bridge/internal/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/bridge/internal/legacy"
	"github.com/fairlead/fairlead/bridge/internal/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/internal/wake"
)

const (
	// pollInterval is how often a bridge polls for changes by other bridges.
	pollInterval = time.Second
	// reconcileTimeout limits one reconcile.
	reconcileTimeout = 30 * time.Second
	// resultLookbackMillis is the maximum time between the timestamp of an assignment result and its commit. Each poll
	// rereads the results of that period, so that it misses no late commit.
	resultLookbackMillis = 10_000
	// maxEventsPerReconcile limits the events that one reconcile applies. Assignments are sent only at the end of a
	// reconcile. Without the limit, the first of thousands of accounts could reach ActivationTimeout before being sent.
	maxEventsPerReconcile = 200
	// systemActor is the actor in the audit log for automatic transitions.
	systemActor = "fairlead"
)

// Registry is the part of accounts.Registry that a Service uses.
type Registry interface {
	HasForeignGroup(ctx context.Context, team []string, candidates ...accounts.Candidate) (bool, error)
	Get(name string) (accounts.Account, bool)
	IsComplete() bool
	Changed() <-chan struct{}
	// CheckGroupNameConflict returns the reason to reject a new account if a group already has its name.
	CheckGroupNameConflict(ctx context.Context, name string) (reason string, err error)
	// BuiltIn returns the index of Clouddriver's built-in accounts.
	BuiltIn() *builtin.Index
	// IsReleased reports whether an account was handed back to Clouddriver's built-in provider.
	IsReleased(name string) bool
	// NotifyChanged signals that the set of accounts visible to Clouddriver has changed.
	NotifyChanged()
	// RemoveDynamic removes an account, or returns it to the built-in provider. A later call resumes the wait.
	RemoveDynamic(ctx context.Context, name string) error
}

// Options configures a Service.
type Options struct {
	Store    *store.Store
	Registry Registry
	// Directory tracks the connected agents.
	Directory *directory.Directory
	Keyring   *identity.Keyring
	// EnforcedBinding is accounts.Registry.EnforcedBinding. It may be nil.
	EnforcedBinding func(account string) (bound []string, approved string)
	// CheckHandover returns the reason why a definition does not match the built-in account that it would replace, or
	// "". It also returns the placement that it checked, and adds the default namespace to the definition.
	CheckHandover func(context.Context, ChangeRequest, *Definition) (placement, reason string, err error)
	// BridgeName is this bridge's name.
	BridgeName string
	Log        *slog.Logger
}

// Service manages dynamic accounts. It is safe for concurrent use.
type Service struct {
	opts     Options
	wakeup   chan struct{}
	versions *versionTracker
	// removalGoroutines tracks the running removals. Only Run adds to it.
	removalGoroutines sync.WaitGroup

	mu   sync.Mutex
	rows map[string]store.DynamicAccount
	// writeSeq increases with every write by this bridge. lastWriteSeq holds the writeSeq of each account's last write,
	// so that an older query result does not overwrite the account.
	writeSeq     uint64
	lastWriteSeq map[string]uint64
	// loaded is true after the rows have been read once.
	loaded bool
	// agents is a copy of the directory's list of connected agents, which is updated only while an account is not
	// settled. agentsGeneration is the directory's generation at the time of the copy.
	agents           []store.Agent
	agentsGeneration uint64
	// clockOffsetMillis is the database clock minus the local clock, in milliseconds.
	clockOffsetMillis int64
	changed           chan struct{}
	sessions          map[string]*sessionState
	// unservedSince records when each active account lost its last agent.
	unservedSince map[string]time.Time
	// assignmentResults holds the assignment results from all bridges, by account and session. unsavedResults holds the
	// results that are not in the database yet. resultsReadAtMillis is the database time of the last read.
	assignmentResults   map[string]map[string]store.AssignmentResult
	unsavedResults      []store.AssignmentResult
	resultsReadAtMillis int64
	// hasNewAgents is set when agents connect, so that accounts that failed for lack of an agent are retried.
	hasNewAgents bool
	// removalClaims maps the accounts whose removal this bridge has claimed to their row version. removalsInProgress
	// holds the accounts that this bridge is removing.
	removalClaims      map[string]uint64
	removalsInProgress map[string]bool
}

// New returns an empty Service. Run loads the accounts.
func New(opts Options) *Service {
	return &Service{
		opts:               opts,
		wakeup:             make(chan struct{}, 1),
		versions:           newVersionTracker(opts.Store),
		rows:               map[string]store.DynamicAccount{},
		lastWriteSeq:       map[string]uint64{},
		changed:            make(chan struct{}),
		sessions:           map[string]*sessionState{},
		unservedSince:      map[string]time.Time{},
		assignmentResults:  map[string]map[string]store.AssignmentResult{},
		removalClaims:      map[string]uint64{},
		removalsInProgress: map[string]bool{},
	}
}

// Run reconciles the accounts until ctx is done.
func (s *Service) Run(ctx context.Context) error {
	defer s.removalGoroutines.Wait()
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

// reconcileUnlessIdle runs a reconcile. It skips the reconcile if the service is idle and only the ticker has fired.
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
	wake.Notify(s.wakeup)
}

// reconcile reads changes, applies pending events and sends assignments to agents. requeue is true if more work may be
// ready immediately. runCtx bounds the goroutines that reconcile starts.
func (s *Service) reconcile(ctx, runCtx context.Context) (requeue bool, err error) {
	if err := s.flushAssignmentResults(ctx); err != nil {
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
	for _, row := range s.takeClaimedRemovals() {
		s.startRemoval(runCtx, row)
	}
	return requeue, s.syncAssignments(ctx)
}

// refresh updates the in-memory rows and assignment results.
func (s *Service) refresh(ctx context.Context) error {
	s.mu.Lock()
	writesBefore := s.writeSeq
	s.mu.Unlock()
	clock, err := s.opts.Store.NowMillis(ctx)
	if err != nil {
		return err
	}
	if err := s.versions.poll(ctx); err != nil {
		return err
	}
	versions := s.versions.byAccount
	var updated []string
	s.mu.Lock()
	for name, version := range versions {
		if row, ok := s.rows[name]; !ok || row.Version != version {
			updated = append(updated, name)
		}
	}
	s.mu.Unlock()
	rows, err := s.readRows(ctx, updated)
	if err != nil {
		return err
	}
	results, err := s.opts.Store.AssignmentResults(ctx, s.resultsReadAtMillis-resultLookbackMillis)
	if err != nil {
		return err
	}
	if s.hasUnstableAccounts(rows) {
		// Refresh the directory, because choosing a placement needs all agents, including any that just connected to
		// another bridge.
		if err := s.opts.Directory.Refresh(ctx); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clockOffsetMillis = clock - time.Now().UnixMilli()
	changed := !s.loaded || len(rows) > 0
	for name := range s.rows {
		if _, exists := versions[name]; !exists && s.lastWriteSeq[name] <= writesBefore {
			delete(s.rows, name)
			delete(s.lastWriteSeq, name)
			delete(s.assignmentResults, name)
			changed = true
		}
	}
	for _, row := range rows {
		if s.lastWriteSeq[row.Name] <= writesBefore {
			s.setRow(row) // Accept any version: the database may have been restored.
		}
	}
	for _, result := range results {
		if s.sessions[result.SessionID] == nil && s.rows[result.Account].Name != "" {
			s.cacheAssignmentResult(result)
		}
	}
	s.resultsReadAtMillis = clock
	s.loaded = true
	if changed {
		s.notifyChanged()
	}
	return nil
}

// refreshAgents updates the list of connected agents if the directory has changed. The caller must hold s.mu.
func (s *Service) refreshAgents() {
	// Read the generation before the agents, so that no later change is missed.
	generation := s.opts.Directory.Generation()
	if generation == s.agentsGeneration {
		return
	}
	s.agentsGeneration = generation
	previous := make(map[string]bool, len(s.agents)) // Use a map, because there can be thousands of agents.
	for _, agent := range s.agents {
		previous[agent.SessionID] = true
	}
	s.agents = s.opts.Directory.Agents()
	for i := range s.agents {
		s.hasNewAgents = s.hasNewAgents || !previous[s.agents[i].SessionID]
	}
}

// hasUnstableAccounts reports whether any account, in updated or in memory, is about to change state automatically.
func (s *Service) hasUnstableAccounts(updated []store.DynamicAccount) bool {
	isUnstable := func(row store.DynamicAccount) bool { return !isStable(row) }
	if slices.ContainsFunc(updated, isUnstable) {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, row := range s.rows {
		if isUnstable(row) {
			return true
		}
	}
	return false
}

// putIfNewer stores a row in memory, unless a newer version is already there. The caller must hold s.mu.
func (s *Service) putIfNewer(row store.DynamicAccount) {
	if s.rows[row.Name].Version <= row.Version {
		s.setRow(row)
	}
}

// setRow replaces a row in memory and discards its outdated assignment results. The caller must hold s.mu.
func (s *Service) setRow(row store.DynamicAccount) {
	previous, existed := s.rows[row.Name]
	if existed && (previous.Attempt != row.Attempt || previous.Revision != row.Revision) {
		maps.DeleteFunc(s.assignmentResults[row.Name], func(_ string, result store.AssignmentResult) bool {
			return result.Revision < row.Revision || result.Attempt < row.Attempt
		})
	}
	s.rows[row.Name] = row
	if !existed || State(previous.State).IsBeingRemoved() != State(row.State).IsBeingRemoved() {
		// Clouddriver must also be notified of a new dynamic account, so that it does not serve that account itself.
		s.opts.Registry.NotifyChanged()
	}
}

// Labels returns the labels of a dynamic account. It returns nil if the account has no labels or is not dynamic.
func (s *Service) Labels(name string) map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rows[name].Labels
}

// notifyChanged wakes the goroutines that wait for a change. The caller must hold s.mu.
func (s *Service) notifyChanged() {
	close(s.changed)
	s.changed = make(chan struct{})
}

type pendingEvent struct {
	row   store.DynamicAccount
	event Event
}

// pendingEvents returns up to maxEventsPerReconcile events to apply now, sorted by account name.
func (s *Service) pendingEvents() []pendingEvent {
	s.mu.Lock()
	defer s.mu.Unlock()
	names := s.unsettledAccounts()
	if len(names) == 0 {
		return nil
	}

	s.refreshAgents()
	hasNewAgents := s.hasNewAgents
	s.hasNewAgents = false
	now := time.Now()
	var list []pendingEvent
	load := sync.OnceValue(s.countAccountsByPlacement) // Count lazily: there can be thousands of accounts.
	for _, name := range names {
		row := s.rows[name]
		obs := s.observe(row, now)
		obs.CountByPlacement = load
		// When new agents connect, retry a failed account immediately if it is eligible for a placement that has not
		// failed yet.
		if a := accountFromRow(row); hasNewAgents && a.State == Failed &&
			slices.ContainsFunc(eligiblePlacements(a, s.agents), func(p string) bool { return !a.hasFailedAt(p) }) {
			obs.TimerExpired = true
		}
		e, ok := NextEvent(accountFromRow(row), obs)
		if !ok {
			continue
		}
		if r, err := Step(accountFromRow(row), e); err == nil && !r.Changed {
			continue // Skip no-op events, which would count toward the limit in every reconcile.
		}
		if e.Kind == PlacementChosen {
			load()[row.Placement]--
			load()[e.Placement]++
		}
		if list = append(list, pendingEvent{row, e}); len(list) == maxEventsPerReconcile {
			s.hasNewAgents = hasNewAgents // Keep the flag, so that the next reconcile retries the remaining accounts.
			break
		}
	}
	return list
}

// unsettledAccounts returns the sorted names of the accounts that can have an event. The caller must hold s.mu.
func (s *Service) unsettledAccounts() (names []string) {
	for name, row := range s.rows {
		if s.isSettled(row) {
			delete(s.unservedSince, name)
		} else {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// isSettled reports whether an account has no event, whichever other agents are connected.
func (s *Service) isSettled(row store.DynamicAccount) bool {
	registered, _ := s.opts.Registry.Get(row.Name)
	if State(row.State) == Inactive {
		return !registered.IsConnected() && row.DueAt == 0
	}
	hasPendingChange := row.PreviousRevision != 0 || row.Reason != "" || !isStable(row)
	if State(row.State) != Active || hasPendingChange {
		return false
	}
	isCurrent := registered.Declaration.GetDynamic() == row.Revision && registered.DeclaringAgent == row.Agent
	return isCurrent && registered.IsConnected()
}

// countAccountsByPlacement counts the accounts in each placement. It includes dynamic accounts and the accounts in the
// agents' own configurations. The caller must hold s.mu.
func (s *Service) countAccountsByPlacement() map[string]int {
	count := map[string]int{}
	for _, row := range s.rows {
		if !State(row.State).IsBeingRemoved() {
			count[row.Placement]++
		}
	}
	static := map[string]string{}
	for _, agent := range s.agents {
		for _, account := range agent.Accounts {
			if _, isDynamic := s.rows[account]; !isDynamic {
				static[account] = agent.Placement // Count each account once, even if several replicas serve it.
			}
		}
	}
	for _, placement := range static {
		count[placement]++
	}
	return count
}

// observe returns the Observation for an account. The caller must hold s.mu.
func (s *Service) observe(row store.DynamicAccount, now time.Time) Observation {
	obs := Observation{Agents: s.agents, TimerExpired: row.DueAt > 0 &&
		now.UnixMilli()+s.clockOffsetMillis >= row.DueAt}
	obs.RejectionCode, obs.RejectionReason = s.rejectionReason(row)
	if registered, exists := s.opts.Registry.Get(row.Name); exists {
		obs.Connected, obs.DeclaredRevision, obs.DeclaringAgent = registered.IsConnected(),
			registered.Declaration.GetDynamic(), registered.DeclaringAgent
	}
	obs.Released = s.opts.Registry.IsReleased(row.Name)
	if obs.Connected || State(row.State) != Active {
		delete(s.unservedSince, row.Name)
		return obs
	}
	if s.unservedSince[row.Name].IsZero() {
		s.unservedSince[row.Name] = now
	}
	obs.DisconnectedFor = now.Sub(s.unservedSince[row.Name])
	return obs
}

// rejectionReason joins the errors from the agents of an account's placement. It returns "" until all of them have
// rejected the current attempt. The caller must hold s.mu.
func (s *Service) rejectionReason(row store.DynamicAccount) (code reasoncode.Code, reason string) {
	if len(s.assignmentResults[row.Name]) == 0 {
		return "", ""
	}
	for _, agent := range s.agents {
		if agent.Placement != row.Placement || !isEligible(accountFromRow(row), agent) {
			continue
		}
		result := s.assignmentResults[row.Name][agent.SessionID]
		if result.ErrorMessage == "" || result.Revision != row.Revision || result.Attempt != row.Attempt {
			return "", ""
		}
		code = cmp.Or(code, legacy.ProblemCode(result.ErrorCode, result.ErrorMessage))
		reason = appendReason(reason, agent.Name+": "+result.ErrorMessage)
	}
	return code, truncate.Message(reason, maxRejectionLength)
}

const (
	// maxReasonLength is the size of the reason column, in characters. maxRejectionLength limits the agents' errors
	// within a reason, so that the whole reason fits. A truncated reason would look changed in every reconcile.
	maxReasonLength    = 2048
	maxRejectionLength = 1500
)
