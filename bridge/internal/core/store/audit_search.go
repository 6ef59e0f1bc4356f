package store

import (
	"strings"
	"unicode"
)

// AuditSearch selects audit log entries by who did what. The zero value matches all entries. No index serves these
// conditions, so they filter the rows that AuditEntries reads in ID order.
type AuditSearch struct {
	// Actor selects the entries whose actor contains this text, ignoring case.
	Actor string
	// ActionPrefix selects the entries whose action starts with this text.
	ActionPrefix string
	// FailedOnly selects the changes that failed or were denied.
	FailedOnly bool
}

// conditions returns an SQL expression for the search, and its arguments.
func (s AuditSearch) conditions(isPostgres bool) (conditions string, args []any) {
	escape := strings.NewReplacer("!", "!!", "%", "!%", "_", "!_").Replace
	conditions = "TRUE"
	switch pattern := "%" + escape(s.Actor) + "%"; {
	case s.Actor == "":
	case isPostgres:
		// LOWER and ILIKE fold only ASCII under the collation "C", which the column has and the database may have too.
		variants := caseVariants(s.Actor)
		conditions += " AND translate(actor, ?, ?) LIKE ? ESCAPE '!'"
		args = append(args, variants, strings.Map(foldCase, variants), strings.Map(foldCase, pattern))
	default:
		// The second condition finds the letters that the server and Go convert differently, such as ẞ.
		conditions += " AND (LOWER(actor) LIKE ? ESCAPE '!' OR actor LIKE ? ESCAPE '!')"
		args = append(args, strings.ToLower(pattern), pattern)
	}
	if s.ActionPrefix != "" {
		conditions += " AND action LIKE ? ESCAPE '!'"
		args = append(args, escape(s.ActionPrefix)+"%")
	}
	if s.FailedOnly {
		conditions += " AND outcome <> 'ok'"
	}
	return conditions, args
}

// foldCase returns the same rune for every case of a letter.
func foldCase(r rune) rune { return unicode.ToLower(unicode.ToUpper(r)) }

// caseVariants returns every case of the letters in text, each once.
func caseVariants(text string) string {
	var variants []rune
	seen := map[rune]bool{}
	for _, letter := range text {
		for _, r := range []rune{letter, foldCase(letter)} {
			for ; !seen[r]; r = unicode.SimpleFold(r) {
				seen[r], variants = true, append(variants, r)
			}
		}
	}
	return string(variants)
}
