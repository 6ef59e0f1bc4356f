package console

// maxVisibleNames is the number of accounts that a list shows before the user expands it.
const maxVisibleNames = 12

// nameList is the data of the "names" template: a list of accounts that stays short for a large fleet.
type nameList struct {
	// Visible and Collapsed hold the names. OmittedCount counts the accounts whose names are not known.
	Visible, Collapsed []string
	OmittedCount       int
}

func newNameList(names []string) nameList {
	n := min(len(names), maxVisibleNames)
	return nameList{Visible: names[:n], Collapsed: names[n:]}
}

// Len returns the number of accounts.
func (l nameList) Len() int { return len(l.Visible) + len(l.Collapsed) + l.OmittedCount }
