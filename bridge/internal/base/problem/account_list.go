package problem

import "strings"

// accountSeparator is in no account's name.
const accountSeparator = "\x00"

// AccountList is an immutable list of account names. Unlike a slice, it keeps findings comparable, as the callers of
// bridge.DiagnoseOffline expect.
type AccountList struct{ joined string }

// NewAccountList returns a list of the given names.
func NewAccountList(names ...string) AccountList {
	return AccountList{joined: strings.Join(names, accountSeparator)}
}

// Names returns a copy of the names.
func (l AccountList) Names() []string {
	if l.joined == "" {
		return nil
	}
	return strings.Split(l.joined, accountSeparator)
}
