package cachecheck

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// Cache reads the cache tables. It is implemented by cache.Writer, which documents the methods.
type Cache interface {
	PopulatedGroups(ctx context.Context) (map[cats.Group]bool, error)
	TakeRelocatedTypes() map[cats.Type]bool
	Digests(ctx context.Context, accounts []string, t cats.Type) (map[string]store.Digest, error)
	Entries(ctx context.Context, account string, g *linkv1.Group) ([]*linkv1.Entry, error)
	GroupDigests(ctx context.Context, groups map[string][]*linkv1.Group, types []cats.Type) (
		digests map[string][]*linkv1.Digest, withoutLinkTable []cats.Type, err error)
	CreateLinkTable(ctx context.Context, t cats.Type) error
	FindOrphanedRows(ctx context.Context, accounts []string) (map[string][]*linkv1.Group, error)
	FindEditedGroups(ctx context.Context, account string) ([]*linkv1.Group, error)
}

// Sessions finds the sessions that cache this bridge's accounts.
type Sessions interface {
	// CachedAccounts returns a new slice with the accounts that a session caches.
	CachedAccounts() []string
	// CachingSession returns the session that caches an account, or nil.
	CachingSession(account string) Session
}

// Session compares the rows of its accounts with the records of its agent.
type Session interface {
	// GroupsToCheck returns the row groups that are in sync. It returns none while the account waits for a repair,
	// because a check would start the account's resyncs out of turn.
	GroupsToCheck(account string) []link.GroupSize
	// LastComparedDigest returns the result of link.Bridge.LastComparedDigest.
	LastComparedDigest(account string, g *linkv1.Group) *link.Rows
	// Update calls update with the session's state machine, and then runs the resulting actions.
	Update(update func(now time.Time, machine *link.Bridge))
	// DeletePolledRows deletes the polled rows of each row group after that row group is in sync.
	DeletePolledRows(account string, groups []*linkv1.Group)
}

// Repairs is the repair of the accounts whose fences record lost rows.
type Repairs interface {
	// StartRecorded requests the repair of this bridge's accounts for which any bridge has recorded a loss.
	StartRecorded(ctx context.Context) error
	// RequestAll requests the repair of all accounts on all bridges.
	RequestAll()
}

// Options holds the dependencies and settings of a Scheduler.
type Options struct {
	BridgeName string
	Intervals  Intervals
	Cache      Cache
	Sessions   Sessions
	Repairs    Repairs
	// FleetSize returns the number of accounts on all bridges.
	FleetSize func() int
	// MayBePolled reports whether a built-in account can write to an account's rows.
	MayBePolled func(account string) bool
	// OnApplicationsError is called when the application rows cannot be read.
	OnApplicationsError func()
	// Metrics may be nil.
	Metrics prometheus.Registerer
	Log     *slog.Logger
}

// Scheduler runs the cache checks of one bridge.
type Scheduler struct {
	opts            Options
	checkedAccounts prometheus.Counter
	// lastingErr is set while the digests have been unreadable for failurePeriod.
	lastingErr atomic.Pointer[error]

	mu      sync.Mutex
	planner *planner

	// Only Run uses the remaining fields.
	sampler      sampler
	applications applicationSampler
	// populatedGroups is the last result of Cache.PopulatedGroups, or nil.
	populatedGroups map[cats.Group]bool
	// typesWithoutLinkTable is the result of the previous tick.
	typesWithoutLinkTable  []cats.Type
	digestsFailingSince    time.Time
	areApplicationsFailing bool
}

// New returns a Scheduler. A check interval that is shorter than the tick interval also shortens the ticks.
func New(opts Options) *Scheduler {
	opts.Intervals.Tick = min(opts.Intervals.Tick, opts.Intervals.Check)
	s := &Scheduler{
		opts:         opts,
		planner:      newPlanner(opts.Intervals, opts.BridgeName, time.Now()),
		applications: applicationSampler{cache: opts.Cache, mayBePolled: opts.MayBePolled},
		checkedAccounts: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "fairlead_bridge_cache_audits_total",
			Help: "Accounts whose cached rows were read for a batched consistency check.",
		}),
	}
	if opts.Metrics != nil {
		opts.Metrics.MustRegister(s.checkedAccounts)
	}
	return s
}

// DigestPeriod returns how often the digests of every account are checked. An agent that misses such a check starts its
// own comparisons.
func (s *Scheduler) DigestPeriod() time.Duration {
	return s.opts.Intervals.budgetFor(s.opts.FleetSize()).periods[depthDigests]
}

// ObserveDifference reports that a row group was in sync and then differed. isLoss is true if stored rows were gone.
func (s *Scheduler) ObserveDifference(account string, group cats.Group, isLoss bool) {
	s.withPlanner(func(p *planner) { p.observeDifference(time.Now(), account, group, isLoss) })
}

// ObservePolledRows reports that rows of Clouddriver's polling were deleted. If the account has just replaced a
// built-in account, lastPollEndsAt is when the last poll has certainly ended.
func (s *Scheduler) ObservePolledRows(account string, lastPollEndsAt time.Time) {
	s.withPlanner(func(p *planner) { p.observePolledRows(time.Now(), account, lastPollEndsAt) })
}

func (s *Scheduler) withPlanner(use func(*planner)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	use(s.planner)
}

// Run checks the cache until ctx is canceled.
func (s *Scheduler) Run(ctx context.Context) {
	// These reads can outlast a tick, and must not delay the search for lost rows.
	polledRows := &wake.Worker{ProcessPending: func() { s.checkPolledRows(ctx) }}
	defer polledRows.Stop()
	bodies := &wake.Worker{ProcessPending: func() { s.checkBodies(ctx) }}
	defer bodies.Stop()

	for range wake.Every(ctx, s.opts.Intervals.Tick) {
		accounts := s.opts.Sessions.CachedAccounts()
		slices.Sort(accounts)
		fleetSize := s.opts.FleetSize()
		var b budget
		s.withPlanner(func(p *planner) {
			now := time.Now()
			b = p.budgetAt(now, fleetSize)
			p.tick(now, accounts, b)
		})

		polledRows.Notify()
		bodies.Notify()
		s.checkApplications(ctx, accounts)
		s.checkTables(ctx, b)
		s.checkDigests(ctx, accounts, b)
	}
}

// takeAll returns the accounts that are due at a depth.
func (s *Scheduler) takeAll(d depth) (accounts []string) {
	s.withPlanner(func(p *planner) { accounts = p.queues[d].takeAll() })
	return accounts
}

// update does nothing if the account has left this bridge.
func (s *Scheduler) update(account string, update func(now time.Time, machine *link.Bridge)) {
	if sess := s.opts.Sessions.CachingSession(account); sess != nil {
		sess.Update(update)
	}
}
