package builtin

import "slices"

// allNames is the element of Index.changedNames for a change that may affect any name.
const allNames = "*"

// TakeChangedNames returns the names whose reservations have changed since the last call. isFull is true if other names
// may be affected too. Only Options.OnChange may call it.
func (x *Index) TakeChangedNames() (names []string, isFull bool) {
	names = x.changedNames.Take()
	return names, len(names) == 0 || slices.Contains(names, allNames)
}
