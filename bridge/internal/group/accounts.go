package group

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/internal/accountname"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Directory knows the groups and their current members. As a call.Accounts, it lists each group as an account.
type Directory struct {
	// Accounts provides the ordinary accounts.
	call.Accounts

	// Specs returns the specs of all groups. The caller must trigger Accounts.Changed whenever the specs change.
	Specs func() []groupspec.Spec
	// IsBuiltInName reports whether a group's name belongs to one of Clouddriver's built-in accounts. It may be nil.
	IsBuiltInName func(name string) bool
}

// List implements call.Accounts.
func (d *Directory) List() ([]call.Account, bool) {
	all, complete := d.Accounts.List()
	listed := append(slices.Clone(all), d.groupAccounts(all)...)
	slices.SortFunc(listed, func(a, b call.Account) int {
		return strings.Compare(a.Declaration.GetName(), b.Declaration.GetName())
	})
	return listed, complete
}

// GroupAccounts returns only the accounts that represent groups.
func (d *Directory) GroupAccounts() []call.Account {
	all, _ := d.Accounts.List()
	return d.groupAccounts(all)
}

func (d *Directory) groupAccounts(all []call.Account) (groups []call.Account) {
	for _, r := range d.Specs() {
		if account, problem := d.visibleAccount(&r, all); problem == "" {
			groups = append(groups, account)
		}
	}
	return groups
}

// Inspector describes groups for the admin API.
type Inspector struct{ Directory *Directory }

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
func (in Inspector) States() (states []State) {
	specs := in.Directory.Specs()
	if len(specs) == 0 {
		return nil
	}
	all, complete := in.Directory.Accounts.List()
	for _, r := range specs {
		_, problem := in.Directory.visibleAccount(&r, all)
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
func (in Inspector) Problems() (problems []string) {
	for _, s := range in.States() {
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
func (d *Directory) Find(ctx context.Context, name string) (call.Account, bool) {
	if r := d.findSpec(name); r != nil {
		all, _ := d.Accounts.List()
		if account, problem := d.visibleAccount(r, all); problem == "" {
			return account, true
		}
	}
	return d.Accounts.Find(ctx, name)
}

// findSpec returns a copy of the spec of a group, or nil.
func (d *Directory) findSpec(name string) *groupspec.Spec {
	specs := d.Specs()
	for i := range specs {
		if specs[i].Name == name {
			return new(specs[i])
		}
	}
	return nil
}

// requireMembers returns the spec and all members of a group, which may be hidden from Clouddriver. It returns an error
// unless the given accounts are among the members.
func (d *Directory) requireMembers(name string, accounts []string) (*groupspec.Spec, []string, error) {
	spec := d.findSpec(name)
	if spec == nil {
		return nil, nil, fmt.Errorf("group %q: %w", name, ErrNoGroup)
	}
	all, complete := d.Accounts.List()
	if !complete {
		return nil, nil, fmt.Errorf("group %q: the bridge has not loaded all accounts yet", name)
	}
	members := accountNames(membersOf(spec, all))
	for _, account := range accounts {
		if !slices.Contains(members, account) {
			return nil, nil, fmt.Errorf("account %q: %w %q", account, ErrNoMember, name)
		}
	}
	return spec, members, nil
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
func (d *Directory) visibleAccount(r *groupspec.Spec, all []call.Account) (account call.Account, problem string) {
	if d.IsBuiltInName != nil && d.IsBuiltInName(r.Name) {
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
