package store

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// This file writes what the plugin's fast reads depend on. Package cache defines the slots and the index values.

// RevisionKey identifies a part of an account's cache that has its own revision.
type RevisionKey struct {
	Slot    int
	Account string
}

var putRevisionsStmt = statement{
	name: "put cache revisions", indexName: "PRIMARY",
	text: `INSERT INTO {table} (slot, account, revision) VALUES {list}
 ON DUPLICATE KEY UPDATE revision = VALUES(revision)`,
}

// updateRevisions gives each key a new revision. Revisions are random, because a counter would repeat its values after
// a database restore.
func updateRevisions(ctx context.Context, tx *sql.Tx, keys []RevisionKey) error {
	slices.SortFunc(keys, func(a, b RevisionKey) int {
		return cmp.Or(cmp.Compare(a.Slot, b.Slot), strings.Compare(a.Account, b.Account))
	})
	revision := rand.Int64()
	for part := range slices.Chunk(slices.Compact(keys), maxStatementRows) {
		args := make([]any, 0, 3*len(part))
		for _, key := range part {
			args = append(args, key.Slot, key.Account, revision)
		}
		text := putRevisionsStmt.render("fairlead_cache_revision", "(?,?,?)", len(part))
		if _, err := tx.ExecContext(ctx, text, args...); err != nil {
			return fmt.Errorf("cannot update cache revisions: %w", err)
		}
	}
	return nil
}

// DeleteRevisions deletes the revisions of a removed account, unless the account was attached again.
func (s *Store) DeleteRevisions(ctx context.Context, fence Fence) error {
	err := s.runTransactionWithRetry(ctx, func(tx *sql.Tx) error {
		if fenced, err := lockFences(ctx, tx, []Fence{fence}); err != nil || fenced[fence.Account] {
			return err
		}
		// No index starts with the account. Unlike a DELETE, this scan does not wait for the locks of other accounts.
		slots, err := collectStrings(tx.QueryContext(ctx,
			`SELECT slot FROM fairlead_cache_revision WHERE account = ?`, fence.Account))
		for i := 0; err == nil && i < len(slots); i++ {
			_, err = tx.ExecContext(ctx, `DELETE FROM fairlead_cache_revision WHERE slot = ? AND account = ?`,
				slots[i], fence.Account)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot delete the cache revisions of account %q: %w", fence.Account, err)
	}
	return nil
}

// TrackedFences returns the fences of those accounts whose writes update revisions. It uses the primary key.
func (s *Store) TrackedFences(ctx context.Context, accounts []string) (map[string]Fence, error) {
	query := statement{
		text: `SELECT account, epoch, holder FROM {table} WHERE tracked_epoch = epoch AND account IN ({list})`,
	}
	tracked := map[string]Fence{}
	for part := range slices.Chunk(accounts, maxStatementRows) {
		rows, err := s.db.QueryContext(ctx, query.render("fairlead_fence", "?", len(part)), toArgs(part)...)
		if err != nil {
			return nil, fmt.Errorf("cannot read account fences: %w", err)
		}
		fences, err := collectFences(rows)
		if err != nil {
			return nil, err
		}
		maps.Copy(tracked, fences)
	}
	return tracked, nil
}

// ScanUnindexedRows calls visit with the ID and caching agent of each row that has no value in the application column,
// until visit returns false. A missing table has no rows.
func (s *Store) ScanUnindexedRows(ctx context.Context, table string, visit func(Row) bool) error {
	rows, err := s.db.QueryContext(ctx, `SELECT id, agent FROM `+quoteIdentifier(table)+` WHERE application IS NULL`)
	if IsNoTable(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot read %s: %w", table, err)
	}
	defer rows.Close()
	for rows.Next() {
		var row Row
		if err := rows.Scan(&row.ID, &row.CachingAgent); err != nil || !visit(row) {
			return err
		}
	}
	return rows.Err()
}

// IndexRows stores the IndexValue of existing rows of one account, and updates the revision of a slot. It does nothing
// if the fence is outdated.
func (s *Store) IndexRows(ctx context.Context, fence Fence, slot int, table string, rows []Row) error {
	slices.SortFunc(rows, compareRows)
	for part := range slices.Chunk(rows, maxStatementRows) {
		err := s.runTransactionWithRetry(ctx, func(tx *sql.Tx) error {
			if fenced, err := lockFences(ctx, tx, []Fence{fence}); err != nil || fenced[fence.Account] {
				return err
			}
			text := `UPDATE ` + quoteIdentifier(table) + ` SET application = ? WHERE id = ? AND agent = ?`
			for _, row := range part {
				if _, err := tx.ExecContext(ctx, text, row.IndexValue, row.ID, row.CachingAgent); err != nil {
					return err
				}
			}
			return updateRevisions(ctx, tx, []RevisionKey{{slot, fence.Account}})
		})
		if err != nil {
			return fmt.Errorf("cannot index the rows of account %q in %s: %w", fence.Account, table, err)
		}
	}
	return nil
}

// postgresRevisionGrantsSQL returns the statements that let the readers of a table read revisions too. It names the
// table's grantees instead of their members, because a user with its own grant could no longer be dropped.
const postgresRevisionGrantsSQL = `SELECT format('GRANT SELECT ON fairlead_cache_revision TO %1$I;
 GRANT SELECT (account, epoch, tracked_epoch) ON fairlead_fence TO %1$I', reader)
 FROM (SELECT COALESCE(r.rolname, 'public') AS reader
 FROM pg_class c CROSS JOIN aclexplode(COALESCE(c.relacl, acldefault('r', c.relowner))) a
 LEFT JOIN pg_roles r ON r.oid = a.grantee WHERE c.oid = to_regclass(?) AND a.privilege_type = 'SELECT') AS readers
 WHERE NOT (has_table_privilege(reader, 'fairlead_cache_revision', 'SELECT')
 AND has_column_privilege(reader, 'fairlead_fence', 'tracked_epoch', 'SELECT'))`

// ShareRevisions lets the users that can read Clouddriver's cache read its revisions. Only PostgreSQL needs that,
// because MySQL's privileges usually cover the whole database.
func (s *Store) ShareRevisions(ctx context.Context) error {
	if !s.isPostgres() {
		return nil
	}
	grants, err := collectStrings(s.db.QueryContext(ctx, postgresRevisionGrantsSQL, rowTemplateTable))
	if err == nil && len(grants) > 0 {
		_, err = s.db.ExecContext(ctx, strings.Join(grants, "; "))
	}
	if err != nil {
		return fmt.Errorf("cannot let Clouddriver's database user read cache revisions: %w", err)
	}
	return nil
}
