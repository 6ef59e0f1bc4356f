package registry

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/substitution"
	"github.com/fairlead/fairlead/internal/reasoncode"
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

// Errors for a group or a member that does not exist.
var (
	ErrNoGroup  = errors.New("no such group")
	ErrNoMember = errors.New("not a member of group")
)

// List implements call.Accounts.
func (d *Directory) List() ([]call.Account, bool) {
	all, complete := d.Accounts.List()
	groups := d.groupAccounts(all)
	if len(groups) == 0 {
		return all, complete
	}
	listed := slices.Concat(all, groups)
	slices.SortFunc(listed, func(a, b call.Account) int {
		return strings.Compare(a.Declaration.GetName(), b.Declaration.GetName())
	})
	return listed, complete
}

// GroupAccounts returns only the accounts that represent groups.
func (d *Directory) GroupAccounts() []call.Account {
	if len(d.Specs()) == 0 {
		return nil
	}
	all, _ := d.Accounts.List()
	return d.groupAccounts(all)
}

func (d *Directory) groupAccounts(all []call.Account) (groups []call.Account) {
	for _, r := range d.Specs() {
		if account, problem := d.visibleAccount(&r, all); problem.ReasonCode == "" {
			groups = append(groups, account)
		}
	}
	return groups
}

// AccountNames returns the name of each account.
func AccountNames(members []call.Account) (names []string) {
	for _, m := range members {
		names = append(names, m.Declaration.GetName())
	}
	return names
}

// Find implements call.Accounts.
func (d *Directory) Find(ctx context.Context, name string) (call.Account, bool) {
	if r := d.FindSpec(name); r != nil {
		all, _ := d.Accounts.List()
		if account, problem := d.visibleAccount(r, all); problem.ReasonCode == "" {
			return account, true
		}
	}
	return d.Accounts.Find(ctx, name)
}

// FindSpec returns a copy of the spec of a group, or nil.
func (d *Directory) FindSpec(name string) *groupspec.Spec {
	specs := d.Specs()
	for i := range specs {
		if specs[i].Name == name {
			return new(specs[i])
		}
	}
	return nil
}

// RequireMembers returns the spec and all members of a group, which may be hidden from Clouddriver. It returns an error
// unless the given accounts are among the members.
func (d *Directory) RequireMembers(name string, accounts []string) (*groupspec.Spec, []string, error) {
	spec := d.FindSpec(name)
	if spec == nil {
		return nil, nil, fmt.Errorf("group %q: %w", name, ErrNoGroup)
	}
	all, complete := d.Accounts.List()
	if !complete {
		return nil, nil, fmt.Errorf("group %q: the bridge has not loaded all accounts yet", name)
	}
	members := AccountNames(MembersOf(spec, all))
	for _, account := range accounts {
		if !slices.Contains(members, account) {
			return nil, nil, fmt.Errorf("account %q: %w %q", account, ErrNoMember, name)
		}
	}
	return spec, members, nil
}

// Members returns the members of a group among the accounts that are loaded.
func (d *Directory) Members(spec *groupspec.Spec) []call.Account {
	all, _ := d.Accounts.List()
	return MembersOf(spec, all)
}

// MembersOf returns the accounts that a group selects.
func MembersOf(r *groupspec.Spec, all []call.Account) (members []call.Account) {
	var indexes []int // Growing a list of accounts would allocate five times its size.
	for i := range all {
		if IsMember(r, &all[i]) {
			indexes = append(indexes, i)
		}
	}
	members = slices.Grow(members, len(indexes))
	for _, i := range indexes {
		members = append(members, all[i])
	}
	return members
}

// IsMember reports whether a group selects an account.
func IsMember(r *groupspec.Spec, a *call.Account) bool {
	return r.Selects(a.Declaration.GetName(), a.Declaration.GetZone(), a.Labels)
}

// visibleAccount returns the Clouddriver account of a group, or the problem that hides the group from Clouddriver.
func (d *Directory) visibleAccount(r *groupspec.Spec, all []call.Account) (call.Account, rollout.Problem) {
	members := MembersOf(r, all)
	access, problem := d.checkVisible(r, members, all)
	if problem.ReasonCode != "" {
		return call.Account{}, problem
	}
	return groupAccount(r, members, access), rollout.Problem{}
}

// checkVisible is like checkGroup, but also hides a group whose name belongs to a built-in account.
func (d *Directory) checkVisible(r *groupspec.Spec, members, all []call.Account) (commonAccess, rollout.Problem) {
	if d.IsBuiltInName != nil && d.IsBuiltInName(r.Name) {
		return commonAccess{}, rollout.Problemf(reasoncode.NameConflict,
			"a built-in account has the same name; rename the group")
	}
	return checkGroup(r, members, all)
}

// Resolve returns the spec and the members of the named group. The spec is nil if there is no such group or the
// group is hidden from Clouddriver.
func (d *Directory) Resolve(name string) (r *groupspec.Spec, members []string, err error) {
	if r = d.FindSpec(name); r == nil {
		return nil, nil, nil
	}
	all, complete := d.Accounts.List()
	if !complete {
		// Fail instead of returning a partial member list, which would be mistaken for the whole group.
		return nil, nil, call.NotStarted(fmt.Errorf("group %q: the bridge has not loaded all accounts yet; nothing was changed", name))
	}
	selected := MembersOf(r, all)
	if _, problem := d.checkVisible(r, selected, all); problem.ReasonCode != "" {
		return nil, nil, nil
	}
	return r, AccountNames(selected), nil
}

// IsGroup reports whether commands for an account go to a group.
func (d *Directory) IsGroup(name string) bool {
	spec, _, err := d.Resolve(name)
	return spec != nil || err != nil // Only a group has an error.
}

// LookupFor returns the current values of a member. An account that no longer exists has no labels.
func (d *Directory) LookupFor(ctx context.Context, spec *groupspec.Spec, member string) substitution.Lookup {
	account, _ := d.Accounts.Find(ctx, member)
	return substitution.ForMember(spec, member, account.Labels)
}

// labelsOf returns the labels of each account, by name.
func labelsOf(members []call.Account) map[string]map[string]string {
	labels := make(map[string]map[string]string, len(members))
	for _, m := range members {
		labels[m.Declaration.GetName()] = m.Labels
	}
	return labels
}
