// Package storetest starts a real database server for bridge tests, and gives each test its own database. The server is
// MariaDB, unless FAIRLEAD_TEST_DATABASE is mysql or postgres. On PostgreSQL, the methods of DB accept common MySQL
// syntax, so that one test serves all.
package storetest

import (
	"context"
	"crypto/rand"
	"database/sql"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/fairlead/fairlead/bridge/internal/base/dsn"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	"github.com/fairlead/fairlead/testenv/testdb"
)

// Server is a running database server on which tests create databases.
type Server struct {
	// PID is the server's process ID.
	PID int
	// IsMariaDB and IsPostgres are both false for MySQL.
	IsMariaDB, IsPostgres bool

	dsn, log string
}

// Start returns a server that only this test and its subtests use until the test ends. arguments are extra server
// flags. Without them, the server of an earlier test is reused.
func Start(t testing.TB, arguments ...string) *Server {
	t.Helper()
	return start(t, testdb.DefaultKind(), arguments)
}

// StartMySQL is like Start, but always returns MariaDB or MySQL.
func StartMySQL(t testing.TB, arguments ...string) *Server {
	t.Helper()
	return start(t, testdb.MySQLKind(), arguments)
}

func start(t testing.TB, kind string, arguments []string) *Server {
	t.Helper()
	if len(arguments) > 0 {
		return newServer(testdb.Start(t, kind, arguments...))
	}
	return newServer(testdb.Acquire(t, kind))
}

func newServer(running *testdb.Server) *Server {
	return &Server{PID: running.PID, IsMariaDB: running.MariaDB, IsPostgres: testdb.IsPostgresDSN(running.DSN),
		dsn: running.DSN, log: running.Log}
}

// DB is one test's database.
type DB struct {
	// Name and DSN identify the database.
	Name string
	DSN  string
	// SQL is a direct connection for inspecting or corrupting data without the store.
	SQL                   *sql.DB
	IsMariaDB, IsPostgres bool

	log string
}

// NewDatabase creates a database that contains only the templates of Clouddriver's cache.
func (s *Server) NewDatabase(t testing.TB) *DB {
	t.Helper()
	d := &DB{Name: testdb.ScratchPrefix + strings.ToLower(rand.Text()[:12]), IsMariaDB: s.IsMariaDB,
		IsPostgres: s.IsPostgres, log: s.log}
	if s.IsPostgres {
		s.newPostgresDatabase(t, d)
		return d
	}
	cfg, err := mysql.ParseDSN(s.dsn)
	if err != nil {
		t.Fatal(err)
	}
	cfg.DBName, cfg.MultiStatements = "", true
	admin, err := sql.Open("mysql", cfg.FormatDSN())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = admin.Close() })
	if _, err := admin.ExecContext(t.Context(),
		fmt.Sprintf("CREATE DATABASE %s CHARACTER SET utf8mb4 COLLATE utf8mb4_unicode_ci", d.Name)); err != nil {
		t.Fatal(err)
	}
	cfg.DBName = d.Name
	d.DSN = cfg.FormatDSN()
	if d.SQL, err = sql.Open("mysql", d.DSN); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.SQL.Close() })
	for _, table := range testdb.CacheTemplates() {
		d.Exec(t, table)
	}
	return d
}

// Open opens a store on the database and migrates its tables.
func (d *DB) Open(t testing.TB) *store.Store {
	t.Helper()
	s, err := store.Open(store.Options{DSN: d.DSN, Log: slog.New(slog.DiscardHandler), MaxConnections: 24})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	// A healthy server migrates immediately. Without a timeout, a failure would be retried forever.
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := s.MigrateWithRetry(ctx); err != nil {
		t.Fatal(err)
	}
	return s
}

// RestrictedDSN creates a user with all privileges on only this database, as in a real installation, and returns its
// DSN.
func (d *DB) RestrictedDSN(t testing.TB) (dsn string) {
	t.Helper()
	if d.IsPostgres {
		dsn = d.NewPostgresUser(t, d.Name)
		d.Exec(t, fmt.Sprintf("GRANT ALL ON SCHEMA public TO %s; GRANT ALL ON ALL TABLES IN SCHEMA public TO %[1]s", d.Name))
		return dsn
	}
	cfg, err := mysql.ParseDSN(d.DSN)
	if err != nil {
		t.Fatal(err)
	}
	cfg.User, cfg.Passwd = d.Name, rand.Text()
	d.Exec(t, fmt.Sprintf("CREATE USER %s@'127.0.0.1' IDENTIFIED BY '%s'; GRANT ALL ON %s.* TO %[1]s@'127.0.0.1'",
		cfg.User, cfg.Passwd, d.Name))
	t.Cleanup(func() { d.Exec(t, fmt.Sprintf("DROP USER %s@'127.0.0.1'", cfg.User)) })
	return cfg.FormatDSN()
}

// Address returns the server's HOST:PORT.
func (d *DB) Address(t testing.TB) string {
	t.Helper()
	connection, err := dsn.Parse(d.DSN, dsn.Settings{})
	if err != nil {
		t.Fatal(err)
	}
	return connection.Address
}

// WithAddress returns a copy of d whose DSN has another HOST:PORT, such as that of a proxy.
func (d *DB) WithAddress(t testing.TB, address string) *DB {
	t.Helper()
	moved := *d
	moved.DSN = strings.Replace(d.DSN, d.Address(t), address, 1)
	return &moved
}

