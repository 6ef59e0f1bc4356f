package link

import (
	"cmp"
	"slices"
	"unique"
)

// comparisonTable holds the comparisons of one account, sorted by row group. A bridge holds hundreds of thousands of
// comparisons, so a table is one allocation, and all tables share their keys.
type comparisonTable []comparisonEntry

type comparisonEntry struct {
	key   unique.Handle[rowGroupKey]
	state groupComparison
}

func (t comparisonTable) search(key rowGroupKey) (index int, found bool) {
	return slices.BinarySearchFunc(t, key, func(entry comparisonEntry, wanted rowGroupKey) int {
		stored := entry.key.Value()
		return cmp.Or(cmp.Compare(stored.typ, wanted.typ), cmp.Compare(stored.relType, wanted.relType))
	})
}

// find returns the comparison of a row group, or nil. The result is valid until the next ensureComparison.
func (t comparisonTable) find(key rowGroupKey) *groupComparison {
	if i, found := t.search(key); found {
		return &t[i].state
	}
	return nil
}

// keys returns the sorted row groups.
func (t comparisonTable) keys() []rowGroupKey {
	keys := make([]rowGroupKey, len(t))
	for i, entry := range t {
		keys[i] = entry.key.Value()
	}
	return keys
}

// ensureComparison creates the comparison state of a row group if necessary. It returns false if the key has no type or
// the account has too many groups.
func (acc *bridgeAccount) ensureComparison(key rowGroupKey) bool {
	i, found := acc.comparisons.search(key)
	if found {
		return true
	}
	if key.typ == "" || len(acc.comparisons) >= maxRowGroupsPerAccount {
		return false
	}
	acc.comparisons = slices.Insert(acc.comparisons, i, comparisonEntry{key: unique.Make(key)})
	return true
}
