package store

import "strings"

// Cache rows are written with inline literals instead of placeholders. The driver would escape every double quote of a
// JSON body, byte by byte into a growing buffer, and the server would have to unescape them again.

// renderInline returns the statement's SQL for a table, with n list items as inline literals. It calls write to append
// each item. size is the approximate total size of the items, in bytes.
func (s statement) renderInline(table string, n, size int, write func(text *strings.Builder, i int)) string {
	prefix, suffix, _ := strings.Cut(strings.ReplaceAll(s.text, "{table}", quoteIdentifier(table)), "{list}")
	var text strings.Builder
	text.Grow(len(prefix) + size + len(suffix))
	text.WriteString(prefix)
	for i := range n {
		if i > 0 {
			text.WriteByte(',')
		}
		write(&text, i)
	}
	text.WriteString(suffix)
	return text.String()
}

// writeTuple writes a parenthesized tuple of values, followed by the database's current time.
func writeTuple(text *strings.Builder, values ...string) {
	text.WriteByte('(')
	finishTuple(text, values...)
}

// writeRowTuple writes the tuple of putRowsStmt.
func writeRowTuple(text *strings.Builder, row *Row) {
	text.WriteByte('(')
	if row.IndexValue == "" {
		text.WriteString("NULL")
	} else {
		writeLiteral(text, row.IndexValue)
	}
	text.WriteByte(',')
	finishTuple(text, row.ID, row.CachingAgent, row.BodyHash, row.Body)
}

func finishTuple(text *strings.Builder, values ...string) {
	for _, v := range values {
		writeLiteral(text, v)
		text.WriteByte(',')
	}
	text.WriteString(nowExpression + ")")
}

// writeLiteral writes value as a quoted SQL string. Only the single quote and the backslash need escaping, and no
// multibyte utf8mb4 character contains these bytes. Open ensures that connections use utf8mb4 and backslash escapes.
func writeLiteral(text *strings.Builder, value string) {
	text.WriteByte('\'')
	for {
		i := strings.IndexByte(value, '\'')
		part := value
		if i >= 0 {
			part = value[:i]
		}
		for {
			j := strings.IndexByte(part, '\\')
			if j < 0 {
				break
			}
			text.WriteString(part[:j])
			text.WriteString(`\\`)
			part = part[j+1:]
		}
		text.WriteString(part)
		if i < 0 {
			break
		}
		text.WriteString(`\'`)
		value = value[i+1:]
	}
	text.WriteByte('\'')
}
