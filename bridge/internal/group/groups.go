package group

import (
	"context"
	"io"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/operations/healthcheck"
	"github.com/fairlead/fairlead/bridge/internal/readiness"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Options configures Groups.
type Options struct {
	Directory *Directory
	Members   PoolOptions
	Breaker   *CircuitBreaker
	// DescribeFreeze is the value for Guard.DescribeFreeze.
	DescribeFreeze func(name string) string
	Journal        JournalStore
	DesiredState   DesiredStateStore
	History        HistoryStore
	// Cache and HealthPolicy may be nil.
	Cache        Cache
	HealthPolicy readiness.PolicyFunc
	// Encrypter encrypts the secret parts of the journal and the desired state.
	Encrypter  Encrypter
	BridgeName string
	Metrics    prometheus.Registerer
	Log        *slog.Logger
}

// Groups holds the components that serve groups, and passes the plugin's requests to them.
type Groups struct {
	Directory  *Directory
	Inspector  Inspector
	Guard      *Guard
	Supervisor *Supervisor
	Statuses   *StatusReader
	Reader     *Reader
	Comparer   *Comparer
	Restorer   *Restorer
	Syncer     *Syncer

	pool     *Pool
	journal  *Journal
	deployer *Deployer
}

// New creates each component after its dependencies.
func New(opts Options) *Groups {
	g := &Groups{Directory: opts.Directory, Inspector: Inspector{Directory: opts.Directory},
		pool:    NewPool(opts.Members, opts.Metrics),
		journal: NewJournal(opts.Journal, opts.Encrypter, opts.BridgeName, opts.Metrics)}
	g.Guard = &Guard{Directory: g.Directory, Breaker: opts.Breaker, DescribeFreeze: opts.DescribeFreeze}
	checker := healthcheck.New(healthcheck.Options{Runner: opts.Members.Runner, Policy: opts.HealthPolicy,
		MaxOperations: opts.Members.MaxOperations, Metrics: opts.Metrics})
	desiredState := &DesiredState{DesiredStateStore: opts.DesiredState, Encrypter: opts.Encrypter,
		Directory: g.Directory, Journal: g.journal, Log: opts.Log}
	g.Supervisor = &Supervisor{Directory: g.Directory, Journal: g.journal, DesiredState: desiredState, Log: opts.Log,
		Outcomes: newOutcomeCounter(opts.Metrics)}
	g.Statuses = &StatusReader{Directory: g.Directory, Journal: g.journal, History: opts.History}
	g.Reader = &Reader{Directory: g.Directory, Pool: g.pool, Journal: g.journal, Supervisor: g.Supervisor,
		Checker: checker, HealthPolicy: opts.HealthPolicy, Cache: opts.Cache}
	g.Comparer = newComparer(comparerOptions{Directory: g.Directory, Pool: g.pool, DesiredState: desiredState},
		opts.Metrics)
	g.Restorer = NewRestorer(restorerOptions{Directory: g.Directory, Guard: g.Guard, Pool: g.pool, Journal: g.journal,
		DesiredState: desiredState, Supervisor: g.Supervisor, Statuses: g.Statuses, HealthPolicy: opts.HealthPolicy,
		Log: opts.Log}, opts.Metrics)
	g.deployer = newDeployer(deployOptions{Directory: g.Directory, Guard: g.Guard, Pool: g.pool, Journal: g.journal,
		DesiredState: desiredState, Supervisor: g.Supervisor, Restorer: g.Restorer, Checker: checker,
		HealthPolicy: opts.HealthPolicy, Log: opts.Log}, opts.Metrics)
	g.Syncer = &Syncer{Directory: g.Directory, Pool: g.pool, DesiredState: desiredState, Deployer: g.deployer,
		Jobs: newJobRunner(), Log: opts.Log}
	return g
}

// Run implements call.Runner. For a group, it rolls out a mutation to the members or merges a read from the members.
// For any other account, it calls the wrapped Runner.
func (g *Groups) Run(ctx context.Context, account string, op *linkv1.Operation, opts call.Options,
	output io.Writer) (*linkv1.Outcome, error) {
	spec, members, err := g.Directory.resolveGroup(account)
	switch {
	case err != nil:
		return nil, err
	case spec == nil:
		return g.pool.Runner.Run(ctx, account, op, opts, output)
	case opts.IsMutation:
		return g.deployer.runCommand(ctx, spec, members, op, opts.Resumption, output)
	}
	return g.Reader.readMerged(ctx, spec, members, op, opts.Resumption.SendToken != nil, output), nil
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
