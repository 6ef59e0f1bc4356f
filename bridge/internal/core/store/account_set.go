package store

import (
	"strings"
)

// AccountSet selects the accounts that are in Names or match one of Patterns, and are not in Except. A nil set selects
// all accounts.
type AccountSet struct{ Names, Patterns, Except []string }

// condition returns an SQL expression that compares a case-sensitive column with the set, and its arguments.
func (s *AccountSet) condition(column string) (string, []any) {
	if s == nil {
		return "TRUE", nil
	}
	isIn := func(names []string) string {
		if len(names) == 0 {
			return "FALSE"
		}
		return column + " IN (" + strings.Repeat(",?", len(names))[1:] + ")"
	}
	included, args := isIn(s.Names), toArgs(s.Names)
	for _, pattern := range s.Patterns {
		included += " OR " + column + " LIKE ?"
		args = append(args, strings.ReplaceAll(strings.TrimSuffix(likePrefix(pattern), "%"), "*", "%"))
	}
	return "(" + included + ") AND NOT (" + isIn(s.Except) + ")", append(args, toArgs(s.Except)...)
}
