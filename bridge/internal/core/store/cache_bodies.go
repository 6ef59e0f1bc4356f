package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
)

// ReadRowBodies calls found for each of the given rows that exists in a table, with exactly that ID and caching agent.
// The body is valid only during the call. A missing table counts as empty.
func (s *Store) ReadRowBodies(ctx context.Context, table string, rows []Row, found func(id string, body []byte)) error {
	for batch := range slices.Chunk(rows, maxStatementRows) {
		ids, agentByID := make([]any, len(batch)), make(map[string]string, len(batch))
		for i, r := range batch {
			ids[i], agentByID[r.ID] = r.ID, r.CachingAgent
		}
		err := s.eachRow(ctx, rowBodiesStmt.render(table, "?", len(batch)), ids, func(result *sql.Rows) error {
			var id, agent string
			var body sql.RawBytes
			err := result.Scan(&id, &agent, &body)
			// Compare the key again, because the server's collation ignores case.
			if want, requested := agentByID[id]; err == nil && requested && agent == want {
				found(id, body)
			}
			return err
		})
		if err != nil && !IsNoTable(err) {
			return fmt.Errorf("cannot read rows of %s: %w", table, err)
		}
	}
	return nil
}
