package store

import (
	"context"
	"database/sql"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/proto/cats"
)

// Statements are written in MySQL's dialect, and MySQL and MariaDB receive them unchanged. On PostgreSQL, each
// connection passes them through translate, which handles the differences in spelling. A statement that must work
// differently there has a second text, which the caller selects with pick or statement.in.

// Dialect returns the kind of database, which also determines how Clouddriver names its tables and caching agents.
func (s *Store) Dialect() cats.Dialect { return s.dialect }

func (s *Store) isPostgres() bool { return s.dialect == cats.PostgreSQL }

// pick returns the SQL for the store's database.
func (s *Store) pick(mysql, postgres string) string {
	if s.isPostgres() {
		return postgres
	}
	return mysql
}

// existingRow returns the prefix with which an upsert reads a column of the existing row.
func (s *Store) existingRow(table string) string { return s.pick("", table+".") }

// in returns the statement with the text for a dialect.
func (s statement) in(dialect cats.Dialect) statement {
	if dialect == cats.PostgreSQL && s.postgresText != "" {
		s.text = s.postgresText
	}
	return s
}

// insertInOrder inserts one row whose generated column "id" exceeds that of every committed row, and returns the ID.
// The caller must retry the transaction after a conflict.
func (s *Store) insertInOrder(ctx context.Context, tx *sql.Tx, table, insert string, args ...any) (int64, error) {
	if s.isPostgres() {
		return s.insertInPostgresOrder(ctx, tx, table, insert, args)
	}
	result, err := tx.ExecContext(ctx, insert, args...)
	if err != nil {
		return 0, err
	}
	return result.LastInsertId()
}

// upsertable prepares the rows of a multi-row upsert. PostgreSQL rejects a statement that has a key twice, so only the
// last row of each key is kept there.
func upsertable[T any](s *Store, rows []T, key func(T) []string) []T {
	if !s.isPostgres() {
		return rows
	}
	seen, unique := make(map[string]bool, len(rows)), make([]T, 0, len(rows))
	for _, row := range slices.Backward(rows) {
		parts := key(row)
		for i := range parts {
			parts[i] = toPostgresText(parts[i])
		}
		if k := strings.Join(parts, "\x00"); !seen[k] {
			seen[k], unique = true, append(unique, row)
		}
	}
	slices.Reverse(unique)
	return unique
}
