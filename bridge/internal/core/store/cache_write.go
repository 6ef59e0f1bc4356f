package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
)

// Row is a row of a table of Clouddriver's cache.
type Row struct {
	ID           string
	CachingAgent string
	// BodyHash is the SHA-256 of Body, in lowercase hex.
	BodyHash string
	Body     string
	// IndexValue is the application column of a new row. An empty value is stored as NULL.
	IndexValue string
}

// Link is a row of a _rel table of Clouddriver's cache.
type Link struct {
	UUID     string
	ID       string
	RelID    string
	RelAgent string
	RelType  string
}

// TableChange holds the changes of one transaction to a row table and its link table.
type TableChange struct {
	// RowTable and LinkTable are the table names. The name of an unused table may be empty.
	RowTable  string
	LinkTable string

	RowsToPut         []Row
	RowsToDelete      []Row // only ID and CachingAgent are used
	LinksToPut        []Link
	LinkUUIDsToDelete []string // the UUIDs of the links to delete
	// Revisions lists the parts of the cache that the changes affect. It may have duplicates.
	Revisions []RevisionKey
	// IDsMayCollide is true if MySQL's collation may treat distinct IDs of this type as equal. Rows that cannot be
	// stored for that reason are reported in CacheWriteResult.CollidedRows.
	IDsMayCollide bool
	// EvictedByClouddriver is true if Clouddriver's cache eviction deletes rows from this table regardless of who wrote
	// them. Writes must then lock rows in the same order as the eviction.
	EvictedByClouddriver bool
}

// CacheWriteResult is the result of a committed WriteCache transaction.
type CacheWriteResult struct {
	// FencedAccounts is the set of accounts that were skipped because their fence has a different holder or epoch.
	FencedAccounts map[string]bool
	// CollidedRows lists the rows that were not stored because MySQL's collation treats their ID as equal to an
	// existing ID.
	CollidedRows []Row
	// DeletedCount is the number of deleted rows and links.
	DeletedCount int
	// SkippedRows and SkippedLinks count the rows and links that were already stored unchanged. They are lower bounds,
	// because they are derived from the number of affected rows, in which the server counts an updated row twice.
	SkippedRows, SkippedLinks int
}

// These limits keep each SQL statement far below the server's max_allowed_packet.
const (
	maxStatementRows  = 200
	maxStatementBytes = 2 << 20
	rowOverheadBytes  = 256 // approximate size of a row without its body
)

// WriteCache writes to Clouddriver's tables in one transaction. It first locks the fences, which must be sorted by
// account, and keeps them locked until the commit. It then calls the changes function with the set of accounts whose
// fence no longer matches. That function must omit the changes of those accounts.
//
// The tables must exist. If the error satisfies IsNoTable, call EnsureTables to recreate the missing table. The caller
// must retry if the error satisfies IsConflict.
func (s *Store) WriteCache(ctx context.Context, fences []Fence,
	changes func(fenced map[string]bool) []TableChange) (CacheWriteResult, error) {
	var result CacheWriteResult
	write := func(tx *sql.Tx) error {
		fenced, err := lockFences(ctx, tx, fences)
		if err != nil {
			return err
		}
		result = CacheWriteResult{FencedAccounts: fenced}
		tables := changes(fenced)
		slices.SortFunc(tables, func(a, b TableChange) int {
			return strings.Compare(a.RowTable+a.LinkTable, b.RowTable+b.LinkTable)
		})
		var revisions []RevisionKey
		for i := range tables {
			revisions = append(revisions, tables[i].Revisions...)
			if err := s.applyTableChange(ctx, tx, &tables[i], &result); err != nil {
				return err
			}
		}
		return updateRevisions(ctx, tx, revisions)
	}
	err := retryDuringEviction(ctx, func() error { return s.runTransaction(ctx, write) })
	return result, err
}

func (s *Store) applyTableChange(ctx context.Context, tx *sql.Tx, t *TableChange, result *CacheWriteResult) error {
	if s.isPostgres() {
		return applyPostgresTableChange(ctx, tx, t, result)
	}
	if err := applyRowChanges(ctx, tx, t, s.isMySQL.Load(), result); err != nil {
		return fmt.Errorf("cannot write %s: %w", t.RowTable, err)
	}
	if err := deleteCacheLinks(ctx, tx, t, result); err != nil {
		return fmt.Errorf("cannot delete from %s: %w", t.LinkTable, err)
	}
	if err := putCacheLinks(ctx, tx, t, result); err != nil {
		return fmt.Errorf("cannot write %s: %w", t.LinkTable, err)
	}
	return nil
}

