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

	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/groupspec"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Groups stands between Clouddriver's endpoint and the accounts: it adds groups to them.
type Groups struct {
	Options

	metrics   *metrics
	startedAt time.Time
	// buffered counts the bytes of members' answers that are not merged yet.
	bufferedBytes atomic.Int64
}

var (
	_ call.Accounts = (*Groups)(nil)
	_ call.Runner   = (*Groups)(nil)
)

// Options is what Groups are made of.
type Options struct {
	// Accounts get the groups beside them, Runner does the parts of their members.
	Accounts call.Accounts
	Runner   call.Runner
	// Rules may change. Whoever changes them has Accounts say that its list has changed.
	Specs   func() []groupspec.Spec
	Breaker *CircuitBreaker
	// Frozen describes the freeze of a group or an account, such as "frozen until 12:00 by ada: reason". It returns ""
	// if there is none.
	DescribeFreeze func(name string) string
	Journal        Journal
	DesiredState   DesiredStateStore
	// Sealer encrypts the secret parts of the journal and the desired state.
	Encrypter Encrypter
	// Processes are those of agents that serve an account, sorted.
	AgentProcesses func(account string) []string
	// Bridge is this one's name.
	Bridge string
	// Metrics gets what became of changes.
	Metrics prometheus.Registerer
	Log     *slog.Logger
}

// New adds groups to accounts.
func New(opts Options) *Groups {
	return &Groups{Options: opts, metrics: newMetrics(opts.Metrics), startedAt: time.Now()}
}

// List implements call.Accounts.
func (g *Groups) List() ([]call.Account, bool) {
	all, complete := g.Accounts.List()
	listed := append(slices.Clone(all), g.groupAccounts(all)...)
	slices.SortFunc(listed, func(a, b call.Account) int {
		return strings.Compare(a.Declared.GetName(), b.Declared.GetName())
	})
	return listed, complete
}

// Complete implements call.Accounts.
func (g *Groups) IsComplete() bool { return g.Accounts.IsComplete() }

// Own are the groups alone.
func (g *Groups) GroupAccounts() []call.Account {
	all, _ := g.Accounts.List()
	return g.groupAccounts(all)
}

func (g *Groups) groupAccounts(all []call.Account) (groups []call.Account) {
	for _, r := range g.Specs() {
		if account, problem := groupAccount(&r, all); problem == "" {
			groups = append(groups, account)
		}
	}
	return groups
}

// State is a group as it is now.
type State struct {
	Name string
	// Waves are its members, in the order in which they get a change.
	Waves [][]string
	// Problem is why Clouddriver does not have it; "": it has.
	Problem string
}

// States tells of all groups of the configuration.
func (g *Groups) States() (states []State) {
	specs := g.Specs()
	if len(specs) == 0 {
		return nil
	}
	all, complete := g.Accounts.List()
	for _, r := range specs {
		_, problem := groupAccount(&r, all)
		if !complete {
			problem = "" // accounts that are not known yet may be its members
		}
		states = append(states, State{Name: r.Name, Waves: r.SplitWaves(accountNames(membersOf(&r, all))),
			Problem: problem})
	}
	return states
}

// Problems says which groups Clouddriver does not have, and why.
func (g *Groups) Problems() (problems []string) {
	for _, s := range g.States() {
		if s.Problem != "" {
			problems = append(problems, fmt.Sprintf("group %q: %s", s.Name, s.Problem))
		}
	}
	return problems
}

func accountNames(members []call.Account) (names []string) {
	for _, m := range members {
		names = append(names, m.Declared.GetName())
	}
	return names
}

// Find implements call.Accounts.
func (g *Groups) Find(ctx context.Context, name string) (call.Account, bool) {
	if r := g.findSpec(name); r != nil {
		all, _ := g.Accounts.List()
		if account, problem := groupAccount(r, all); problem == "" {
			return account, true
		}
	}
	return g.Accounts.Find(ctx, name)
}

// HoldNew implements call.Accounts. Groups have no rows.
func (g *Groups) HoldNew(ctx context.Context, held func(deleting []call.Account) error) error {
	return g.Accounts.HoldNew(ctx, held)
}

// Changed implements call.Accounts.
func (g *Groups) Changed() <-chan struct{} { return g.Accounts.Changed() }

func (g *Groups) findSpec(name string) *groupspec.Spec {
	for _, r := range g.Specs() {
		if r.Name == name {
			return &r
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
	return r.Selects(a.Declared.GetName(), a.Declared.GetZone(), a.Labels)
}

// groupAccount returns the Clouddriver account of a group, or the problem that hides the group from Clouddriver.
func groupAccount(r *groupspec.Spec, all []call.Account) (account call.Account, problem string) {
	members := membersOf(r, all)
	nameTaken := slices.ContainsFunc(all, func(a call.Account) bool {
		return strings.EqualFold(a.Declared.GetName(), r.Name)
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
		Declared: &linkv1.Account{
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
		Facts: mergeFacts(members, allowed),
		Group: true,
	}, ""
}

// unanimous returns the value of a setting if all members agree on it. Otherwise it returns "", which selects
// Clouddriver's default. members must not be empty.
func commonSetting(members []call.Account, setting func(*linkv1.Account) string) string {
	value := setting(members[0].Declared)
	if slices.ContainsFunc(members, func(m call.Account) bool { return setting(m.Declared) != value }) {
		return ""
	}
	return value
}

// declared are the custom resources that members' agents name; what the first member says of a kind holds.
func declaredCustomResources(members []call.Account) []*linkv1.CustomResource {
	return mergeCustomResources(members, func(a call.Account) []*linkv1.CustomResource {
		return a.Declared.GetCustomResources()
	})
}

// facts are the allowed namespaces and the custom resources of all members together.
func mergeFacts(members []call.Account, allowed scope) *linkv1.Facts {
	namespaces := map[string]bool{}
	for _, m := range members {
		for _, name := range m.Facts.GetNamespaces() {
			namespaces[name] = true
		}
	}
	maps.DeleteFunc(namespaces, func(name string, _ bool) bool { return !allowed.allowsNamespace(name) })
	return &linkv1.Facts{
		Namespaces: slices.Sorted(maps.Keys(namespaces)),
		CustomResources: mergeCustomResources(members,
			func(a call.Account) []*linkv1.CustomResource { return a.Facts.GetCustomResources() }),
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
