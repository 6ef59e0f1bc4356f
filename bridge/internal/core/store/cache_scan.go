package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strconv"
)

// This file has the queries that keep a bridge's inventory index up to date. They take no locks.

var (
	rowHashesStmt = statement{
		name: "hashes of rows", indexName: "agent_body_hash_idx", usesCoveringIndex: true,
		text: `SELECT id, agent, LEFT(body_hash, 16) FROM {table} WHERE agent IN ({list}) LIMIT ?`,
	}
	scanRowsStmt = statement{
		name: "rows by ID", indexName: "PRIMARY",
		text: `SELECT id, agent, LEFT(body_hash, 16), last_updated, body FROM {table} WHERE id IN ({list})`,
	}
)

// ScannedRow is a cached row with the first 64 bits of its stored hash. Hash is 0 if the stored hash is invalid.
type ScannedRow struct {
	RowBody
	CachingAgent string
	Hash         uint64
}

// ScanRowHashes calls visit for at most limit rows of the caching agents, without their Body and UpdatedAt. A missing
// table counts as empty.
func (s *Store) ScanRowHashes(ctx context.Context, table string, agents []string, limit int,
	visit func(ScannedRow)) error {
	err := s.eachRow(ctx, rowHashesStmt.render(table, "?", len(agents)), append(toArgs(agents), limit),
		func(rows *sql.Rows) error {
			var row ScannedRow
			var hash string
			if err := rows.Scan(&row.ID, &row.CachingAgent, &hash); err != nil {
				return err
			}
			row.Hash, _ = strconv.ParseUint(hash, 16, 64)
			visit(row)
			return nil
		})
	if err != nil && !IsNoTable(err) {
		return fmt.Errorf("cannot list rows of %s: %w", table, err)
	}
	return nil
}

// ScanRows calls visit for each row with one of the IDs. The body is valid only during the call. A missing table counts
// as empty.
func (s *Store) ScanRows(ctx context.Context, table string, ids []string, visit func(ScannedRow)) error {
	for part := range slices.Chunk(ids, maxStatementRows) {
		err := s.eachRow(ctx, scanRowsStmt.render(table, "?", len(part)), toArgs(part), func(rows *sql.Rows) error {
			var row ScannedRow
			var hash string
			var body sql.RawBytes
			if err := rows.Scan(&row.ID, &row.CachingAgent, &hash, &row.UpdatedAt, &body); err != nil {
				return err
			}
			row.Hash, _ = strconv.ParseUint(hash, 16, 64)
			row.Body = body
			visit(row)
			return nil
		})
		if err != nil && !IsNoTable(err) {
			return fmt.Errorf("cannot read rows of %s: %w", table, err)
		}
	}
	return nil
}
