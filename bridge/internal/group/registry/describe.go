package registry

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// This file describes groups for the admin API.

// State lists the current members of a group, and whether Clouddriver can see the group.
type State struct {
	Name    string
	Members []string
	// Waves lists the waves that have members, in rollout order.
	Waves []*adminv1.Group_Wave
	// WaveProblem is why rollouts are rejected: the selectors of the waves or overrides do not fit the current members,
	// the group does not name its owners, or the members have no common role.
	WaveProblem rollout.Problem
	// HiddenProblem is why the group is hidden from Clouddriver. It is empty if the group is visible.
	HiddenProblem rollout.Problem
}

// ToProto returns the waves and problems of a group in the admin API's form.
func (s State) ToProto() *adminv1.Group {
	return &adminv1.Group{Name: s.Name, Waves: s.Waves,
		Problem: s.HiddenProblem.Reason, ProblemCode: string(s.HiddenProblem.ReasonCode),
		WaveProblem: s.WaveProblem.Reason, WaveProblemCode: string(s.WaveProblem.ReasonCode)}
}

// maxListedOverrides limits the unmatched overrides that one error names.
const maxListedOverrides = 5

// States returns the state of every group.
func (d *Directory) States() (states []State) {
	specs := d.Specs()
	if len(specs) == 0 {
		return nil
	}
	all, complete := d.Accounts.List()
	for _, r := range specs {
		states = append(states, d.newState(&r, all, complete))
	}
	return states
}

// State returns the state of one group.
func (d *Directory) State(spec *groupspec.Spec) State {
	all, complete := d.Accounts.List()
	return d.newState(spec, all, complete)
}

func (d *Directory) newState(spec *groupspec.Spec, all []call.Account, complete bool) State {
	members := MembersOf(spec, all)
	s := State{Name: spec.Name, Members: AccountNames(members)}
	if complete { // Report no problem before that, because accounts that are still loading may be members.
		_, s.HiddenProblem = d.checkVisible(spec, members, all)
	}
	assignment, err := AssignWaves(spec, members)
	switch {
	case !complete || len(members) == 0:
	case err != nil:
		s.WaveProblem = rollout.ProblemOf(err)
	default:
		s.WaveProblem = cmp.Or(d.OwnerProblem(spec), permissionProblem(members))
	}
	for _, wave := range assignment.Split(s.Members) {
		if len(s.Waves) == 0 {
			wave.Soak += spec.DefaultSoak(wave.Wave)
		}
		if len(wave.Members) > 0 {
			s.Waves = append(s.Waves, &adminv1.Group_Wave{Accounts: wave.Members,
				SoakMs: uint32(wave.Soak.Milliseconds()), MaxConcurrent: uint32(wave.MaxConcurrent)})
		}
	}
	return s
}

// Problems returns a message for each group that is hidden from Clouddriver.
func (d *Directory) Problems() (problems []string) {
	specs := d.Specs()
	if len(specs) == 0 {
		return nil
	}
	all, complete := d.Accounts.List()
	if !complete {
		return nil // Accounts that are still loading may be members.
	}
	for _, spec := range specs {
		if _, problem := d.checkVisible(&spec, MembersOf(&spec, all), all); problem.Reason != "" {
			problems = append(problems, fmt.Sprintf("group %q: %s", spec.Name, problem.Reason))
		}
	}
	return problems
}

// AssignWaves matches the wave selectors of a group against its members. It also returns an error if the selector of an
// override matches no member, because the members that it was meant for would get the wrong values.
func AssignWaves(spec *groupspec.Spec, members []call.Account) (groupspec.WaveAssignment, error) {
	labelsByMember := labelsOf(members)
	assignment, err := spec.AssignWaves(labelsByMember)
	if unmatched := spec.UnmatchedOverrides(labelsByMember); err == nil && len(unmatched) > 0 {
		err = errors.New(strings.Join(rollout.LimitReasons(unmatched, maxListedOverrides), "; "))
	}
	return assignment, reasoncode.UnmatchedSelector.Wrap(err)
}

