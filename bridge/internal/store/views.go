package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
)

// This file reads Clouddriver's tables as its views do.

// LogicalRows selects rows of applications or clusters. Prefix is what their ids begin with; Contains, unless it is
// empty, stands somewhere in them, whatever its case.
type LogicalIDFilter struct {
	Table, Prefix, Contains string
	// Account has written them; empty: any.
	Account string
	// After is the id that the one before the first has; empty: from the first.
	After string
	Limit int
}

// LogicalIDs lists the ids of rows, each once, in the table's order. It goes by the primary key. A missing table has
// none.
func (s *Store) LogicalIDs(ctx context.Context, filter LogicalIDFilter) ([]string, error) {
	text, args := "SELECT DISTINCT id FROM "+quoteIdentifier(filter.Table)+" WHERE id LIKE ?",
		[]any{likePrefix(filter.Prefix)}
	if filter.Contains != "" {
		text, args = text+" AND id LIKE ?", append(args, likePrefix(filter.Prefix)+likePrefix(filter.Contains))
	}
	if filter.Account != "" {
		text, args = text+" AND agent LIKE ?", append(args, likePrefix(filter.Account+"/"))
	}
	if filter.After != "" {
		text, args = text+" AND id > ?", append(args, filter.After)
	}
	list, err := collectStrings(s.db.QueryContext(ctx, text+" ORDER BY id LIMIT ?", append(args, filter.Limit)...))
	if IsNoTable(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot list IDs in %s: %w", filter.Table, err)
	}
	return list, nil
}

// Writers tells which agents have written the rows of some ids, by id.
func (s *Store) CachingAgentsByID(ctx context.Context, table string, ids []string) (map[string][]string, error) {
	writers := map[string][]string{}
	for part := range slices.Chunk(ids, maxStatementRows) {
		if err := s.eachRow(ctx, statement{text: `SELECT id, agent FROM {table} WHERE id IN ({list})`}.
			render(table, "?", len(part)), toArgs(part), func(rows *sql.Rows) error {
			var id, agent string
			err := rows.Scan(&id, &agent)
			writers[id] = append(writers[id], agent)
			return err
		}); err != nil {
			return nil, fmt.Errorf("cannot list caching agents in %s: %w", table, err)
		}
	}
	return writers, nil
}

// Linked lists ids of a type that begin with a prefix and that links of a table lead to from some ids, each once; it
// ends when it has more than limit. It goes by rel_ids_type_idx. A missing table has none.
func (s *Store) LinkedIDs(ctx context.Context, table string, ids []string, relType, prefix string, limit int) ([]string,
	error) {
	var list []string
	for part := range slices.Chunk(ids, maxStatementRows) {
		text := statement{text: `SELECT DISTINCT rel_id FROM {table} WHERE id IN ({list}) AND rel_type = ? AND rel_id LIKE ? ORDER BY rel_id LIMIT ?`}.
			render(table, "?", len(part))
		found, err := collectStrings(s.db.QueryContext(ctx, text,
			append(toArgs(part), relType, likePrefix(prefix), limit+1)...))
		if IsNoTable(err) {
			return nil, nil
		}
		if err != nil {
			return nil, fmt.Errorf("cannot read links in %s: %w", table, err)
		}
		if list = append(list, found...); len(list) > limit {
			break
		}
	}
	return list, nil
}

// Body is a row with its body.
type RowBody struct {
	ID   string
	Body []byte
	// Updated is when it changed last, in milliseconds since 1970.
	UpdatedAt int64
}

// Bodies reads rows by their ids, in no order (primary key). A missing table has none.
func (s *Store) RowBodies(ctx context.Context, table string, ids []string) (list []RowBody, err error) {
	for part := range slices.Chunk(ids, maxStatementRows) {
		err := s.eachRow(ctx, statement{text: `SELECT id, body, last_updated FROM {table} WHERE id IN ({list})`}.
			render(table, "?", len(part)), toArgs(part), func(rows *sql.Rows) error {
			var b RowBody
			err := rows.Scan(&b.ID, &b.Body, &b.UpdatedAt)
			list = append(list, b)
			return err
		})
		if IsNoTable(err) {
			return nil, nil
		}
		if err != nil {
			return nil, fmt.Errorf("cannot read rows of %s: %w", table, err)
		}
	}
	return list, nil
}