// applyRowChanges deletes and upserts rows in primary key order.
//
// If t.EvictedByClouddriver is set, it interleaves deletes and upserts, so that all rows are locked in a single pass.
// Clouddriver's eviction (SqlCache.evictAll) scans the same primary key and may wait for a row. While it waits, it
// keeps locks on all rows that it has passed, including deleted rows that are not yet purged. Any other order would
// deadlock with the eviction, and Clouddriver's statement would fail.
func applyRowChanges(ctx context.Context, tx *sql.Tx, t *TableChange, lockFirst bool, result *CacheWriteResult) error {
	slices.SortFunc(t.RowsToPut, compareRows)
	slices.SortFunc(t.RowsToDelete, compareRows)
	if t.EvictedByClouddriver && lockFirst {
		if err := lockCacheRows(ctx, tx, t.RowTable,
			slices.SortedFunc(slices.Values(slices.Concat(t.RowsToPut, t.RowsToDelete)),
				compareRows)); err != nil {
			return err
		}
	}
	put, remove := t.RowsToPut, t.RowsToDelete
	for len(put)+len(remove) > 0 {
		deletes, puts := len(remove), len(put)
		if t.EvictedByClouddriver {
			deletes, puts = nextBatchSizes(remove, put)
		}
		// Delete first, because a deleted ID may be replaced by an ID that is equal under the collation.
		if err := deleteCacheRows(ctx, tx, t.RowTable, remove[:deletes], result); err != nil {
			return err
		}
		if err := putCacheRows(ctx, tx, t.RowTable, put[:puts], result); err != nil {
			return err
		}
		remove, put = remove[deletes:], put[puts:]
	}
	if !t.IDsMayCollide {
		return nil
	}
	return forEachAgentBatch(t.RowsToPut, func(agent string, rows []Row) error {
		collided, err := findMissingRows(ctx, tx, t.RowTable, agent, rows)
		result.CollidedRows = append(result.CollidedRows, collided...)
		return err
	})
}

// nextBatchSizes returns how many rows to delete next and how many to upsert after that, so that both sorted lists are
// applied in one primary key order. If a delete and an upsert have equal keys under the collation, the delete comes
// first. Otherwise the upsert would match the old row.
func nextBatchSizes(remove, put []Row) (deletes, puts int) {
	for deletes < len(remove) && (len(put) == 0 || comparePrimaryKeys(remove[deletes], put[0]) <= 0) {
		deletes++
	}
	for puts < len(put) && (deletes == len(remove) || comparePrimaryKeys(put[puts], remove[deletes]) < 0) {
		puts++
	}
	return deletes, puts
}

// lockCacheRows locks those of the given rows that exist. It waits for any transaction that is about to delete them.
//
// On MySQL, this locking read must precede an upsert, so that the upsert never waits. If an upsert waits for a row that
// is then purged, its lock becomes a gap lock, even at READ COMMITTED. Two upserts that waited for adjacent rows then
// block each other's inserts. A locking read leaves no gap lock.
//
// On MariaDB, the locking read would be harmful. Clouddriver's evictions keep their locks on deleted rows there, and
// would wait for the rows that were locked in advance.
func lockCacheRows(ctx context.Context, tx *sql.Tx, table string, rows []Row) error {
	for part := range slices.Chunk(rows, maxStatementRows) {
		if _, err := collectStrings(tx.QueryContext(ctx, lockRowsStmt.render(table, "SELECT ?,?", len(part)),
			primaryKeyArgs(part)...)); err != nil {
			return err
		}
	}
	return nil
}

// primaryKeyArgs returns the primary keys of rows as statement arguments.
func primaryKeyArgs(rows []Row) []any {
	args := make([]any, 0, 2*len(rows))
	for _, r := range rows {
		args = append(args, r.ID, r.CachingAgent)
	}
	return args
}

func putCacheRows(ctx context.Context, tx *sql.Tx, table string, rows []Row, result *CacheWriteResult) error {
	for len(rows) > 0 {
		n, size := 0, 0
		for n < len(rows) && n < maxStatementRows && (n == 0 || size+len(rows[n].Body) <= maxStatementBytes) {
			size += len(rows[n].Body)
			n++
		}
		text := putRowsStmt.renderInline(table, n, size+n*rowOverheadBytes, func(text *strings.Builder, i int) {
			writeRowTuple(text, &rows[i])
		})
		unchanged, err := upsertAndCountUnchanged(ctx, tx, text, n)
		if err != nil {
			return err
		}
		result.SkippedRows += unchanged
		rows = rows[n:]
	}
	return nil
}

// findMissingRows returns the given rows that were not stored. A row counts as stored only if the table has a row with
// byte-identical ID and agent columns.
func findMissingRows(ctx context.Context, tx *sql.Tx, table, agent string, rows []Row) ([]Row, error) {
	args := make([]any, 0, len(rows)+2)
	args = append(args, agent, agent)
	for _, r := range rows {
		args = append(args, r.ID)
	}
	ids, err := collectStrings(tx.QueryContext(ctx, existingRowsStmt.render(table, "?", len(rows)), args...))
	if err != nil {
		return nil, err
	}
	existing := make(map[string]bool, len(ids))
	for _, id := range ids {
		existing[id] = true
	}
	var missing []Row
	for _, r := range rows {
		if !existing[r.ID] {
			missing = append(missing, r)
		}
	}
	return missing, nil
}

