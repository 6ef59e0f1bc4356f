package registry

import (
	"slices"
	"sync"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
)

// This file hides groups and rollouts from the users of the admin API who see only some accounts. Each is shown whole
// or not at all, because its reasons, diffs and counts describe all of its members.

// Visibility is the set of accounts that a user sees.
type Visibility interface {
	// IsLimited is false for a user who sees all accounts.
	IsLimited() bool
	Includes(account string) bool
}

// Visibilities reports for each group whether it is visible to a user who sees the accounts that canView accepts.
func (d *Directory) Visibilities(canView func(account string) bool) map[string]bool {
	listAccounts := sync.OnceValues(d.Accounts.List)
	visibilities := map[string]bool{}
	for _, spec := range d.Specs() {
		visibilities[spec.Name] = isGroupVisible(&spec, listAccounts, canView)
	}
	return visibilities
}

// IsVisible reports whether the caller can see a group with the given definition.
func (d *Directory) IsVisible(visible Visibility, spec *groupspec.Spec) bool {
	if !visible.IsLimited() {
		return true
	}
	return isGroupVisible(spec, d.Accounts.List, visible.Includes)
}

// isGroupVisible reports whether the user's patterns cover a group, or the group has members and neither selects nor
// names a hidden account.
func isGroupVisible(spec *groupspec.Spec, listAccounts func() ([]call.Account, bool), canView func(string) bool) bool {
	names := append([]string{spec.Name}, spec.Accounts...)
	isCovered := len(spec.Accounts) > 0 && !slices.ContainsFunc(names, func(name string) bool { return !canView(name) })
	if isCovered {
		return true
	}
	names = append(names, spec.Except...)
	for _, wave := range spec.Waves {
		if wave.Selector != nil {
			names = append(names, wave.Selector.Accounts...)
		}
	}
	for _, override := range spec.Overrides {
		names = append(names, override.Accounts...)
	}
	all, _ := listAccounts()
	hasMembers := false
	for i := range all {
		name, isSelected := all[i].Declaration.GetName(), IsMember(spec, &all[i])
		if (isSelected || slices.Contains(names, name)) && !canView(name) {
			return false
		}
		hasMembers = hasMembers || isSelected
	}
	return hasMembers
}

// CanViewMembers reports whether the caller sees every account that a rollout included. The group's current members
// can differ.
func CanViewMembers(visible Visibility, members []rollout.Member) bool {
	return !visible.IsLimited() || len(members) > 0 &&
		!slices.ContainsFunc(members, func(m rollout.Member) bool { return !visible.Includes(m.Name) })
}

// VisibleGroups returns the groups whose rollouts the caller can see, or nil if the caller sees everything.
func (d *Directory) VisibleGroups(visible Visibility) *store.AccountSet {
	if !visible.IsLimited() {
		return nil
	}
	set := &store.AccountSet{}
	for name, isVisible := range d.Visibilities(visible.Includes) {
		if isVisible {
			set.Names = append(set.Names, name)
		}
	}
	return set
}