// Preview compares a spec with the current group of the same name, if there is one.
func (d *Directory) Preview(visible Visibility, spec *groupspec.Spec) (*adminv1.PreviewGroupResponse, error) {
	all, complete := d.Accounts.List()
	if !complete {
		return nil, fmt.Errorf("group %q: the bridge has not loaded all accounts yet", spec.Name)
	}
	p := &adminv1.PreviewGroupResponse{Group: d.newState(spec, all, complete).ToProto()}
	current := d.FindSpec(spec.Name)
	for i := range all {
		name := all[i].Declaration.GetName()
		switch was, is := current != nil && IsMember(current, &all[i]), IsMember(spec, &all[i]); {
		case is && !was:
			p.Added = append(p.Added, name)
		case was && !is:
			p.Removed = append(p.Removed, name)
		}
	}
	slices.Sort(p.Added)
	slices.Sort(p.Removed)
	names := slices.DeleteFunc(AccountNames(all), func(name string) bool { return !visible.Includes(name) })
	p.Warnings = slices.Concat(unmatchedPatterns("pattern", spec.Accounts, names),
		unmatchedPatterns("excluded pattern", spec.Except, names), d.DefinitionWarnings(spec))
	return p, nil
}

// DefinitionWarnings returns the likely mistakes in the members, waves and values of a group that do not fail every
// rollout.
func (d *Directory) DefinitionWarnings(spec *groupspec.Spec) []string {
	warnings, hasValues := spec.WaveWarnings(), len(spec.ValueNames()) > 0
	if hasValues && !spec.Substitute {
		warnings = append(warnings, `the values are not used, because the group does not set "substitute: true"`)
	}
	if hasValues && d.Accounts.IsComplete() {
		warnings = append(warnings, spec.ValuesWithoutDefault(labelsOf(d.Members(spec)))...)
	}
	return append(warnings, sharedClusterWarnings(d.Members(spec))...)
}

// unmatchedPatterns returns warnings about the patterns that match no account. noun describes one pattern.
func unmatchedPatterns(noun string, patterns, accounts []string) []string {
	const maxListedPatterns = 5
	unmatched := slices.DeleteFunc(slices.Clone(patterns), func(pattern string) bool {
		return slices.ContainsFunc(accounts, func(name string) bool { return glob.Match(pattern, name) })
	})
	var warnings []string
	for i, pattern := range unmatched {
		if i == maxListedPatterns {
			return append(warnings, fmt.Sprintf("%d more %ss match no account", len(unmatched)-i, noun))
		}
		warnings = append(warnings, fmt.Sprintf("the %s %q matches no account", noun, pattern))
	}
	return warnings
}

// ListValues returns the current values of a group's members, sorted by name and then by first member. Members that get
// a value from the same setting share an entry.
func (d *Directory) ListValues(group string) (*adminv1.ListGroupValuesResponse, error) {
	spec, _, err := d.RequireMembers(group, nil)
	if err != nil {
		return nil, err
	}
	labels, names := labelsOf(d.Members(spec)), spec.ValueNames()
	list := &adminv1.ListGroupValuesResponse{Substitute: spec.Substitute,
		Warnings: append(spec.UnmatchedOverrides(labels), spec.ValuesWithoutDefault(labels)...)}
	type origin struct{ name, source string }
	type entry = adminv1.ListGroupValuesResponse_Value
	entries := map[origin]*entry{}
	for _, member := range slices.Sorted(maps.Keys(labels)) {
		values := spec.ValuesFor(member, labels[member])
		for _, name := range names {
			v, key := values[name], origin{name, values[name].Source}
			if entries[key] == nil {
				entries[key] = &entry{Name: name, Value: v.Text, Type: string(v.Type), Source: v.Source}
				list.Values = append(list.Values, entries[key])
			}
			entries[key].Accounts = append(entries[key].Accounts, member)
		}
	}
	slices.SortStableFunc(list.Values, func(a, b *entry) int { return cmp.Compare(a.GetName(), b.GetName()) })
	return list, nil
}
