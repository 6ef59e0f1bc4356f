package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
)

// This file writes Clouddriver's tables on PostgreSQL. Keys are compared exactly there, so rows never collide.

// The upserts skip an unchanged row, because an update always writes a new row version.
const (
	postgresLockRowsSQL = `SELECT 1 FROM {table} AS t JOIN unnest(?::text[], ?::text[]) AS k (id, agent)
 ON t.id = k.id AND t.agent = k.agent FOR UPDATE OF t NOWAIT`
	postgresDeleteRowsSQL = `DELETE FROM {table} AS t USING unnest(?::text[], ?::text[]) AS k (id, agent)
 WHERE t.id = k.id AND t.agent = k.agent`
	postgresPutRowsSQL = `INSERT INTO {table} AS t (id, agent, body_hash, body, application, last_updated)
 SELECT id, agent, body_hash, body, NULLIF(application, ''), (SELECT ` + nowExpression + `)
 FROM unnest(?::text[], ?::text[], ?::text[], ?::text[], ?::text[]) AS v (id, agent, body_hash, body, application)
 ON CONFLICT (id, agent) DO UPDATE SET body_hash = excluded.body_hash, body = excluded.body,
 last_updated = IF(t.body_hash = excluded.body_hash, t.last_updated, excluded.last_updated)
 WHERE t.body_hash <> excluded.body_hash OR t.body <> excluded.body`
	postgresDeleteLinksSQL = `DELETE FROM {table} WHERE uuid = ANY (?::text[])`
	postgresPutLinksSQL    = `INSERT INTO {table} AS t (uuid, id, rel_id, rel_agent, rel_type, last_updated)
 SELECT *, (SELECT ` + nowExpression + `) FROM unnest(?::text[], ?::text[], ?::text[], ?::text[], ?::text[])
 ON CONFLICT (uuid) DO UPDATE SET id = excluded.id, rel_id = excluded.rel_id, rel_agent = excluded.rel_agent,
 rel_type = excluded.rel_type WHERE (t.id, t.rel_id, t.rel_agent, t.rel_type)
 IS DISTINCT FROM (excluded.id, excluded.rel_id, excluded.rel_agent, excluded.rel_type)`
)

// errEvictionInProgress means that another transaction has locked a row that Clouddriver may be evicting.
var errEvictionInProgress = errors.New("a row is locked")

// applyPostgresTableChange is applyTableChange for PostgreSQL.
//
// Clouddriver's eviction locks rows in the order of its query plan, which is usually their physical order. No order of
// writes can match that, so the transaction locks all rows without waiting, and starts over if it cannot. It then
// never waits for an eviction that waits for it.
func applyPostgresTableChange(ctx context.Context, tx *sql.Tx, t *TableChange, result *CacheWriteResult) error {
	key := func(r Row) []string { return []string{r.ID, r.CachingAgent} }
	if t.EvictedByClouddriver {
		_, err := execColumns(ctx, tx, postgresLockRowsSQL, t.RowTable, slices.Concat(t.RowsToPut, t.RowsToDelete), key)
		if IsLockTimeout(err) {
			return fmt.Errorf("%w: %w", errEvictionInProgress, err)
		}
		if err != nil {
			return err
		}
	}
	deletedRows, err := execColumns(ctx, tx, postgresDeleteRowsSQL, t.RowTable, t.RowsToDelete, key)
	if err != nil {
		return err
	}
	putRows, err := execColumns(ctx, tx, postgresPutRowsSQL, t.RowTable, t.RowsToPut,
		func(r Row) []string { return []string{r.ID, r.CachingAgent, r.BodyHash, r.Body, r.IndexValue} })
	if err != nil {
		return err
	}
	deletedLinks, err := execColumns(ctx, tx, postgresDeleteLinksSQL, t.LinkTable, t.LinkUUIDsToDelete,
		func(uuid string) []string { return []string{uuid} })
	if err != nil {
		return err
	}
	putLinks, err := execColumns(ctx, tx, postgresPutLinksSQL, t.LinkTable, t.LinksToPut,
		func(l Link) []string { return []string{l.UUID, l.ID, l.RelID, l.RelAgent, l.RelType} })
	result.DeletedCount += deletedRows + deletedLinks
	result.SkippedRows += len(t.RowsToPut) - putRows
	result.SkippedLinks += len(t.LinksToPut) - putLinks
	return err
}

// execColumns runs a statement for batches of items, with one textArray for each of their values. It returns the number
// of affected rows.
func execColumns[T any](ctx context.Context, tx *sql.Tx, text, table string, items []T,
	values func(T) []string) (affected int, err error) {
	for len(items) > 0 {
		var columns []textArray
		for n, size := 0, 0; len(items) > 0 && n < maxStatementRows && size < maxStatementBytes; n++ {
			for i, value := range values(items[0]) {
				if n == 0 {
					columns = append(columns, make(textArray, 0, min(len(items), maxStatementRows)))
				}
				columns[i], size = append(columns[i], value), size+len(value)
			}
			items = items[1:]
		}
		n, err := execRowsAffected(ctx, tx, statement{text: text}.render(table, "", 0), toArgs(columns)...)
		if err != nil {
			return affected, fmt.Errorf("cannot write %s: %w", table, err)
		}
		affected += n
	}
	return affected, nil
}

// evictionWaitTimeout is how long a write waits for Clouddriver's evictions. It equals lockWaitSeconds.
const evictionWaitTimeout = 5 * time.Second

