package substitution

import (
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
)

// This file keeps the values of a deploy, so that later changes to the group do not affect them.

// Snapshot holds the values that a rollout started with, so that later changes to the group or to labels do not affect
// the rollout. Its JSON is stored in the journal, so it lists each distinct value only once.
type Snapshot struct {
	// Members is sorted.
	Members    []string                  `json:"members,omitempty"`
	References map[string]snapshotColumn `json:"references,omitempty"`
}

// snapshotColumn holds the values of all members for one reference.
type snapshotColumn struct {
	Values []Value `json:"values"`
	// Indexes has an index into Values for each of Snapshot.Members, or -1 if the member has no value.
	Indexes []int `json:"indexes"`
}

// NewSnapshot records the value of each reference for each member.
func NewSnapshot(references, members []string, lookupFor func(member string) Lookup) *Snapshot {
	// Omit the account name, because it cannot change.
	references = slices.DeleteFunc(slices.Clone(references), func(r string) bool { return r == accountReference })
	if len(references) == 0 {
		return &Snapshot{}
	}
	s := &Snapshot{Members: slices.Sorted(slices.Values(members)), References: map[string]snapshotColumn{}}
	lookups := make([]Lookup, len(s.Members))
	for i, member := range s.Members {
		lookups[i] = lookupFor(member)
	}
	for _, reference := range references {
		var column snapshotColumn
		indexByValue := map[Value]int{}
		for _, lookup := range lookups {
			value, err := lookup(reference)
			index, found := indexByValue[value]
			switch {
			case err != nil:
				index = -1
			case !found:
				index = len(column.Values)
				indexByValue[value], column.Values = index, append(column.Values, value)
			}
			column.Indexes = append(column.Indexes, index)
		}
		s.References[reference] = column
	}
	return s
}

// Lookup returns a Lookup for the recorded values of a member. It calls current for a value that was not recorded.
func (s *Snapshot) Lookup(member string, current Lookup) Lookup {
	i, isMember := slices.BinarySearch(s.Members, member)
	return func(reference string) (Value, error) {
		if column, found := s.References[reference]; isMember && found && column.Indexes[i] >= 0 {
			return column.Values[column.Indexes[i]], nil
		}
		return current(reference)
	}
}

// Matches reports whether all members still have the recorded values.
func (s *Snapshot) Matches(lookupFor func(member string) Lookup) bool {
	current := NewSnapshot(slices.Collect(maps.Keys(s.References)), s.Members, lookupFor)
	return maps.EqualFunc(s.References, current.References, func(a, b snapshotColumn) bool {
		return slices.Equal(a.Values, b.Values) && slices.Equal(a.Indexes, b.Indexes)
	})
}

// Definitions holds the settings that determined the values of a deploy. Unlike a Snapshot, it also has the values of a
// member that joins later. Its JSON is stored in the desired state.
type Definitions struct {
	Values    groupspec.Values     `json:"values,omitempty"`
	Overrides []groupspec.Override `json:"overrides,omitempty"`
	// Names lists the values that the deploy used.
	Names []string `json:"names,omitempty"`
	// Labels has the labels of the members that missed the deploy.
	Labels map[string]map[string]string `json:"labels,omitempty"`
}

// NewDefinitions returns the settings of a group that determine the given references.
func NewDefinitions(spec *groupspec.Spec, references []string, labels map[string]map[string]string) *Definitions {
	d := &Definitions{}
	for _, reference := range references {
		if name, isValue := strings.CutPrefix(reference, valuePrefix); isValue {
			d.Names = append(d.Names, name)
		}
		if reference != accountReference {
			d.Labels = labels
		}
	}
	d.Values = d.selectValues(spec.Values)
	for _, o := range spec.Overrides {
		if o.Values = d.selectValues(o.Values); len(o.Values) > 0 {
			d.Overrides = append(d.Overrides, o)
		}
	}
	return d
}

func (d *Definitions) selectValues(all groupspec.Values) groupspec.Values {
	selected := maps.Clone(all)
	maps.DeleteFunc(selected, func(name string, _ any) bool { return !slices.Contains(d.Names, name) })
	return selected
}

// Lookup returns the values that the deploy had, or would have had, for a member with the given labels.
func (d *Definitions) Lookup(member string, labels map[string]string) Lookup {
	if deployed, found := d.Labels[member]; found {
		labels = deployed
	}
	return ForMember(&groupspec.Spec{Values: d.Values, Overrides: d.Overrides}, member, labels)
}

// FindNewOverride returns the name of a value that an override now sets differently for a member, or "".
func (d *Definitions) FindNewOverride(spec *groupspec.Spec, member string, labels map[string]string) string {
	current, lookup := spec.ValuesFor(member, labels), d.Lookup(member, labels)
	for _, name := range d.Names {
		if deployed, err := lookup(valuePrefix + name); current[name].IsOverride() &&
			(err != nil || deployed.Text != current[name].Text) {
			return name
		}
	}
	return ""
}
