package store

import (
	"context"
	"database/sql"
	"slices"
	"strings"
)

// eachRow runs a query and calls visit for each row.
func (s *Store) eachRow(ctx context.Context, query string, args []any, visit func(*sql.Rows) error) error {
	rows, err := s.db.QueryContext(ctx, query, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		if err := visit(rows); err != nil {
			return err
		}
	}
	return rows.Err()
}

// queryList runs a query and returns one item for each row. See scanList.
func queryList[T any](ctx context.Context, s *Store, query string, args []any, fields func(*T) []any) ([]T, error) {
	rows, err := s.db.QueryContext(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	return scanList(rows, fields)
}

// collectStrings returns the result of a query with one column.
func collectStrings(rows *sql.Rows, err error) ([]string, error) {
	if err != nil {
		return nil, err
	}
	return scanList(rows, func(text *string) []any { return []any{text} })
}

// scanList returns one item for each row, and closes rows. fields returns the destination of each column.
func scanList[T any](rows *sql.Rows, fields func(*T) []any) (list []T, err error) {
	defer rows.Close()
	for rows.Next() {
		var item T
		if err := rows.Scan(fields(&item)...); err != nil {
			return nil, err
		}
		list = append(list, item)
	}
	return list, rows.Err()
}

// scanMap maps the first column of each row to the second, and closes rows.
func scanMap[V any](rows *sql.Rows) (map[string]V, error) {
	defer rows.Close()
	values := map[string]V{}
	for rows.Next() {
		var key string
		var value V
		if err := rows.Scan(&key, &value); err != nil {
			return nil, err
		}
		values[key] = value
	}
	return values, rows.Err()
}

// inCondition returns the SQL condition that a column has one of n values. n must be positive.
func inCondition(column string, n int) string {
	return column + ` IN (` + strings.Repeat(",?", n)[1:] + `)`
}

// queryChanged returns the rows that changes selects by a key column. It calls query with the SQL condition of each
// batch of keys, and not at all if nothing has changed.
func queryChanged[T any](changes Changes, column string,
	query func(condition string, args []any) ([]T, error)) (list []T, err error) {
	if changes.All {
		return query(`TRUE`, nil)
	}
	for keys := range slices.Chunk(changes.Keys, maxStatementRows) {
		found, err := query(inCondition(column, len(keys)), toArgs(keys))
		if err != nil {
			return nil, err
		}
		list = append(list, found...)
	}
	return list, nil
}
