package store

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/fairlead/fairlead/proto/cats"
)

// MarkerType is the cache type of the markers, with which bridges test Clouddriver's reads. Its table has one row for
// each bridge process, and belongs to no account.
const MarkerType cats.Type = "fairleadmarker"

// markerTTL is how long the marker of a stopped bridge is kept.
const markerTTL = time.Hour

var (
	updateMarkerStmt = statement{
		name: "update marker", indexName: "agent_body_hash_idx",
		text: `UPDATE {table} SET id = ?, body = ?, last_updated = ` + nowExpression + ` WHERE agent = ?`,
	}
	insertMarkerStmt = statement{
		name: "insert marker", indexName: "PRIMARY",
		text: `INSERT INTO {table} (id, body, agent, body_hash, last_updated) VALUES (?, ?, ?, '', ` + nowExpression + `)`,
	}
	pruneMarkersStmt = statement{
		name: "prune markers", indexName: "resource_last_updated_idx",
		text: `DELETE FROM {table} WHERE last_updated < ` + nowExpression + ` - ?`,
	}
	existingTablesStmt = statement{
		name: "existing tables",
		text: `SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name IN ({list})`,
	}
)

// PutMarker replaces the ID and the body of the row that has the marker's CachingAgent. If there is no such row, it
// adds the marker, and deletes the markers of stopped bridges.
func (s *Store) PutMarker(ctx context.Context, table string, marker Row) error {
	args := []any{marker.ID, marker.Body, marker.CachingAgent}
	updated, err := execRowsAffected(ctx, s.db, updateMarkerStmt.render(table, "", 0), args...)
	if err != nil {
		return fmt.Errorf("cannot update %s: %w", table, err)
	}
	if updated > 0 {
		return nil
	}

	if _, err := s.db.ExecContext(ctx, pruneMarkersStmt.render(table, "", 0), markerTTL.Milliseconds()); err != nil {
		return fmt.Errorf("cannot delete from %s: %w", table, err)
	}
	if _, err := s.db.ExecContext(ctx, insertMarkerStmt.render(table, "", 0), args...); err != nil {
		return fmt.Errorf("cannot insert into %s: %w", table, err)
	}
	return nil
}

// ExistingTables returns the set of the named tables that exist, in lowercase, because a server can fold the names.
// names must not be empty.
func (s *Store) ExistingTables(ctx context.Context, names []string) (map[string]bool, error) {
	query := existingTablesStmt.render("", "?", len(names))
	found, err := collectStrings(s.db.QueryContext(ctx, query, toArgs(names)...))
	if err != nil {
		return nil, fmt.Errorf("cannot list cache tables: %w", err)
	}

	existing := map[string]bool{}
	for _, name := range found {
		existing[strings.ToLower(name)] = true
	}
	return existing, nil
}

// isMarkerTable also matches the table in which the plugin records the moved accounts, whose type has the same prefix.
func isMarkerTable(name string) bool { return strings.Contains(name, "_"+string(MarkerType)) }
