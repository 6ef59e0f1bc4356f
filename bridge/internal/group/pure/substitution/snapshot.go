package substitution

import (
	"maps"
	"slices"
)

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