func deleteCacheRows(ctx context.Context, tx *sql.Tx, table string, rows []Row, result *CacheWriteResult) error {
	for part := range slices.Chunk(rows, maxStatementRows) {
		n, err := execRowsAffected(ctx, tx, deleteRowsStmt.render(table, "SELECT ?,?", len(part)),
			primaryKeyArgs(part)...)
		if err != nil {
			return err
		}
		result.DeletedCount += n
	}
	return nil
}

// forEachAgentBatch calls f with batches of rows that have the same agent and fit in one statement.
func forEachAgentBatch(rows []Row, f func(agent string, rows []Row) error) error {
	sorted := slices.SortedFunc(slices.Values(rows), func(a, b Row) int {
		if c := strings.Compare(a.CachingAgent, b.CachingAgent); c != 0 {
			return c
		}
		return strings.Compare(a.ID, b.ID)
	})
	for len(sorted) > 0 {
		n := 1
		for n < len(sorted) && n < maxStatementRows && sorted[n].CachingAgent == sorted[0].CachingAgent {
			n++
		}
		if err := f(sorted[0].CachingAgent, sorted[:n]); err != nil {
			return err
		}
		sorted = sorted[n:]
	}
	return nil
}

// upsertAndCountUnchanged runs an upsert of n rows and returns a lower bound of the number of unchanged rows. The
// server counts an inserted row once and an updated row twice.
func upsertAndCountUnchanged(ctx context.Context, tx *sql.Tx, text string, n int) (unchanged int, err error) {
	changed, err := execRowsAffected(ctx, tx, text)
	return max(n-changed, 0), err
}

func putCacheLinks(ctx context.Context, tx *sql.Tx, t *TableChange, result *CacheWriteResult) error {
	slices.SortFunc(t.LinksToPut, func(a, b Link) int { return strings.Compare(a.UUID, b.UUID) })
	for part := range slices.Chunk(t.LinksToPut, maxStatementRows) {
		text := putLinksStmt.renderInline(t.LinkTable, len(part), 2*len(part)*rowOverheadBytes,
			func(text *strings.Builder, i int) {
				writeTuple(text, part[i].UUID, part[i].ID, part[i].RelID, part[i].RelAgent, part[i].RelType)
			})
		unchanged, err := upsertAndCountUnchanged(ctx, tx, text, len(part))
		if err != nil {
			return err
		}
		result.SkippedLinks += unchanged
	}
	return nil
}

func deleteCacheLinks(ctx context.Context, tx *sql.Tx, t *TableChange, result *CacheWriteResult) error {
	slices.Sort(t.LinkUUIDsToDelete)
	for part := range slices.Chunk(t.LinkUUIDsToDelete, maxStatementRows) {
		n, err := execRowsAffected(ctx, tx, deleteLinksStmt.render(t.LinkTable, "SELECT ?", len(part)), toArgs(part)...)
		if err != nil {
			return err
		}
		result.DeletedCount += n
	}
	return nil
}

// EnsureTables creates missing tables from Clouddriver's templates. Names that end in "_rel" are link tables. It
// returns ErrNoTable until Clouddriver has finished migrating the templates.
func (s *Store) EnsureTables(ctx context.Context, names ...string) error {
	for _, name := range names {
		template := rowTemplateTable
		if strings.HasSuffix(name, "_rel") {
			template = linkTemplateTable
		}
		// Check first, so that a database user without the CREATE privilege can write to existing tables.
		_, err := s.db.ExecContext(ctx, "SELECT 1 FROM "+quoteIdentifier(name)+" LIMIT 0")
		if IsNoTable(err) {
			if err = s.checkTemplates(ctx); err == nil {
				err = s.createTable(ctx, name, template)
			} else if IsNoTable(err) {
				err = fmt.Errorf("%w; %s", err, redisCacheFix)
			}
		}
		if err != nil {
			return fmt.Errorf("cannot create table %s: %w", name, err)
		}
	}
	return nil
}

func (s *Store) createTable(ctx context.Context, name, template string) error {
	if s.isPostgres() {
		return s.createPostgresTable(ctx, name, template)
	}
	_, err := s.db.ExecContext(ctx, "CREATE TABLE IF NOT EXISTS "+quoteIdentifier(name)+" LIKE "+
		quoteIdentifier(template))
	return err
}

// HasTable reports whether at least one of the named tables exists.
func (s *Store) HasTable(ctx context.Context, names ...string) (bool, error) {
	for _, name := range names {
		_, err := s.db.ExecContext(ctx, "SELECT 1 FROM "+quoteIdentifier(name)+" LIMIT 0")
		if err == nil {
			return true, nil
		}
		if !IsNoTable(err) {
			return false, fmt.Errorf("cannot check for table %s: %w", name, err)
		}
	}
	return false, nil
}

func toArgs[T any](list []T) []any {
	out := make([]any, len(list))
	for i, v := range list {
		out[i] = v
	}
	return out
}
