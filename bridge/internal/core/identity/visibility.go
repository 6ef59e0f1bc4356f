package identity

import (
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/namespaces"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/glob"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Fleet provides the current accounts and groups.
type Fleet struct {
	// Accounts returns the accounts that agents have declared, and reports whether all of them are loaded.
	Accounts func() (declarations []*linkv1.Account, complete bool)
	// Groups reports for each group whether a user who sees the given accounts may see the group.
	Groups func(canView func(account string) bool) map[string]bool
}

// Visibility is the set of accounts and groups that a user can see during one request. The zero value is the empty set.
type Visibility struct {
	isUnlimited bool
	patterns    []string
	// known has the decision for each declared account and each hidden group. The patterns decide all other names.
	known map[string]bool
	// groups are the visible groups. They are not in known, because a group can have the name of a built-in or removed
	// account, whose resources and history must stay hidden.
	groups []string
	// limited has the declarations of the visible accounts that exclude some namespaces.
	limited map[string]*linkv1.Account
}

// Visibility returns what the user can see now, and reports whether that is known yet. It uses fleet only for a
// limited role.
func (i Identity) Visibility(fleet Fleet) (_ Visibility, isKnown bool) {
	if !i.Role.IsLimited() {
		return FullVisibility(), true
	}
	declarations, complete := fleet.Accounts()
	if !complete {
		return Visibility{}, false
	}
	v := Visibility{patterns: sortedUnion(i.Patterns, i.ReadAccess.Patterns), known: map[string]bool{},
		limited: map[string]*linkv1.Account{}}
	for _, d := range declarations {
		v.known[d.GetName()] = glob.MatchAny(v.patterns, d.GetName()) || i.ReadAccess.hasReadPermission(d)
		if v.known[d.GetName()] && namespaces.IsLimited(d) {
			v.limited[d.GetName()] = d
		}
	}
	for name, isVisible := range fleet.Groups(v.Includes) {
		if _, isAccount := v.known[name]; isVisible {
			v.groups = append(v.groups, name)
		} else if !isAccount {
			v.known[name] = false
		}
	}
	return v, true
}

// FullVisibility returns the set of all accounts and groups.
func FullVisibility() Visibility { return Visibility{isUnlimited: true} }

// IsLimited reports whether any account can be hidden.
func (v Visibility) IsLimited() bool { return !v.isUnlimited }

// Includes reports whether an account is visible. For a pattern, it reports whether one of the user's
// patterns covers that pattern.
func (v Visibility) Includes(name string) bool {
	if isVisible, found := v.known[name]; found {
		return isVisible
	}
	return v.isUnlimited || glob.MatchAny(v.patterns, name)
}

// Excludes is the opposite of Includes.
func (v Visibility) Excludes(name string) bool { return !v.Includes(name) }

// IncludesTarget reports whether the resource that a record names is in the namespaces of its account. target has the
// form "[VERB ]NAMESPACE/KIND NAME", as in the operation history and the audit log.
func (v Visibility) IncludesTarget(account, target string) bool {
	prefix, _, hasNamespace := strings.Cut(target, "/")
	excludesTarget := func(d *linkv1.Account) bool {
		return d != nil && (!hasNamespace || !namespaces.Allows(d, prefix[strings.LastIndex(prefix, " ")+1:]))
	}
	if slices.Contains(v.groups, account) { // The record does not list the members, so any account may be one.
		return !slices.ContainsFunc(slices.Collect(maps.Values(v.limited)), excludesTarget)
	}
	return !excludesTarget(v.limited[account])
}

// IncludesAll reports whether an object that concerns all the names or patterns is visible. An object without names
// concerns the whole installation.
func (v Visibility) IncludesAll(names []string) bool {
	return v.isUnlimited || len(names) > 0 && !slices.ContainsFunc(names, v.Excludes)
}

// Overlaps reports whether a setting for pattern affects a visible account or group.
func (v Visibility) Overlaps(pattern string) bool {
	for name, isVisible := range v.known {
		if isVisible && glob.Match(pattern, name) {
			return true
		}
	}
	return v.Includes(pattern) ||
		slices.ContainsFunc(v.groups, func(name string) bool { return glob.Match(pattern, name) })
}

// FilterAgent returns the visible accounts of an agent, and reports whether the agent itself is visible.
func (v Visibility) FilterAgent(accounts []string) (visible []string, isVisible bool) {
	visible = slices.DeleteFunc(slices.Clone(accounts), v.Excludes)
	return visible, v.isUnlimited || len(visible) > 0
}

// AccountSet returns the visible accounts for a database query, or nil if all accounts are visible.
func (v Visibility) AccountSet() *store.AccountSet {
	if v.isUnlimited {
		return nil
	}
	set := &store.AccountSet{Patterns: v.patterns}
	for name, isVisible := range v.known {
		switch matches := glob.MatchAny(v.patterns, name); {
		case isVisible && !matches:
			set.Names = append(set.Names, name)
		case matches && !isVisible:
			set.Except = append(set.Except, name)
		}
	}
	return set
}