// retryDuringEviction calls f until it does not fail with errEvictionInProgress, or evictionWaitTimeout has passed.
func retryDuringEviction(ctx context.Context, f func() error) error {
	const minDelay, maxDelay = 2 * time.Millisecond, 250 * time.Millisecond
	for start, delay := time.Now(), minDelay; ; delay = min(2*delay, maxDelay) {
		err := f()
		if !errors.Is(err, errEvictionInProgress) || time.Since(start) > evictionWaitTimeout ||
			backoff.Sleep(ctx, delay) != nil {
			return err
		}
	}
}

// postgresGrantsSQL returns the statements that give a new table the privileges of its template.
const postgresGrantsSQL = `SELECT format('GRANT %s ON %I TO %s', string_agg(a.privilege_type, ', '), ?::text,
 IF(a.grantee = 0, 'PUBLIC', a.grantee::regrole::text))
 FROM pg_class c, aclexplode(COALESCE(c.relacl, acldefault('r', c.relowner))) a
 WHERE c.oid = to_regclass(?) GROUP BY a.grantee`

// postgresWriterGrantsSQL returns the statements that let Clouddriver write to a new table although its user can only
// read the template. That user is recognized by being able to create such a table itself. If every user may create
// tables, it must also be a role of the bridge's user, so that a reporting user stays read-only.
const postgresWriterGrantsSQL = `SELECT format('GRANT SELECT, INSERT, UPDATE, DELETE, TRUNCATE ON %I TO %I', ?::text,
 r.rolname) FROM pg_class c, pg_roles r WHERE c.oid = to_regclass(?) AND r.rolcanlogin
 AND has_table_privilege(r.oid, c.oid, 'SELECT') AND has_schema_privilege(r.oid, c.relnamespace, 'CREATE')
 AND NOT (has_table_privilege(r.oid, c.oid, 'INSERT') AND has_table_privilege(r.oid, c.oid, 'UPDATE')
 AND has_table_privilege(r.oid, c.oid, 'DELETE'))
 AND (NOT has_schema_privilege('public', c.relnamespace, 'CREATE') OR r.oid IN (SELECT roleid FROM pg_auth_members
 WHERE member = (SELECT oid FROM pg_roles WHERE rolname = current_user)))`

// createPostgresTable creates a cache table. Only its owner can use a new table, so Clouddriver's queries for all
// accounts would fail if the bridge has its own user. The table therefore gets the privileges of the template, and
// Clouddriver's user can write to it.
func (s *Store) createPostgresTable(ctx context.Context, name, template string) error {
	err := s.runTransaction(ctx, func(tx *sql.Tx) error {
		if _, err := tx.ExecContext(ctx, "CREATE TABLE "+quoteIdentifier(name)+" (LIKE "+quoteIdentifier(template)+
			" INCLUDING ALL)"); err != nil {
			return err
		}
		grants, err := collectStrings(tx.QueryContext(ctx, postgresGrantsSQL+" UNION ALL "+postgresWriterGrantsSQL,
			name, template, name, template))
		if err == nil {
			_, err = tx.ExecContext(ctx, strings.Join(grants, "; "))
		}
		return err
	})
	if isAlreadyExists(err) || isDuplicateKey(err) {
		// Another process has created the table, or an index with the same generated name.
		if exists, _ := s.tableExists(ctx, name); exists {
			return nil
		}
	}
	return err
}

// postgresDistinctSQL returns a query for the distinct values of an indexed column. It reads one index entry for each
// value, whereas SELECT DISTINCT would read all entries.
func postgresDistinctSQL(column string) string {
	return strings.ReplaceAll(`WITH RECURSIVE found AS (SELECT MIN({c}) AS v FROM {table}
 UNION ALL SELECT (SELECT MIN({c}) FROM {table} WHERE {c} > v) FROM found WHERE v IS NOT NULL)
 SELECT v FROM found WHERE v IS NOT NULL`, "{c}", column)
}

// postgresDigestSQL returns a query for the count and the unsigned XOR of a signed 64-bit hash.
func postgresDigestSQL(column, hash string) string {
	const twoTo64 = "18446744073709551616"
	return "SELECT " + column + ", COUNT(*), (bit_xor(" + hash + ") + " + twoTo64 + ") % " + twoTo64 +
		" FROM {table} WHERE " + column + " IN ({list}) GROUP BY 1"
}

// postgresRowHashExpression is the first 64 bits of body_hash. Invalid digits would fail the query for all accounts.
const postgresRowHashExpression = `IF(ltrim(left(body_hash, 16), '0123456789abcdef') = '',
 ('x' || left(body_hash, 16))::bit(64)::bigint, 0)`

// postgresLinkHashExpression returns the expression for the value of the last 12 of the 26 base 32 digits of uuid.
func postgresLinkHashExpression() string {
	var digits []string
	for i := range 12 {
		digits = append(digits, fmt.Sprintf(
			"((strpos('0123456789ABCDEFGHIJKLMNOPQRSTUV', substr(uuid, %d, 1)) - 1)::bigint << %d)", 26-i, 5*i))
	}
	return strings.Join(digits, " | ")
}

// postgresPrefixCondition returns a condition that lets the server find the caching agents with a prefix in an index.
// LIKE cannot use the index unless the database sorts by bytes. The range is too wide, so LIKE is still needed.
// In every collation, the name of a caching agent's class sorts before "zzzz".
func postgresPrefixCondition(column string) string {
	return column + " >= ? AND " + column + " < ? || 'zzzz'"
}
