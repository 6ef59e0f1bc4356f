package store

import "strings"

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
func (s AuditSearch) conditions() (conditions string, args []any) {
	escape := strings.NewReplacer("!", "!!", "%", "!%", "_", "!_").Replace
	conditions = "TRUE"
	if s.Actor != "" {
		conditions += " AND LOWER(actor) LIKE ? ESCAPE '!'"
		args = append(args, "%"+escape(strings.ToLower(s.Actor))+"%")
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
