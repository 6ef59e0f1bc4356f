package store

import (
	"context"
	"database/sql"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"
)

// SortRows sorts rows in the order in which they are written.
func SortRows(rows []Row) { slices.SortFunc(rows, compareRows) }

// SetMySQL selects the write strategy for MySQL or MariaDB, regardless of the actual server.
func (s *Store) SetMySQL(mysql bool) { s.isMySQL.Store(mysql) }

// WaitTimeout returns how many seconds the server waits for the next statement of a transaction.
func (s *Store) WaitTimeout(ctx context.Context) (seconds int, err error) {
	err = s.runTransaction(ctx, func(tx *sql.Tx) error {
		return tx.QueryRowContext(ctx, s.pick("SELECT @@SESSION.wait_timeout",
			"SELECT setting::int / 1000 FROM pg_settings WHERE name = 'idle_in_transaction_session_timeout'")).Scan(&seconds)
	})
	return seconds, err
}

// MigrateWithFiles is like MigrateWithRetry, but uses the given migration files.
func (s *Store) MigrateWithFiles(ctx context.Context, files fs.FS) error {
	return s.retryUntilReady(ctx, "database", func(ctx context.Context) error { return s.migrate(ctx, files) })
}

// Migration is a migration file with its parsed Up statements.
type Migration struct {
	File    string
	Content []byte
	Up      []string
}

// Migrations returns the embedded migrations in order.
func Migrations() (list []Migration) {
	files, _ := fs.Glob(migrations, "migrations/*.sql")
	for _, file := range files {
		content, _ := fs.ReadFile(migrations, file)
		list = append(list, Migration{path.Base(file), content, upStatements(string(content))})
	}
	return list
}

// PlanCase is a statement with its arguments and the index that its query plan must use.
type PlanCase struct {
	Name, Table, SQL, Index string
	Args                    []any
	Covering                bool
}

// PlanCases returns the frequently run statements, each rendered with two list items.
func PlanCases() []PlanCase {
	var plans []PlanCase
	for _, s := range planCheckedStatements {
		table := "cats_v1_pod"
		switch {
		case strings.Contains(s.name, "links"), strings.Contains(s.name, "linked"):
			table = "cats_v1_pod_rel"
		case strings.Contains(s.name, "fence"):
			table = "fairlead_fence"
		case strings.Contains(s.name, "revisions"):
			table = "fairlead_account"
		}
		item := "?"
		switch s.name {
		case lockRowsStmt.name, deleteRowsStmt.name:
			item = "SELECT ?,?"
		case deleteLinksStmt.name:
			item = "SELECT ?"
		}
		p := PlanCase{Name: s.name, Table: table, SQL: s.render(table, item, 2), Index: s.indexName,
			Covering: s.usesCoveringIndex}
		agent := "account-7/KubernetesCoreCachingAgent[1/1]"
		prefix := likePrefix("account-7/")
		if table == "cats_v1_pod_rel" {
			agent, prefix = "replicaSet:"+agent, likePrefix("replicaSet:account-7/")
		}
		switch s.name {
		case lockFencesStmt.name:
			p.Args = []any{"account-3", "account-7"}
		case linkTypesStmt.name:
			p.Args = []any{""}
		case rowBodiesStmt.name:
			p.Args = []any{"id-7-1", "id-7-2"}
		case existingRowsStmt.name:
			p.Args = []any{agent, agent, "id-7-1", "id-7-2"}
		case lockRowsStmt.name, deleteRowsStmt.name:
			p.Args = []any{"id-7-1", agent, "id-7-2", agent}
		case deleteLinksStmt.name, existingLinksStmt.name:
			p.Args = []any{"00000000070000000000000001", "00000000070000000000000002"}
		case rowDigestsStmt.name, linkDigestsStmt.name:
			p.Args = []any{agent, strings.Replace(agent, "-7", "-8", 1)}
		case rowEntriesStmt.name, linkEntriesStmt.name:
			p.Args = []any{agent, agent}
		case accountRowsStmt.name, accountLinksStmt.name:
			p.Args = []any{prefix, prefix, 10}
		case otherAgentRowsStmt.name, otherAgentLinksStmt.name:
			p.Args = []any{prefix, agent, prefix, 10}
		}
		plans = append(plans, p)
	}
	return plans
}

// DropScratchTables exposes dropScratchTables.
func (s *Store) DropScratchTables(ctx context.Context, age time.Duration) error {
	return s.dropScratchTables(ctx, age)
}

// CheckConnectionWithTimeout is like CheckConnection, with a custom timeout.
func (s *Store) CheckConnectionWithTimeout(ctx context.Context, timeout time.Duration) error {
	return s.checkConnection(ctx, timeout)
}

// RowsScanned limits the store to one connection, and returns how many rows that connection has read by scans.
func (s *Store) RowsScanned(ctx context.Context) (total int, err error) {
	s.db.SetMaxOpenConns(1)
	if s.isPostgres() {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		// A session publishes its counters before it exits, and before it leaves pg_stat_activity. PostgreSQL 14 shows
		// them only later, so the session's last statement scans an empty table as a marker.
		const markerSQL = `SELECT pg_stat_get_numscans('cats_v1_rel_template'::regclass)`
		var pid, scans int
		err := s.db.QueryRowContext(ctx, "SELECT pg_backend_pid(), ("+markerSQL+
			") + (SELECT COUNT(last_updated) FROM cats_v1_rel_template)").Scan(&pid, &scans)
		s.CloseIdleConnections()
		for pending := true; pending && err == nil; time.Sleep(10 * time.Millisecond) {
			err = s.db.QueryRowContext(ctx, `SELECT COUNT(*) > 0 OR (`+markerSQL+`) <= ? FROM pg_stat_activity WHERE pid = ?`,
				scans, pid).Scan(&pending)
		}
		err = errors.Join(err, s.db.QueryRowContext(ctx, `SELECT (SELECT SUM(seq_tup_read) FROM pg_stat_user_tables)
 + (SELECT SUM(idx_tup_read) FROM pg_stat_user_indexes)`).Scan(&total))
		return total, err
	}
	for _, counter := range []string{"Handler_read_next", "Handler_read_prev", "Handler_read_rnd_next"} {
		var rows int
		err := s.db.QueryRowContext(ctx, "SHOW SESSION STATUS LIKE '"+counter+"'").Scan(&counter, &rows)
		if err != nil {
			return 0, err
		}
		total += rows
	}
	return total, nil
}

// VerifyCA verifies a chain as sslMode=VERIFY_CA does.
var VerifyCA = verifyCA

// Age makes a cursor act as if it had kept polling for the given time, and had then paused.
func (c *ChangeCursor) Age(polling, pause time.Duration) {
	c.comparedAt = c.comparedAt.Add(-polling)
	c.incompleteUntil = c.incompleteUntil.Add(-polling)
	c.polledAt = time.Now().Add(-pause)
}

// RereadEntries returns how many entries of the change log the next poll reads again.
func (c *ChangeCursor) RereadEntries() int { return len(c.position.seen) }
