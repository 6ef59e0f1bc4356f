package registry

import (
	"cmp"
	"maps"
	"slices"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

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
