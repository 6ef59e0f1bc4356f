package registry

import (
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/groupspec"
	"github.com/fairlead/fairlead/internal/glob"
)

// DefinitionPreview describes a group as it would be with another definition.
type DefinitionPreview struct {
	State

	// Added and Removed list the accounts that would join and leave the group, sorted by name.
	Added, Removed []string
	// Warnings lists likely mistakes in the definition.
	Warnings []string
}

// PreviewDefinition compares a spec with the current group of the same name, if there is one.
func (in Inspector) PreviewDefinition(visible Visibility, spec *groupspec.Spec) (DefinitionPreview, error) {
	all, complete := in.Directory.Accounts.List()
	if !complete {
		return DefinitionPreview{}, fmt.Errorf("group %q: the bridge has not loaded all accounts yet", spec.Name)
	}
	p := DefinitionPreview{State: State{Name: spec.Name}}
	_, p.HiddenProblem = in.Directory.visibleAccount(spec, all)
	p.setWaves(spec, MembersOf(spec, all), true)
	current := in.Directory.FindSpec(spec.Name)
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
		unmatchedPatterns("excluded pattern", spec.Except, names), spec.WaveWarnings(), in.valueWarnings(spec))
	return p, nil
}

// DefinitionWarnings returns the likely mistakes in the waves and values of a group.
func (in Inspector) DefinitionWarnings(name string) []string {
	spec := in.Directory.FindSpec(name)
	if spec == nil {
		return nil
	}
	return append(spec.WaveWarnings(), in.valueWarnings(spec)...)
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
