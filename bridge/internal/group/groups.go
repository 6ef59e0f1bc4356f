package group

import (
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/healthcheck"
	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/bridge/internal/group/compare"
	"github.com/fairlead/fairlead/bridge/internal/group/deploy"
	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/job"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/query"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/bridge/internal/group/rolloutstatus"
	"github.com/fairlead/fairlead/bridge/internal/group/supervise"
	"github.com/fairlead/fairlead/bridge/internal/group/syncer"
	"github.com/fairlead/fairlead/bridge/internal/group/tasklease"
)

// Options configures Groups.
type Options struct {
	Directory *registry.Directory
	Members   member.PoolOptions
	Breaker   *registry.CircuitBreaker
	// DescribeFreeze is the value for Guard.DescribeFreeze.
	DescribeFreeze func(name string) string
	Journal        journal.Store
	TaskLeases     tasklease.Store
	DesiredState   desired.Store
	History        rolloutstatus.HistoryStore
	Audit          syncer.AuditStore
	Checker        *healthcheck.Checker
	// RolloutURL returns the address of a rollout in the console, or "".
	RolloutURL func(id string) string
	// Cache and HealthPolicy may be nil.
	Cache        query.Cache
	HealthPolicy readiness.PolicyFunc
	// Encrypter encrypts the secret parts of the journal and the desired state.
	Encrypter  journal.Encrypter
	BridgeName string
	Metrics    prometheus.Registerer
	Log        *slog.Logger
}

// Groups holds the components that serve groups. It implements dispatch.Groups and pluginapi.Rollouts (requests.go).
type Groups struct {
	Directory  *registry.Directory
	Guard      *registry.Guard
	Supervisor *supervise.Supervisor
	Statuses   *rolloutstatus.Reader
	Reader     *query.Reader
	Comparer   *compare.Comparer
	Reverter   *revert.Reverter
	Syncer     *syncer.Syncer
	Monitor    *syncer.Monitor
	AutoSyncer *syncer.AutoSyncer
	Desired    *desired.State

	pool       *member.Pool
	journal    *journal.Journal
	deployer   *deploy.Deployer
	rolloutURL func(id string) string
}

// New creates each component after its dependencies.
func New(opts Options) *Groups {
	g := &Groups{Directory: opts.Directory, rolloutURL: opts.RolloutURL,
		pool:    member.NewPool(opts.Members, opts.Metrics),
		journal: journal.New(opts.Journal, opts.Encrypter, opts.BridgeName, opts.Metrics)}
	g.Guard = &registry.Guard{Directory: g.Directory, Breaker: opts.Breaker, DescribeFreeze: opts.DescribeFreeze}
	g.Desired = &desired.State{Store: opts.DesiredState, Encrypter: opts.Encrypter,
		Directory: g.Directory, Journal: g.journal, Log: opts.Log}
	g.Supervisor = &supervise.Supervisor{Directory: g.Directory, Journal: g.journal, DesiredState: g.Desired,
		Log: opts.Log, Outcomes: supervise.NewOutcomeCounter(opts.Metrics),
		TaskLeases: &tasklease.Leases{Store: opts.TaskLeases, Journal: g.journal, Encrypter: opts.Encrypter,
			Log: opts.Log, OnAcquire: g.pool.ExpectFailover}}
	g.Statuses = &rolloutstatus.Reader{Directory: g.Directory, Journal: g.journal, History: opts.History}
	g.Reader = &query.Reader{Directory: g.Directory, Pool: g.pool, Journal: g.journal, Supervisor: g.Supervisor,
		Checker: opts.Checker, HealthPolicy: opts.HealthPolicy, Cache: opts.Cache}
	g.Comparer = compare.New(compare.Options{Directory: g.Directory, Pool: g.pool, DesiredState: g.Desired},
		opts.Metrics)
	rolloutPolicy := opts.HealthPolicy.ForRollouts()
	g.Reverter = revert.New(revert.Options{Directory: g.Directory, Guard: g.Guard, Pool: g.pool, Journal: g.journal,
		DesiredState: g.Desired, Supervisor: g.Supervisor, Statuses: g.Statuses, HealthPolicy: rolloutPolicy,
		Log: opts.Log}, opts.Metrics)
	g.deployer = deploy.New(deploy.Options{Directory: g.Directory, Guard: g.Guard, Pool: g.pool, Journal: g.journal,
		DesiredState: g.Desired, Supervisor: g.Supervisor, Reverter: g.Reverter, Checker: opts.Checker,
		HealthPolicy: rolloutPolicy, Log: opts.Log}, opts.Metrics)
	g.Syncer = &syncer.Syncer{Directory: g.Directory, Comparer: g.Comparer, Journal: g.journal,
		Deployer: g.deployer, Jobs: job.NewRunner(), Log: opts.Log}
	g.Monitor = syncer.NewMonitor(g.Desired, g.Guard, g.pool, opts.Metrics)
	g.AutoSyncer = &syncer.AutoSyncer{Syncer: g.Syncer, Monitor: g.Monitor, Audit: opts.Audit,
		BridgeName: opts.BridgeName}
	return g
}
