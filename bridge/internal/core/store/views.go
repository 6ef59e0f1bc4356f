package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
)

// This file has queries that read the cache tables in the same way as Clouddriver does when it serves its API.

// LogicalIDFilter selects rows of applications or clusters, which Clouddriver calls logical types. An ID must start
// with Prefix. If Substring is set, the rest of the ID must contain it. Both comparisons ignore case.
type LogicalIDFilter struct {
	Table, Prefix, Substring string
	// Account selects the rows that this account wrote. Empty matches any account.
	Account string
	// AfterID is the last ID of the previous page. Only IDs that sort after it are selected. If it is empty, the list
	// starts at the first ID.
	AfterID string
	Limit   int
}

// LogicalIDs lists the distinct IDs that match filter, in the table's order. It uses the primary key. A missing table
// counts as empty.
func (s *Store) LogicalIDs(ctx context.Context, filter LogicalIDFilter) ([]string, error) {
	matches := s.pick("id LIKE ?", "id ILIKE ?")
	text, args := "SELECT DISTINCT id FROM "+quoteIdentifier(filter.Table)+" WHERE "+matches,
		[]any{likePrefix(filter.Prefix)}
	if filter.Substring != "" {
		text, args = text+" AND "+matches, append(args, likePrefix(filter.Prefix)+likePrefix(filter.Substring))
	}
	if filter.Account != "" {
		selector := s.newAccountSelector(filter.Table, filter.Account, "")
		text, args = text+" AND agent LIKE ?"+selector.condition, append(append(args, selector.pattern),
			selector.args...)
	}
	if filter.AfterID != "" {
		text, args = text+" AND id > ?", append(args, filter.AfterID)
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

// CachingAgentsByID returns the caching agents that wrote the rows with the given IDs.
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

// LinkedIDs lists the distinct IDs that the given ids link to. It returns only targets that have type relType and start
// with prefix. It stops once it has more than limit results, so that the caller can detect an incomplete list. A
// missing table counts as empty. The query uses the index rel_ids_type_idx.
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

// RowBody is the ID and body of a cached row.
type RowBody struct {
	ID   string
	Body []byte
	// UpdatedAt is when the row last changed, in Unix milliseconds.
	UpdatedAt int64
}

// RowBodies returns the rows with the given IDs, in no particular order. It uses the primary key. A missing table
// counts as empty.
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
