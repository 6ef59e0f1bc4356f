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
	ID    string
	Agent string
	// Lower-case hex of the body's SHA-256.
	Hash string
	Body string
}

// Link is a row of a _rel table of Clouddriver's cache.
type Link struct {
	UUID     string
	ID       string
	RelID    string
	RelAgent string
	RelType  string
}

// TableChange is what a transaction does to one table of rows and to its table of links.
type TableChange struct {
	// Names of the two tables; a table that is not needed may be "".
	RowTable  string
	LinkTable string

	Put         []Row
	Delete      []Row // ID and Agent
	PutLinks    []Link
	DeleteLinks []string // UUIDs
	// Folds says that ids of this type may be equal under the collation although they differ. Rows that could not be
	// stored for that reason are then reported.
	MayCollide bool
	// Shared says that Clouddriver's own accounts delete rows of the type whoever wrote them.
	Shared bool
}

// CacheResult is what a committed cache transaction did.
type CacheResult struct {
	// Accounts that were left out, because their fence has another epoch.
	Fenced map[string]bool
	// Rows that were not stored: another id that is equal under the collation is there.
	Collided []Row
	// Rows and links that were deleted.
	Deleted int
	// Rows and links that were put and were there already as they are. The server counts a row that it changes twice: a
	// statement that changes rows too may hide as many of those that it skips.
	SkippedRows, SkippedLinks int
}

// Statements stay below these, far from any max_allowed_packet.
const (
	maxStatementRows  = 200
	maxStatementBytes = 2 << 20
	rowOverheadBytes  = 256 // bytes of a row besides its body, about
)

// WriteCache writes to Clouddriver's tables in one transaction. The fences, sorted by account, are held until the
// commit. changes is called with the accounts that are fenced out and returns what to do for the others.
//
// Tables must exist: IsNoTable tells that one has gone, EnsureTables brings it back. Whoever calls runs it again on
// IsConflict.
func (s *Store) WriteCache(ctx context.Context, fences []Fence,
	changes func(fenced map[string]bool) []TableChange) (CacheResult, error) {
	var result CacheResult
	err := s.runTransaction(ctx, func(tx *sql.Tx) error {
		fenced, err := lockFences(ctx, tx, fences)
		if err != nil {
			return err
		}
		result = CacheResult{Fenced: fenced}
		tables := changes(fenced)
		slices.SortFunc(tables, func(a, b TableChange) int {
			return strings.Compare(a.RowTable+a.LinkTable, b.RowTable+b.LinkTable)
		})
		for i := range tables {
			if err := applyTable(ctx, tx, &tables[i], s.isMySQL.Load(), &result); err != nil {
				return err
			}
		}
		return nil
	})
	return result, err
}

