package store

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
)

// DigestQuery selects values of the agent column in a row table, or of the rel_agent column in a link table.
type DigestQuery struct {
	Table         string
	IsLinkTable   bool
	CachingAgents []string
}

// TableDigests returns the result of RowDigests or LinkDigests for each query, with one statement. The tables must
// exist.
func (s *Store) TableDigests(ctx context.Context, queries []DigestQuery) ([]map[string]Digest, error) {
	found := make([]map[string]Digest, len(queries))
	selects := make([]string, len(queries))
	var args []any
	for i, q := range queries {
		st := rowDigestsStmt
		if q.IsLinkTable {
			st = linkDigestsStmt
		}
		text := st.in(s.dialect).render(q.Table, "?", len(q.CachingAgents))
		selects[i] = strings.Replace(text, " FROM ", fmt.Sprintf(", %d FROM ", i), 1)
		args = append(args, toArgs(q.CachingAgents)...)
		found[i] = map[string]Digest{}
	}

	err := s.eachRow(ctx, strings.Join(selects, " UNION ALL "), args, func(rows *sql.Rows) error {
		var agent string
		var digest Digest
		var index int
		err := rows.Scan(&agent, &digest.Count, &digest.XOR, &index)
		found[index][agent] = digest
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("cannot compute the digests of the cache tables: %w", err)
	}
	return found, nil
}
