package group

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/group/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/operations/healthcheck"
	"github.com/fairlead/fairlead/bridge/internal/readiness"
	"github.com/fairlead/fairlead/internal/accountname"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// Groups wraps the account registry and the operation runner, and adds groups to both.
type Groups struct {
	Options

	checker     *healthcheck.Checker
	metrics     *metrics
	capacity    *capacity
	previous    *previousStates
	comparisons comparisonCounter
	startedAt   time.Time
	// rollbackJobs passes the rollbacks that no caller waits for to RunRollbacks.
	rollbackJobs chan rollbackJob
	// bufferedBytes is the total size of the member responses that are held in memory until they are merged.
	bufferedBytes atomic.Int64
}

var (
	_ call.Accounts = (*Groups)(nil)
	_ call.Runner   = (*Groups)(nil)
)

// Options configures Groups.
type Options struct {
	// Accounts provides the ordinary accounts, and Runner runs operations on them.
	Accounts call.Accounts
	Runner   call.Runner
	// Specs returns the specs of all groups. Groups.Changed only forwards Accounts.Changed, so the caller must trigger
	// Accounts.Changed whenever the specs change.
	Specs   func() []groupspec.Spec
	Breaker *CircuitBreaker
	// IsBuiltInName reports whether a group's name belongs to one of Clouddriver's built-in accounts. It may be nil.
	IsBuiltInName func(name string) bool
	// DescribeFreeze describes the freeze of a group or an account, such as "frozen until 12:00 by ada: reason". It
	// returns "" if there is none.
	DescribeFreeze func(name string) string
	Journal        Journal
	DesiredState   DesiredStateStore
	// History lists the journal's rollouts for Groups.ListRollouts.
	History HistoryStore
	// Cache lets status reads skip the members that are known to be healthy. It may be nil.
	Cache Cache
	// Rollbacks stores previous states and rollbacks.
	Rollbacks RollbackStore
	// Encrypter encrypts the secret parts of the journal and the desired state.
	Encrypter Encrypter
	// AgentProcessIDs returns the sorted IDs of the agent processes that serve an account.
	AgentProcessIDs func(account string) []string
	// AgentCapabilities returns the capability of each connected agent that serves an account.
	AgentCapabilities func(account string) []link.Capability
	// HealthPolicy returns the health settings of an account. It may be nil.
	HealthPolicy readiness.PolicyFunc
	// MaxOperations returns an account's limit of concurrent operations, or 0 for the default. It may be nil.
	MaxOperations func(account string) uint32
	// BridgeName is the name of this bridge.
	BridgeName string
	// Metrics registers the metrics of rollouts and health checks.
	Metrics prometheus.Registerer
	Log     *slog.Logger
}

// New returns a Groups that wraps opts.Accounts and opts.Runner.
func New(opts Options) *Groups {
	checker := healthcheck.New(healthcheck.Options{Runner: opts.Runner, Policy: opts.HealthPolicy,
		MaxOperations: opts.MaxOperations, Metrics: opts.Metrics})
	return &Groups{Options: opts, checker: checker, metrics: newMetrics(opts.Metrics),
		capacity: newCapacity(opts.Metrics), previous: newPreviousStates(opts), startedAt: time.Now(),
		comparisons: newComparisonCounter(opts.Metrics), rollbackJobs: make(chan rollbackJob)}
}

// List implements call.Accounts.
func (g *Groups) List() ([]call.Account, bool) {
	all, complete := g.Accounts.List()
	listed := append(slices.Clone(all), g.groupAccounts(all)...)
	slices.SortFunc(listed, func(a, b call.Account) int {
		return strings.Compare(a.Declaration.GetName(), b.Declaration.GetName())
	})
	return listed, complete
}

// IsComplete implements call.Accounts.
func (g *Groups) IsComplete() bool { return g.Accounts.IsComplete() }

// GroupAccounts returns only the accounts that represent groups.
func (g *Groups) GroupAccounts() []call.Account {
	all, _ := g.Accounts.List()
	return g.groupAccounts(all)
}

func (g *Groups) groupAccounts(all []call.Account) (groups []call.Account) {
	for _, r := range g.Specs() {
		if account, problem := g.visibleAccount(&r, all); problem == "" {
			groups = append(groups, account)
		}
	}
	return groups
}

// State lists the current members of a group, and whether Clouddriver can see the group.
type State struct {
	Name string
	// Waves lists the members in rollout order. WaveSettings has the settings of each of these waves.
	Waves        [][]string
	WaveSettings []groupspec.Wave
	// WaveProblem is why rollouts are rejected: the selectors of the waves or overrides do not fit the current members,
	// or the members have no common role.
	WaveProblem string
	// HiddenReason is why the group is hidden from Clouddriver. It is empty if the group is visible.
	HiddenReason string
}

// States returns the state of every group.
func (g *Groups) States() (states []State) {
	specs := g.Specs()
	if len(specs) == 0 {
		return nil
	}
	all, complete := g.Accounts.List()
	for _, r := range specs {
		_, problem := g.visibleAccount(&r, all)
		if !complete {
			problem = "" // Report no problem yet, because accounts that are still loading may be members.
		}
		state := State{Name: r.Name, HiddenReason: problem}
		state.setWaves(&r, membersOf(&r, all), complete)
		states = append(states, state)
	}
	return states
}

// Problems returns a message for each group that is hidden from Clouddriver.
func (g *Groups) Problems() (problems []string) {
	for _, s := range g.States() {
		if s.HiddenReason != "" {
			problems = append(problems, fmt.Sprintf("group %q: %s", s.Name, s.HiddenReason))
		}
	}
	return problems
}

