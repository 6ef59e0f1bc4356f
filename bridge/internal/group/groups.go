package group

import (
	"context"
	"io"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/healthcheck"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/namespaces"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/prefetch"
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
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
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
	// Prefetcher, Cache and HealthPolicy may be nil.
	Prefetcher   *prefetch.Prefetcher
	Cache        query.Cache
	HealthPolicy readiness.PolicyFunc
	// Encrypter encrypts the secret parts of the journal and the desired state.
	Encrypter  journal.Encrypter
	BridgeName string
	Metrics    prometheus.Registerer
	Log        *slog.Logger
}

// Groups holds the components that serve groups, and passes the plugin's requests to them.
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

	pool     *member.Pool
	journal  *journal.Journal
	deployer *deploy.Deployer
}

// New creates each component after its dependencies.
func New(opts Options) *Groups {
	g := &Groups{Directory: opts.Directory,
		pool:    member.NewPool(opts.Members, opts.Metrics),
		journal: journal.New(opts.Journal, opts.Encrypter, opts.BridgeName, opts.Metrics)}
	g.Guard = &registry.Guard{Directory: g.Directory, Breaker: opts.Breaker, DescribeFreeze: opts.DescribeFreeze}
	checker := healthcheck.New(healthcheck.Options{Runner: opts.Members.Runner, Policy: opts.HealthPolicy,
		MaxOperations: opts.Members.MaxOperations, Prefetcher: opts.Prefetcher, Metrics: opts.Metrics})
	g.Desired = &desired.State{Store: opts.DesiredState, Encrypter: opts.Encrypter,
		Directory: g.Directory, Journal: g.journal, Log: opts.Log}
	g.Supervisor = &supervise.Supervisor{Directory: g.Directory, Journal: g.journal, DesiredState: g.Desired,
		Log: opts.Log, Outcomes: supervise.NewOutcomeCounter(opts.Metrics),
		TaskLeases: &tasklease.Leases{Store: opts.TaskLeases, Journal: g.journal, Encrypter: opts.Encrypter,
			Log: opts.Log, OnAcquire: g.pool.ExpectFailover}}
	g.Statuses = &rolloutstatus.Reader{Directory: g.Directory, Journal: g.journal, History: opts.History}
	g.Reader = &query.Reader{Directory: g.Directory, Pool: g.pool, Journal: g.journal, Supervisor: g.Supervisor,
		Checker: checker, HealthPolicy: opts.HealthPolicy, Cache: opts.Cache}
	g.Comparer = compare.New(compare.Options{Directory: g.Directory, Pool: g.pool, DesiredState: g.Desired},
		opts.Metrics)
	g.Reverter = revert.New(revert.Options{Directory: g.Directory, Guard: g.Guard, Pool: g.pool, Journal: g.journal,
		DesiredState: g.Desired, Supervisor: g.Supervisor, Statuses: g.Statuses, HealthPolicy: opts.HealthPolicy,
		Log: opts.Log}, opts.Metrics)
	g.deployer = deploy.New(deploy.Options{Directory: g.Directory, Guard: g.Guard, Pool: g.pool, Journal: g.journal,
		DesiredState: g.Desired, Supervisor: g.Supervisor, Reverter: g.Reverter, Checker: checker,
		HealthPolicy: opts.HealthPolicy, Log: opts.Log}, opts.Metrics)
	g.Syncer = &syncer.Syncer{Directory: g.Directory, Comparer: g.Comparer, Journal: g.journal,
		Deployer: g.deployer, Jobs: job.NewRunner(), Log: opts.Log}
	g.Monitor = syncer.NewMonitor(g.Desired, g.Guard, g.pool, opts.Metrics)
	g.AutoSyncer = &syncer.AutoSyncer{Syncer: g.Syncer, Monitor: g.Monitor, Audit: opts.Audit,
		BridgeName: opts.BridgeName}
	return g
}

// Run implements call.Runner. For a group, it rolls out a mutation to the members or merges a read from the members.
// For any other account, it calls the wrapped Runner.
func (g *Groups) Run(ctx context.Context, account string, op *linkv1.Operation, opts call.Options,
	output io.Writer) (*linkv1.Outcome, error) {
	spec, members, err := g.Directory.Resolve(account)
	switch rejection := namespaces.RejectCommand(ctx, g.Directory.Accounts, members, op, opts.IsMutation); {
	case err != nil:
		return nil, err
	case spec == nil:
		return namespaces.Guard{Next: g.pool.Runner, Accounts: g.Directory.Accounts}.Run(ctx, account, op, opts, output)
	case rejection != nil:
		return nil, rejection
	case opts.IsMutation:
		return g.deployer.RunCommand(ctx, spec, members, op, opts, output)
	}
	return g.Reader.Read(ctx, spec, members, op, opts.Resumption.SendToken != nil, output), nil
}

// Rollout implements plugin.GroupRunner.
func (g *Groups) Rollout(ctx context.Context, m *clouddriverv1.RolloutRequest,
	send func(*clouddriverv1.RolloutResponse)) error {
	return g.deployer.Rollout(ctx, m, send)
}

// PlanningRead implements plugin.GroupRunner.
func (g *Groups) PlanningRead(ctx context.Context, group string, planning *clouddriverv1.Planning, op *linkv1.Operation,
	output io.Writer) (*linkv1.Outcome, call.ReadScope, error) {
	return g.Reader.PlanningRead(ctx, group, planning, op, output)
}

// MarkTasksPolled implements plugin.GroupRunner.
func (g *Groups) MarkTasksPolled(ctx context.Context, tasks []string) error {
	return g.journal.MarkTasksPolled(ctx, tasks)
}

// ListOverdueStages implements plugin.GroupRunner.
func (g *Groups) ListOverdueStages(ctx context.Context) (*clouddriverv1.ListOverdueStagesResponse, error) {
	return g.Supervisor.ListOverdueStages(ctx)
}

// ReportStage implements plugin.GroupRunner.
func (g *Groups) ReportStage(ctx context.Context, report *clouddriverv1.ReportStageRequest) error {
	return g.Supervisor.ReportStage(ctx, report)
}
