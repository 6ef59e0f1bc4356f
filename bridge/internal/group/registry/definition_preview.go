package registry

import (
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/groupspec"
	"github.com/fairlead/fairlead/internal/glob"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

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

// DefinitionWarnings returns the likely mistakes in the waves and values of a group that do not fail every rollout.
func (d *Directory) DefinitionWarnings(spec *groupspec.Spec) []string {
	warnings, hasValues := spec.WaveWarnings(), len(spec.ValueNames()) > 0
	if hasValues && !spec.Substitute {
		warnings = append(warnings, `the values are not used, because the group does not set "substitute: true"`)
	}
	if hasValues && d.IsComplete() {
		warnings = append(warnings, spec.ValuesWithoutDefault(labelsOf(d.Members(spec)))...)
	}
	return warnings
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
