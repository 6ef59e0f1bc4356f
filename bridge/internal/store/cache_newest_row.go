package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
)

// NewestRow returns the row of a table that was written last. It sets only Row.ID and Row.CachingAgent, which are empty
// if the table is empty or missing. The query reads one entry of Clouddriver's resource_last_updated_idx.
func (s *Store) NewestRow(ctx context.Context, table string) (Row, error) {
	var r Row
	query := "SELECT id, agent FROM " + quoteIdentifier(table) + " ORDER BY last_updated DESC LIMIT 1"
	err := s.db.QueryRowContext(ctx, query).Scan(&r.ID, &r.CachingAgent)
	if err != nil && !errors.Is(err, sql.ErrNoRows) && !IsNoTable(err) {
		return Row{}, fmt.Errorf("cannot read the newest row of %s: %w", table, err)
	}
	return r, nil
}
