package dynamic

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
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
	HasForeignGroup(ctx context.Context, manager []string, candidates ...decision.Candidate) (bool, error)
	CheckAssignment(ctx context.Context, scope accounts.Scope, c decision.Candidate) (reason string, err error)
	Get(name string) (accounts.Account, bool)
	IsComplete() bool
	Changed() <-chan struct{}
	// Decide returns the verdict on a definition's use of its name.
	Decide(ctx context.Context, declaration decision.Declaration) (decision.Verdict, error)
	// BuiltIn returns the index of Clouddriver's built-in accounts.
	BuiltIn() *builtin.Index
	// IsReturned reports whether an account was returned to Clouddriver's built-in provider.
	IsReturned(name string) bool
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
	// acquiredRemovals maps the accounts whose removal this bridge has acquired to their row version.
	// removalsInProgress holds the accounts that this bridge is removing.
	acquiredRemovals   map[string]uint64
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
		acquiredRemovals:   map[string]uint64{},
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
		wasRegistryComplete := s.opts.Registry.IsComplete()
		requeue, err := s.reconcileUnlessIdle(ctx, &idle, ticked)
		if err != nil && ctx.Err() == nil && !failing {
			s.opts.Log.Warn("cannot reconcile dynamic accounts: database query failed", "error", err)
		}
		failing, ticked = err != nil, false
		if requeue && err == nil {
			continue
		}
		if wasRegistryComplete && !s.hasAccounts() { // Every agent that joins would cause a reconcile on every bridge.
			registryChanged = nil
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

func (s *Service) hasAccounts() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.rows) > 0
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
	for _, row := range s.takeAcquiredRemovals() {
		s.startRemoval(runCtx, row)
	}
	return requeue, s.syncAssignments(ctx)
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