func applyTable(ctx context.Context, tx *sql.Tx, t *TableChange, lockFirst bool, result *CacheResult) error {
	if err := applyRows(ctx, tx, t, lockFirst, result); err != nil {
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

// applyRows deletes and puts rows in the order of the primary key.
//
// A row of a shared table may be waited for by Clouddriver's eviction (SqlCache.evictAll), which walks the primary key
// and holds what it has passed, rows that were deleted and not purged yet among them. There, deletions and puts are one
// pass in that same order: in any other one, it and a transaction of ours would wait for each other, and its statement
// would be the one to fail.
func applyRows(ctx context.Context, tx *sql.Tx, t *TableChange, lockFirst bool, result *CacheResult) error {
	slices.SortFunc(t.Put, compareRows)
	slices.SortFunc(t.Delete, compareRows)
	if t.Shared && lockFirst {
		if err := lockCacheRows(ctx, tx, t.RowTable, slices.SortedFunc(slices.Values(slices.Concat(t.Put, t.Delete)),
			compareRows)); err != nil {
			return err
		}
	}
	put, remove := t.Put, t.Delete
	for len(put)+len(remove) > 0 {
		deletes, puts := len(remove), len(put)
		if t.Shared {
			deletes, puts = nextRunLengths(remove, put)
		}
		// Deletions first: an id that goes may make room for one that is equal under the collation.
		if err := deleteCacheRows(ctx, tx, t.RowTable, remove[:deletes], result); err != nil {
			return err
		}
		if err := putCacheRows(ctx, tx, t.RowTable, put[:puts], result); err != nil {
			return err
		}
		remove, put = remove[deletes:], put[puts:]
	}
	if !t.MayCollide {
		return nil
	}
	return forEachAgentBatch(t.Put, func(agent string, rows []Row) error {
		collided, err := missingRows(ctx, tx, t.RowTable, agent, rows)
		result.Collided = append(result.Collided, collided...)
		return err
	})
}

// nextRuns tells how many deletions come before the first put, and then how many puts before the next deletion. A row
// that goes to make room for one that is equal under the collation goes first, whatever their order in bytes: put
// first, the new one would become the old one.
func nextRunLengths(remove, put []Row) (deletes, puts int) {
	for deletes < len(remove) && (len(put) == 0 || compareKeys(remove[deletes], put[0]) <= 0) {
		deletes++
	}
	for puts < len(put) && (deletes == len(remove) || compareKeys(put[puts], remove[deletes]) < 0) {
		puts++
	}
	return deletes, puts
}

// lockCacheRows locks those of the rows that are there, and waits for whoever is about to delete them.
//
// On MySQL an upsert must not be the one that waits: when the row that it waits for is purged meanwhile, its lock
// becomes one of the gap before the next row, at READ COMMITTED too, and two upserts of ours that waited for
// neighbouring rows then keep each other from inserting. A locking read leaves no such lock. On MariaDB it would do
// harm: there evictions keep what they have passed of deleted rows, and would wait for rows that were locked ahead.
func lockCacheRows(ctx context.Context, tx *sql.Tx, table string, rows []Row) error {
	for part := range slices.Chunk(rows, maxStatementRows) {
		if _, err := collectStrings(tx.QueryContext(ctx, lockRowsStmt.render(table, "SELECT ?,?", len(part)),
			primaryKeyArgs(part)...)); err != nil {
			return err
		}
	}
	return nil
}

// keysOf are the primary keys of rows as arguments of a statement.
func primaryKeyArgs(rows []Row) []any {
	args := make([]any, 0, 2*len(rows))
	for _, r := range rows {
		args = append(args, r.ID, r.Agent)
	}
	return args
}

func putCacheRows(ctx context.Context, tx *sql.Tx, table string, rows []Row, result *CacheResult) error {
	for len(rows) > 0 {
		n, size := 0, 0
		for n < len(rows) && n < maxStatementRows && (n == 0 || size+len(rows[n].Body) <= maxStatementBytes) {
			size += len(rows[n].Body)
			n++
		}
		text := putRowsStmt.renderInline(table, n, size+n*rowOverheadBytes, func(text *strings.Builder, i int) {
			writeTuple(text, rows[i].ID, rows[i].Agent, rows[i].Hash, rows[i].Body)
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

// absentRows returns the rows of an agent whose exact id and agent the table does not hold.
func missingRows(ctx context.Context, tx *sql.Tx, table, agent string, rows []Row) ([]Row, error) {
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

func deleteCacheRows(ctx context.Context, tx *sql.Tx, table string, rows []Row, result *CacheResult) error {
	for part := range slices.Chunk(rows, maxStatementRows) {
		n, err := execRowsAffected(ctx, tx, deleteRowsStmt.render(table, "SELECT ?,?", len(part)),
			primaryKeyArgs(part)...)
		if err != nil {
			return err
		}
		result.Deleted += n
	}
	return nil
}

// byAgent calls f with runs of rows of one agent, each small enough for one statement.
func forEachAgentBatch(rows []Row, f func(agent string, rows []Row) error) error {
	sorted := slices.SortedFunc(slices.Values(rows), func(a, b Row) int {
		if c := strings.Compare(a.Agent, b.Agent); c != 0 {
			return c
		}
		return strings.Compare(a.ID, b.ID)
	})
	for len(sorted) > 0 {
		n := 1
		for n < len(sorted) && n < maxStatementRows && sorted[n].Agent == sorted[0].Agent {
			n++
		}
		if err := f(sorted[0].Agent, sorted[:n]); err != nil {
			return err
		}
		sorted = sorted[n:]
	}
	return nil
}

// putAndCount runs an upsert of n rows and tells how many it certainly left as they were: one that is new counts once,
// a changed one twice.
func upsertAndCountUnchanged(ctx context.Context, tx *sql.Tx, text string, n int) (unchanged int, err error) {
	changed, err := execRowsAffected(ctx, tx, text)
	return max(n-changed, 0), err
}

func putCacheLinks(ctx context.Context, tx *sql.Tx, t *TableChange, result *CacheResult) error {
	slices.SortFunc(t.PutLinks, func(a, b Link) int { return strings.Compare(a.UUID, b.UUID) })
	for part := range slices.Chunk(t.PutLinks, maxStatementRows) {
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

func deleteCacheLinks(ctx context.Context, tx *sql.Tx, t *TableChange, result *CacheResult) error {
	slices.Sort(t.DeleteLinks)
	for part := range slices.Chunk(t.DeleteLinks, maxStatementRows) {
		n, err := execRowsAffected(ctx, tx, deleteLinksStmt.render(t.LinkTable, "SELECT ?", len(part)), toArgs(part)...)
		if err != nil {
			return err
		}
		result.Deleted += n
	}
	return nil
}

// EnsureTables makes tables that are missing like Clouddriver's templates. Names that end in "_rel" are tables of
// links. Before Clouddriver has finished its templates the error is ErrNoTable.
func (s *Store) EnsureTables(ctx context.Context, names ...string) error {
	for _, name := range names {
		template := rowTemplate
		if strings.HasSuffix(name, "_rel") {
			template = linkTemplate
		}
		// Asked first, so that a user without the right to create tables can write to those that are there.
		_, err := s.db.ExecContext(ctx, "SELECT 1 FROM "+quoteIdentifier(name)+" LIMIT 0")
		if IsNoTable(err) {
			if err = s.checkTemplates(ctx); err != nil {
				return fmt.Errorf("cannot create table %s: %w", name, err)
			}
			_, err = s.db.ExecContext(ctx, "CREATE TABLE IF NOT EXISTS "+quoteIdentifier(name)+" LIKE "+
				quoteIdentifier(template))
		}
		if err != nil {
			return fmt.Errorf("cannot create table %s: %w", name, err)
		}
	}
	return nil
}

// HasTable tells whether one of the tables is there.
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

// collectStrings reads a result of one column. It takes the outcome of a query as it is.
func collectStrings(rows *sql.Rows, err error) ([]string, error) {
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var list []string
	for rows.Next() {
		var s string
		if err := rows.Scan(&s); err != nil {
			return nil, err
		}
		list = append(list, s)
	}
	return list, rows.Err()
}