func accountNames(members []call.Account) (names []string) {
	for _, m := range members {
		names = append(names, m.Declaration.GetName())
	}
	return names
}

// Find implements call.Accounts.
func (g *Groups) Find(ctx context.Context, name string) (call.Account, bool) {
	if r := g.findSpec(name); r != nil {
		all, _ := g.Accounts.List()
		if account, problem := g.visibleAccount(r, all); problem == "" {
			return account, true
		}
	}
	return g.Accounts.Find(ctx, name)
}

// BlockNewAccounts implements call.Accounts. It only calls the wrapped Accounts, because groups have no rows in the
// cache.
func (g *Groups) BlockNewAccounts(ctx context.Context, held func(deleting []call.Account) error) error {
	return g.Accounts.BlockNewAccounts(ctx, held)
}

// Changed implements call.Accounts.
func (g *Groups) Changed() <-chan struct{} { return g.Accounts.Changed() }

func (g *Groups) findSpec(name string) *groupspec.Spec {
	specs := g.Specs()
	for i := range specs {
		if specs[i].Name == name {
			return new(specs[i])
		}
	}
	return nil
}

// membersOf returns the accounts that a group selects.
func membersOf(r *groupspec.Spec, all []call.Account) (members []call.Account) {
	for i := range all {
		if isMember(r, &all[i]) {
			members = append(members, all[i])
		}
	}
	return members
}

func isMember(r *groupspec.Spec, a *call.Account) bool {
	return r.Selects(a.Declaration.GetName(), a.Declaration.GetZone(), a.Labels)
}

// visibleAccount is like groupAccount, but also hides a group whose name belongs to a built-in account.
func (g *Groups) visibleAccount(r *groupspec.Spec, all []call.Account) (account call.Account, problem string) {
	if g.IsBuiltInName != nil && g.IsBuiltInName(r.Name) {
		return account, "a built-in account has the same name; rename the group"
	}
	return groupAccount(r, all)
}

// groupAccount returns the Clouddriver account of a group, or the problem that hides the group from Clouddriver.
func groupAccount(r *groupspec.Spec, all []call.Account) (account call.Account, problem string) {
	members := membersOf(r, all)
	nameTaken := slices.ContainsFunc(all, func(a call.Account) bool {
		return accountname.Conflict(a.Declaration.GetName(), r.Name)
	})
	permissions, usable := commonPermissions(members)
	allowed, emptyScope := commonScope(members)
	switch {
	case nameTaken:
		return account, "an account has the same name; rename the group (accounts.groups)"
	case len(members) == 0:
		return account, "no account matches " + r.DescribeSelector()
	case !usable:
		return account, "no role has permission to use all member accounts; give the accounts a common role"
	case emptyScope != "":
		return account, emptyScope
	}
	return call.Account{
		Declaration: &linkv1.Account{
			Name:            r.Name,
			Environment:     commonSetting(members, (*linkv1.Account).GetEnvironment),
			AccountType:     commonSetting(members, (*linkv1.Account).GetAccountType),
			NamingStrategy:  commonSetting(members, (*linkv1.Account).GetNamingStrategy),
			Permissions:     permissions,
			Namespaces:      allowed.namespaces,
			OmitNamespaces:  allowed.omitNamespaces,
			Kinds:           allowed.kinds,
			OmitKinds:       allowed.omitKinds,
			CustomResources: declaredCustomResources(members),
		},
		ClusterInfo: mergeClusterInfo(members, allowed),
		IsGroup:     true,
	}, ""
}

// commonSetting returns the value of a setting if all members agree on it. Otherwise it returns "", which selects
// Clouddriver's default. members must not be empty.
func commonSetting(members []call.Account, setting func(*linkv1.Account) string) string {
	value := setting(members[0].Declaration)
	if slices.ContainsFunc(members, func(m call.Account) bool { return setting(m.Declaration) != value }) {
		return ""
	}
	return value
}

// declaredCustomResources returns the custom resources that the members declare. For each kind, the first declaration
// wins.
func declaredCustomResources(members []call.Account) []*linkv1.CustomResource {
	return mergeCustomResources(members, func(a call.Account) []*linkv1.CustomResource {
		return a.Declaration.GetCustomResources()
	})
}

// mergeClusterInfo returns the cluster information of a group. It contains every allowed namespace and every custom
// resource that any member has.
func mergeClusterInfo(members []call.Account, allowed scope) *linkv1.Facts {
	namespaces := map[string]bool{}
	for _, m := range members {
		for _, name := range m.ClusterInfo.GetNamespaces() {
			namespaces[name] = true
		}
	}
	maps.DeleteFunc(namespaces, func(name string, _ bool) bool { return !allowed.allowsNamespace(name) })
	return &linkv1.Facts{
		Namespaces: slices.Sorted(maps.Keys(namespaces)),
		CustomResources: mergeCustomResources(members,
			func(a call.Account) []*linkv1.CustomResource { return a.ClusterInfo.GetCustomResources() }),
	}
}

func mergeCustomResources(members []call.Account,
	resourcesOf func(call.Account) []*linkv1.CustomResource) (all []*linkv1.CustomResource) {
	seen := map[string]bool{}
	for _, m := range members {
		for _, r := range resourcesOf(m) {
			if kind := strings.ToLower(r.GetKubernetesKind()); !seen[kind] {
				seen[kind] = true
				all = append(all, r)
			}
		}
	}
	return all
}
