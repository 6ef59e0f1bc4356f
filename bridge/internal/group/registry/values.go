package registry

import (
	"cmp"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/groupspec"
)

// ValueList describes which members of a group get which values.
type ValueList struct {
	// Substitute is true if the group replaces placeholders.
	Substitute bool
	// Assignments is sorted by name, and then by first member.
	Assignments []ValueAssignment
	// Warnings describes the overrides that match no member, and the names that may be misspelled.
	Warnings []string
}

// ValueAssignment lists the members that get a value from the same setting.
type ValueAssignment struct {
	// MemberValue is the zero value if the members have no value for the name.
	groupspec.MemberValue

	Name    string
	Members []string
}

// ListValues returns the current values of a group's members.
func (in Inspector) ListValues(name string) (ValueList, error) {
	spec, _, err := in.Directory.RequireMembers(name, nil)
	if err != nil {
		return ValueList{}, err
	}
	labels, names := in.Directory.memberLabels(spec), spec.ValueNames()
	list := ValueList{Substitute: spec.Substitute,
		Warnings: append(spec.UnmatchedOverrides(labels), spec.ValuesWithoutDefault(labels)...)}
	type origin struct{ name, source string }
	indexes := map[origin]int{}
	for _, member := range slices.Sorted(maps.Keys(labels)) {
		values := spec.ValuesFor(member, labels[member])
		for _, valueName := range names {
			key := origin{valueName, values[valueName].Source}
			if _, found := indexes[key]; !found {
				indexes[key] = len(list.Assignments)
				list.Assignments = append(list.Assignments, ValueAssignment{Name: valueName,
					MemberValue: values[valueName]})
			}
			assignment := &list.Assignments[indexes[key]]
			assignment.Members = append(assignment.Members, member)
		}
	}
	slices.SortStableFunc(list.Assignments, func(a, b ValueAssignment) int { return cmp.Compare(a.Name, b.Name) })
	return list, nil
}

// valueWarnings returns the likely mistakes in the values of a group that do not fail every rollout.
func (in Inspector) valueWarnings(spec *groupspec.Spec) (warnings []string) {
	if len(spec.ValueNames()) == 0 {
		return nil
	}
	if !spec.Substitute {
		warnings = append(warnings, `the values are not used, because the group does not set "substitute: true"`)
	}
	if in.Directory.IsComplete() {
		warnings = append(warnings, spec.ValuesWithoutDefault(in.Directory.memberLabels(spec))...)
	}
	return warnings
}
