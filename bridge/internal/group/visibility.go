package group

import (
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// This file hides groups and rollouts from the users of the admin API who see only some accounts. Each is shown whole
// or not at all, because its reasons, diffs and counts describe all of its members.

type visibilityKey struct{}

// WithVisibility returns a context whose caller sees only the accounts that canView accepts.
func WithVisibility(ctx context.Context, canView func(account string) bool) context.Context {
	return context.WithValue(ctx, visibilityKey{}, canView)
}

// visibilityOf returns the function that WithVisibility has stored, and reports whether there is one.
func visibilityOf(ctx context.Context) (canView func(account string) bool, isLimited bool) {
	if canView, isLimited = ctx.Value(visibilityKey{}).(func(string) bool); isLimited {
		return canView, true
	}
	return func(string) bool { return true }, false
}

// Visibilities reports for each group whether it is visible to a user who sees the accounts that canView accepts.
func (g *Groups) Visibilities(canView func(account string) bool) map[string]bool {
	all, _ := g.Accounts.List()
	visibilities := map[string]bool{}
	for _, spec := range g.Specs() {
		visibilities[spec.Name] = isGroupVisible(&spec, all, canView)
	}
	return visibilities
}

// IsVisible reports whether the caller can see a group with the given definition.
func (g *Groups) IsVisible(ctx context.Context, spec *groupspec.Spec) bool {
	canView, isLimited := visibilityOf(ctx)
	if !isLimited {
		return true
	}
	all, _ := g.Accounts.List()
	return isGroupVisible(spec, all, canView)
}

// isGroupVisible reports whether the user's patterns cover a group, or the group has members and neither selects nor
// names a hidden account.
func isGroupVisible(spec *groupspec.Spec, all []call.Account, canView func(string) bool) bool {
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
	hasMembers := false
	for i := range all {
		name, isSelected := all[i].Declaration.GetName(), isMember(spec, &all[i])
		if (isSelected || slices.Contains(names, name)) && !canView(name) {
			return false
		}
		hasMembers = hasMembers || isSelected
	}
	return hasMembers
}

// CanViewMembers reports whether the caller sees every account that a rollout included. The group's current members
// can differ.
func CanViewMembers(ctx context.Context, members []rollout.Member) bool {
	canView, isLimited := visibilityOf(ctx)
	return !isLimited ||
		len(members) > 0 && !slices.ContainsFunc(members, func(m rollout.Member) bool { return !canView(m.Name) })
}

// visibleGroups returns the groups whose rollouts the caller can see, or nil if the caller sees everything.
func (g *Groups) visibleGroups(ctx context.Context) *store.AccountSet {
	canView, isLimited := visibilityOf(ctx)
	if !isLimited {
		return nil
	}
	set := &store.AccountSet{}
	for name, isVisible := range g.Visibilities(canView) {
		if isVisible {
			set.Names = append(set.Names, name)
		}
	}
	return set
}

// isRolloutVisible reports whether the caller can see a rollout's group and members.
func (g *Groups) isRolloutVisible(ctx context.Context, row store.Rollout) bool {
	if _, isLimited := visibilityOf(ctx); !isLimited {
		return true
	}
	spec := g.findSpec(row.Group)
	if spec == nil || !g.IsVisible(ctx, spec) {
		return false
	}
	row.EncryptedDetail = nil
	r, err := g.decodeRecord(ctx, row)
	return err == nil && CanViewMembers(ctx, r.state.Members)
}

// listVisibleRollouts is like HistoryStore.RolloutHistory, but skips the rollouts that the caller cannot see.
func (g *Groups) listVisibleRollouts(ctx context.Context, filter store.RolloutFilter,
	limit int) (list []store.Rollout, err error) {
	filter.Groups = g.visibleGroups(ctx)
	for {
		rows, err := g.History.RolloutHistory(ctx, filter, limit)
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			if filter.Before = &row; g.isRolloutVisible(ctx, row) {
				list = append(list, row)
			}
		}
		if len(list) >= limit || len(rows) < limit {
			return list[:min(len(list), limit)], nil
		}
	}
}
