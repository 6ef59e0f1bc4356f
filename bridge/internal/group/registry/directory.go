package registry

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/substitution"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// Directory knows the groups and their current members.
type Directory struct {
	// Accounts provides the ordinary accounts.
	Accounts call.Accounts
	// Specs returns the specs of all groups. The caller must trigger Accounts.Changed whenever the specs change.
	Specs func() []groupspec.Spec
	// IsBuiltInName reports whether a group's name belongs to one of Clouddriver's built-in accounts. It may be nil.
	IsBuiltInName func(name string) bool
	// Owners lists the identities that can join a group by label or zone.
	Owners OwnerSource
}

// Errors for a group or a member that does not exist.
var (
	ErrNoGroup  = errors.New("no such group")
	ErrNoMember = errors.New("not a member of group")
)

// ListGroups implements dispatch.Groups.
func (d *Directory) ListGroups() (visible []call.Account, hidden []string) {
	specs := d.Specs()
	if len(specs) == 0 {
		return nil, nil
	}

	all, _ := d.Accounts.List()
	for _, spec := range specs {
		if slices.ContainsFunc(all, func(a call.Account) bool { return a.Declaration.GetName() == spec.Name }) {
			continue // The account hides the group, and must stay listed.
		}
		account, problem := d.visibleAccount(&spec, all)
		if problem.ReasonCode != "" {
			hidden = append(hidden, spec.Name)
			continue
		}
		visible = append(visible, account)
	}
	return visible, hidden
}

// FindGroup implements dispatch.Groups.
func (d *Directory) FindGroup(name string) (call.Account, bool) {
	spec := d.FindSpec(name)
	if spec == nil {
		return call.Account{}, false
	}
	all, _ := d.Accounts.List()
	account, problem := d.visibleAccount(spec, all)
	return account, problem.ReasonCode == ""
}

// AccountNames returns the name of each account.
func AccountNames(members []call.Account) (names []string) {
	for _, m := range members {
		names = append(names, m.Declaration.GetName())
	}
	return names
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
		return nil, nil, call.NotStarted(fmt.Errorf(
			"group %q: the bridge has not loaded all accounts yet; this command was not started", name))
	}
	selected := MembersOf(r, all)
	if _, problem := d.checkVisible(r, selected, all); problem.ReasonCode != "" {
		return nil, nil, nil
	}
	return r, AccountNames(selected), nil
}

// RequireVisible is like Resolve, but returns ErrNoGroup instead of a nil spec.
func (d *Directory) RequireVisible(name string) (*groupspec.Spec, []string, error) {
	spec, members, err := d.Resolve(name)
	if err == nil && spec == nil {
		return nil, nil, fmt.Errorf("group %q: %w", name, ErrNoGroup)
	}
	return spec, members, err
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
