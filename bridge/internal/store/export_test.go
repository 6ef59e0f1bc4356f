package store

import (
	"context"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"
)

// SortRows sorts as a write does.
func SortRows(rows []Row) { slices.SortFunc(rows, compareRows) }

// SetMySQL has writes done as on a MySQL, or as on a MariaDB, whatever the server is.
func (s *Store) SetMySQL(mysql bool) { s.isMySQL.Store(mysql) }

// WaitTimeout is how many seconds the server waits for the next statement of a connection.
func (s *Store) WaitTimeout(ctx context.Context) (seconds int, err error) {
	err = s.db.QueryRowContext(ctx, "SELECT @@SESSION.wait_timeout").Scan(&seconds)
	return seconds, err
}

// PrepareWith is Prepare with other migrations.
func (s *Store) MigrateWithFiles(ctx context.Context, files fs.FS) error {
	return s.retryUntilReady(ctx, "database", func(ctx context.Context) error { return s.migrate(ctx, files) })
}

// Migration is a file of migrations.
type Migration struct {
	File    string
	Content []byte
	Up      []string
}

// Migrations are this program's, in their order.
func Migrations() (list []Migration) {
	files, _ := fs.Glob(migrations, "migrations/*.sql")
	for _, file := range files {
		content, _ := fs.ReadFile(migrations, file)
		list = append(list, Migration{path.Base(file), content, upStatements(string(content))})
	}
	return list
}

// Plan is a hot statement with values, for a test of its plan.
type PlanCase struct {
	Name, Table, SQL, Index string
	Args                    []any
	Covering                bool
}

// Plans are the hot statements, as they run for two items.
func PlanCases() []PlanCase {
	var plans []PlanCase
	for _, s := range statements {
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
		p := PlanCase{Name: s.name, Table: table, SQL: s.render(table, item, 2), Index: s.index, Covering: s.covering}
		agent := "account-7/KubernetesCoreCachingAgent[1/1]"
		prefix := likePrefix("account-7/")
		if table == "cats_v1_pod_rel" {
			agent, prefix = "replicaSet:"+agent, likePrefix("replicaSet:account-7/")
		}
		switch s.name {
		case lockFencesStmt.name:
			p.Args = []any{"account-3", "account-7"}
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

// DropTrials is dropTrials.
func (s *Store) DropScratchTables(ctx context.Context, age time.Duration) error {
	return s.dropScratchTables(ctx, age)
}

// ReachWithin is Reach with another patience.
func (s *Store) CheckConnectionWithTimeout(ctx context.Context, timeout time.Duration) error {
	return s.checkConnection(ctx, timeout)
}

// RowsScanned limits the store to one connection, and returns how many rows that connection has read by scans.
func (s *Store) RowsScanned(ctx context.Context) (total int, err error) {
	s.db.SetMaxOpenConns(1)
	for _, counter := range []string{"Handler_read_next", "Handler_read_rnd_next"} {
		var rows int
		err := s.db.QueryRowContext(ctx, "SHOW SESSION STATUS LIKE '"+counter+"'").Scan(&counter, &rows)
		if err != nil {
			return 0, err
		}
		total += rows
	}
	return total, nil
}
