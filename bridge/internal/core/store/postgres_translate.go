package store

import (
	"database/sql/driver"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

// postgresNowExpression is the equivalent of nowExpression.
const postgresNowExpression = "CAST(floor(extract(epoch FROM statement_timestamp()) * 1000) AS bigint)"

// postgresSpellings replaces the expressions and clauses that PostgreSQL only spells differently, or does not need.
var postgresSpellings = strings.NewReplacer(
	nowExpression, postgresNowExpression,
	" AS SIGNED)", " AS bigint)",
	" DIV ", " / ",
	" LOCK IN SHARE MODE", " FOR SHARE",
	" FROM DUAL", "",
	"CRC32(", "hashtext(",
	"DATABASE()", "current_schema()",
	// PostgreSQL's information schema omits the tables on which the user has no privileges.
	"information_schema.tables", "(SELECT schemaname AS table_schema, tablename AS table_name FROM pg_tables) AS t",
	// PostgreSQL always compares exactly.
	" AS BINARY)", " AS text)",
	" BINARY id ", " id ",
)

var (
	indexHintPattern     = regexp.MustCompile(` FORCE INDEX \(\w+\)`)
	limitedDeletePattern = regexp.MustCompile(`(?s)^DELETE FROM (\S+)\s+(WHERE .* LIMIT \?)$`)
	insertPattern        = regexp.MustCompile("^INSERT INTO `?(\\w+)")
	newValuePattern      = regexp.MustCompile(`\bVALUES\((\w+)\)`)
	// noAssignmentPattern matches an assignment of a column to itself, if both groups are equal.
	noAssignmentPattern = regexp.MustCompile(`^\s*(\w+) = (?:\w+\.)?(\w+)$`)
)

// translate converts a statement from MySQL's dialect to PostgreSQL's. It supports only the constructs that this
// package uses, and passes PostgreSQL's own syntax through. Values are never part of the text.
//
// testEveryMethod runs every method of Store on PostgreSQL, and so finds a statement that needs more.
func translate(query string, args []driver.NamedValue) string {
	query = indexHintPattern.ReplaceAllString(postgresSpellings.Replace(query), "")
	// The lock makes the server check the condition again for a row that a concurrent transaction has changed.
	query = limitedDeletePattern.ReplaceAllString(query,
		"DELETE FROM $1 WHERE ctid = ANY (ARRAY(SELECT ctid FROM $1 $2 FOR UPDATE))")
	return translateTokens(translateUpsert(query), args)
}

// translateUpsert converts ON DUPLICATE KEY UPDATE for a conflict on the primary key. An assignment that reads the
// existing row must qualify the column with the table's name.
func translateUpsert(query string) string {
	insert, assignments, found := strings.Cut(query, "ON DUPLICATE KEY UPDATE")
	table := insertPattern.FindStringSubmatch(insert)
	if !found || table == nil {
		return query
	}
	if m := noAssignmentPattern.FindStringSubmatch(assignments); m != nil && m[1] == m[2] {
		return insert + "ON CONFLICT DO NOTHING"
	}
	return insert + "ON CONFLICT ON CONSTRAINT " + table[1] + "_pkey DO UPDATE SET" +
		newValuePattern.ReplaceAllString(assignments, "excluded.$1")
}

// translateTokens converts placeholders, quoted names, the column "user" and the function IF.
func translateTokens(query string, args []driver.NamedValue) string {
	var text strings.Builder
	// open has an entry for each open parenthesis. For a call of IF, it lists the text that replaces the remaining
	// commas and the closing parenthesis.
	var open [][]string
	for placeholders := 0; query != ""; {
		token := nextToken(query)
		query = query[len(token):]
		last := len(open) - 1
		switch {
		case token == "?":
			token = "$" + strconv.Itoa(placeholders+1)
			if placeholders < len(args) {
				token += castFor(args[placeholders].Value)
			}
			placeholders++
		case token[0] == '`':
			token = `"` + strings.ReplaceAll(strings.Trim(token, "`"), `"`, `""`) + `"`
		case token == "user": // Without quotes, it would be the name of the database user.
			token = `"user"`
		case token == "IF" && strings.HasPrefix(query, "("):
			token, query, open = "(CASE WHEN ", query[1:], append(open, []string{" THEN", " ELSE", " END)"})
		case token == "(":
			open = append(open, []string{")"})
		case token == "," && last >= 0 && len(open[last]) > 1:
			token, open[last] = open[last][0], open[last][1:]
		case token == ")" && last >= 0:
			token, open = open[last][0], open[:last]
		}
		text.WriteString(token)
	}
	return text.String()
}

// nextToken returns the quoted text, word or single byte at the start of query.
func nextToken(query string) string {
	if quote := query[0]; quote == '\'' || quote == '`' || quote == '"' {
		return query[:strings.IndexByte(query[1:], quote)+2]
	}
	end := strings.IndexFunc(query, func(r rune) bool {
		return r != '_' && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9')
	})
	if end < 0 {
		return query
	}
	return query[:max(end, 1)]
}

// castFor returns the cast that gives a placeholder the type of its value. Without it, the server would take a
// duration in "? < 0" for a 32-bit integer. Strings have no cast, so that they can also be JSON.
func castFor(value driver.Value) string {
	switch value.(type) {
	case int64:
		return "::bigint"
	case bool:
		return "::boolean"
	case []byte:
		return "::bytea"
	}
	return ""
}

// toPostgresText replaces NUL bytes and invalid UTF-8, which PostgreSQL rejects. Otherwise one error message from a
// cluster would fail a statement that also has the rows of other accounts.
func toPostgresText(text string) string {
	const replacement = string(utf8.RuneError)
	return strings.ReplaceAll(strings.ToValidUTF8(text, replacement), "\x00", replacement)
}
