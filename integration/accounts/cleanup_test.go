package accounts

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql" // the driver

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// orphanRowID is a row of a nonexistent caching agent. Its deletion shows that the cleanup has run.
const orphanRowID = "kubernetes.v2:infrastructure:pod:ghost:nowhere:ghost"

// enableCleanup enables Clouddriver's cleanup of rows from unknown caching agents.
func enableCleanup(config map[string]any) {
	config["sql"].(map[string]any)["unknown-agent-cleanup-agent"] = map[string]any{"enabled": true}
}

// triggerCleanup deletes the cleanup's lock, so that the next run does not wait two minutes. The lock does not exist
// before the first run.
func triggerCleanup(ctx context.Context, db *sql.DB) error {
	_, err := db.ExecContext(ctx, "DELETE FROM cats_agent_locks WHERE agent_name LIKE '%UnknownAgentCleanup%'")
	return err
}

// recordDeletions creates triggers that record each deletion from the cache tables, with the database user.
func (s *fixture) recordDeletions() *sql.DB {
	s.t.Helper()
	db, err := sql.Open("mysql", s.MySQL.DSN)
	must.NoError(s.t, err)
	s.t.Cleanup(func() { _ = db.Close() })
	ctx := must.Context(s.t, time.Minute)
	_, err = db.ExecContext(ctx, "CREATE TABLE deletions (cache varchar(200), agent varchar(500), who varchar(200))")
	must.NoError(s.t, err)
	for table, column := range cacheTables(ctx, s.t, db) {
		_, err := db.ExecContext(ctx,
			fmt.Sprintf("CREATE TRIGGER deletions_of_%s AFTER DELETE ON `%s` FOR EACH ROW INSERT INTO deletions VALUES ('%s', OLD.%s, USER())", table, table, table, column))
		must.NoError(s.t, err)
	}
	return db
}

// expectOnlyOrphanDeleted fails the test if Clouddriver deleted anything except the orphan row.
func expectOnlyOrphanDeleted(ctx context.Context, t *testing.T, db *sql.DB) {
	t.Helper()
	found, err := db.QueryContext(ctx,
		"SELECT cache, agent, COUNT(*) FROM deletions WHERE who LIKE 'clouddriver@%' AND agent NOT LIKE 'ghost/%' GROUP BY cache, agent")
	must.NoError(t, err)
	defer func() { _ = found.Close() }()
	for found.Next() {
		var table, agent string
		var n int
		must.NoError(t, found.Scan(&table, &agent, &n))
		t.Errorf("Clouddriver deleted %d rows of %s in %s", n, agent, table)
	}
	must.NoError(t, found.Err())
}

// testCleanupWithoutBridge starts the first Clouddriver with no bridge or agent that could restore deleted rows.
func (s *fixture) testCleanupWithoutBridge(t *testing.T, db *sql.DB) {
	ctx := must.Context(t, 5*time.Minute)
	for n := range s.Agents {
		must.NoError(t, s.Stop(ctx, "agent", n, false))
	}
	for n, b := range s.Bridges {
		if isRunning(b.PID) {
			must.NoError(t, s.Stop(ctx, "bridge", n, true))
		}
	}
	if isRunning(s.Clouddriver.PID) {
		must.NoError(t, s.Stop(ctx, "clouddriver", 0, false))
	}
	_, err := db.ExecContext(ctx,
		"INSERT INTO cats_v1_pod (id, agent, application, body_hash, body, last_updated) VALUES (?, 'ghost/KubernetesCoreCachingAgent[1/1]', 'ghost', 'x', '{}', ?)",
		orphanRowID, time.Now().Add(-time.Hour).UnixMilli())
	must.NoError(t, err)
	before := countRows(ctx, t, db)
	if before["cats_v1_deployment"] < 1 {
		t.Fatalf("rows before: %v", before)
	}
	logOffset := len(readLog(t, s.Clouddriver.Log))
	must.NoError(t, s.Start(ctx, "clouddriver", 0))
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		if strings.Contains(readLog(t, s.Clouddriver.Log)[logOffset:],
			"postponing the cleanup of unknown caching agents' rows") {
			return nil
		}
		if err := triggerCleanup(ctx, db); err != nil {
			return err
		}
		return fmt.Errorf("the cleanup has not come yet")
	}))
	expectNoRowsLost(t, "while the bridge is away", before, countRows(ctx, t, db))
	names, err := s.REST().Accounts(ctx)
	must.NoError(t, err)
	if len(names) == 0 {
		t.Error("Clouddriver knows no account without its bridge")
	}

	must.NoError(t, s.Start(ctx, "bridge", 0))
	start := time.Now()
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		var n int
		if err := db.QueryRowContext(ctx, "SELECT COUNT(*) FROM cats_v1_pod WHERE id = ?",
			orphanRowID).Scan(&n); err != nil || n == 0 {
			return err
		}
		if err := triggerCleanup(ctx, db); err != nil {
			return err
		}
		return fmt.Errorf("the ghost is still there")
	}))
	t.Logf("the cleanup came %s after the bridge", time.Since(start).Round(time.Second))
	before["cats_v1_pod"]--
	expectNoRowsLost(t, "after the cleanup", before, countRows(ctx, t, db))
	expectOnlyOrphanDeleted(ctx, t, db)
}

func isRunning(pid int) bool {
	_, err := os.Stat(fmt.Sprintf("/proc/%d", pid))
	return err == nil
}

func readLog(t *testing.T, file string) string {
	t.Helper()
	content, err := os.ReadFile(file)
	must.NoError(t, err)
	return string(content)
}

// countRows returns the row count of every non-empty cache table.
func countRows(ctx context.Context, t *testing.T, db *sql.DB) map[string]int {
	t.Helper()
	counts := map[string]int{}
	for name := range cacheTables(ctx, t, db) {
		var n int
		must.NoError(t, db.QueryRowContext(ctx, "SELECT COUNT(*) FROM "+name).Scan(&n))
		if n > 0 {
			counts[name] = n
		}
	}
	return counts
}

// cacheTables maps each table whose rows have a caching agent to the column that names the agent.
func cacheTables(ctx context.Context, t *testing.T, db *sql.DB) map[string]string {
	t.Helper()
	columns, err := db.QueryContext(ctx,
		"SELECT TABLE_NAME, COLUMN_NAME FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME LIKE 'cats\\_v1\\_%' AND COLUMN_NAME IN ('agent', 'rel_agent')")
	must.NoError(t, err)
	defer func() { _ = columns.Close() }()
	tables := map[string]string{}
	for columns.Next() {
		var name, column string
		must.NoError(t, columns.Scan(&name, &column))
		tables[name] = column
	}
	must.NoError(t, columns.Err())
	return tables
}

func expectNoRowsLost(t *testing.T, when string, want, got map[string]int) {
	t.Helper()
	for table, n := range want {
		if got[table] < n {
			t.Errorf("%s %s has %d rows, before %d", when, table, got[table], n)
		}
	}
}