// SetReadOnly makes the whole server reject writes, including those on existing connections, or accept them again.
func (d *DB) SetReadOnly(t testing.TB, readOnly bool) {
	t.Helper()
	d.Exec(t, fmt.Sprint(d.Pick("SET GLOBAL read_only = ", "ALTER SYSTEM SET default_transaction_read_only = "), readOnly))
	if d.IsPostgres {
		d.Exec(t, "SELECT pg_reload_conf()")
		must.Eventually(t, time.Minute, "the server applies the setting", func() bool {
			return d.CountRows(t, "pg_settings", "name = 'transaction_read_only' AND setting::boolean = ?", readOnly) == 1
		})
	}
}

// Dialect returns the dialect of the database's server.
func (d *DB) Dialect() cats.Dialect {
	if d.IsPostgres {
		return cats.PostgreSQL
	}
	return cats.MySQL
}

// Exec runs a statement directly, without the store.
func (d *DB) Exec(t testing.TB, query string, args ...any) {
	t.Helper()
	if _, err := d.SQL.ExecContext(context.WithoutCancel(t.Context()), d.rewrite(query), args...); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
}

// ExecAndLog is like Exec, but also makes running bridges compare their state with the database.
func (d *DB) ExecAndLog(t testing.TB, query string, args ...any) {
	t.Helper()
	d.Exec(t, query, args...)
	now := time.Now()
	d.Exec(t, `INSERT INTO fairlead_change (nonce, created, changed) VALUES (?, ?, '*')`, now.UnixNano(), now.UnixMilli())
}

// QueryStrings returns the result of a single-column query.
func (d *DB) QueryStrings(t testing.TB, query string, args ...any) []string {
	t.Helper()
	rows, err := d.SQL.QueryContext(t.Context(), d.rewrite(query), args...)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	defer func() { _ = rows.Close() }()
	var list []string
	for rows.Next() {
		var s sql.NullString
		if err := rows.Scan(&s); err != nil {
			t.Fatal(err)
		}
		list = append(list, s.String)
	}
	if err := rows.Err(); err != nil {
		t.Fatal(err)
	}
	return list
}

// CountRows returns the number of rows in a table that match condition.
func (d *DB) CountRows(t testing.TB, table, condition string, args ...any) int {
	t.Helper()
	var n int
	if err := d.SQL.QueryRowContext(t.Context(), d.rewrite("SELECT COUNT(*) FROM "+table+" WHERE "+condition),
		args...).Scan(&n); err != nil {
		t.Fatal(err)
	}
	return n
}

// RowsChanged returns the total number of row writes to the database's cache tables. On MySQL, the count includes all
// tables of the server except the revisions.
func (d *DB) RowsChanged(t testing.TB) int {
	t.Helper()
	if d.IsPostgres {
		return d.postgresRowsChanged(t)
	}
	query := `SELECT SUM(ROWS_CHANGED) FROM information_schema.TABLE_STATISTICS WHERE TABLE_SCHEMA = '` + d.Name +
		`' AND TABLE_NAME LIKE 'cats\_v1%'`
	if !d.IsMariaDB {
		query = `SELECT SUM(COUNT) - (SELECT COUNT(*) FROM fairlead_cache_revision) - (SELECT SUM(COUNT_UPDATE)
 FROM performance_schema.table_io_waits_summary_by_table WHERE OBJECT_NAME = 'fairlead_cache_revision')
 FROM information_schema.INNODB_METRICS WHERE NAME IN ('dml_inserts', 'dml_updates', 'dml_deletes')`
	}
	var n sql.NullInt64
	if err := d.SQL.QueryRowContext(t.Context(), query).Scan(&n); err != nil {
		t.Fatal(err)
	}
	return int(n.Int64)
}

// DeadlockCount returns how many deadlocks the server has detected.
func (d *DB) DeadlockCount(t testing.TB) int {
	t.Helper()
	if d.IsPostgres {
		return strings.Count(d.postgresLog(t), "deadlock detected")
	}
	query := `SELECT variable_value FROM information_schema.global_status WHERE variable_name = 'INNODB_DEADLOCKS'`
	if !d.IsMariaDB {
		query = `SELECT COUNT FROM information_schema.INNODB_METRICS WHERE NAME = 'lock_deadlocks'`
	}
	var n int
	if err := d.SQL.QueryRowContext(t.Context(), query).Scan(&n); err != nil {
		t.Fatal(err)
	}
	return n
}

// LatestDeadlock returns the server's report of the latest deadlock.
func (d *DB) LatestDeadlock(t testing.TB) string {
	t.Helper()
	if d.IsPostgres {
		log := d.postgresLog(t)
		log = log[max(0, strings.LastIndex(log, "deadlock detected")):]
		return log[:min(len(log), 4000)]
	}
	var kind, name, text string
	if err := d.SQL.QueryRowContext(t.Context(), "SHOW ENGINE INNODB STATUS").Scan(&kind, &name, &text); err != nil {
		t.Fatal(err)
	}
	_, text, _ = strings.Cut(text, "LATEST DETECTED DEADLOCK")
	text, _, _ = strings.Cut(text, "\nTRANSACTIONS\n")
	return text
}
