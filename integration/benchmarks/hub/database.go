package hub

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/testenv"
)

// These are the lengths of the lists of top statements.
const (
	maxFrequentStatements  = 30
	maxExpensiveStatements = 12
)

// database reads a server's own statistics.
type database struct {
	testenv.MySQLServer

	db *sql.DB
}

// databaseCounts are the totals of a server. PostgreSQL does not count bytes.
type databaseCounts struct{ statements, rows, bytes float64 }

// statementCounts are the totals of one normalized statement. PostgreSQL counts the rows that it returned or changed.
type statementCounts struct {
	text                      string
	calls, rows, milliseconds float64
}

func (s statementCounts) usesCache() bool { return strings.Contains(s.text, "cats_v1_") }

func databaseArguments(bufferMiB int) []string {
	if testenv.DefaultDatabase() == testenv.PostgresDatabase {
		// Each length of a list is another statement, and the calls of an evicted statement are not counted.
		return []string{fmt.Sprintf("--shared_buffers=%dMB", bufferMiB), "--max_wal_size=2GB",
			"--shared_preload_libraries=pg_stat_statements", "--pg_stat_statements.max=100000"}
	}
	// Other instruments would add CPU time for each row.
	return []string{fmt.Sprintf("--innodb-buffer-pool-size=%dM", bufferMiB), "--innodb-log-file-size=512M",
		"--performance-schema=on", "--performance-schema-instrument=wait/%=OFF",
		"--performance-schema-digests-size=10000"}
}

func openDatabase(ctx context.Context, server testenv.MySQLServer) (*database, error) {
	db, err := testenv.OpenDatabase(server.DSN)
	if err != nil {
		return nil, err
	}
	if _, err := db.ExecContext(ctx, server.Pick("DO 0", "CREATE EXTENSION pg_stat_statements")); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return &database{MySQLServer: server, db: db}, nil
}

func (d *database) readCounts(ctx context.Context) (c databaseCounts, err error) {
	if testenv.IsPostgresDSN(d.DSN) {
		// The system catalogs are excluded, because autovacuum and this query scan them.
		const query = `SELECT (SELECT COALESCE(SUM(calls), 0) FROM pg_stat_statements(false)),
			(SELECT SUM(seq_tup_read) FROM pg_stat_user_tables) + (SELECT SUM(idx_tup_read) FROM pg_stat_user_indexes)`
		err = d.db.QueryRowContext(ctx, query).Scan(&c.statements, &c.rows)
		return c, err
	}

	const rowsQuery = `SELECT SUM(sum_rows_examined) FROM performance_schema.events_statements_summary_by_user_by_event_name
		WHERE user = 'fairlead'`
	var name string
	err = errors.Join(
		d.db.QueryRowContext(ctx, "SHOW GLOBAL STATUS LIKE 'Questions'").Scan(&name, &c.statements),
		d.db.QueryRowContext(ctx, "SHOW GLOBAL STATUS LIKE 'Bytes_sent'").Scan(&name, &c.bytes),
		d.db.QueryRowContext(ctx, rowsQuery).Scan(&c.rows),
	)
	return c, err
}

func (d *database) resetStatements(ctx context.Context) error {
	_, err := d.db.ExecContext(ctx,
		d.Pick("TRUNCATE performance_schema.events_statements_summary_by_digest", "SELECT pg_stat_statements_reset()"))
	return err
}

// listStatements returns the statements since resetStatements, without those that read statistics.
func (d *database) listStatements(ctx context.Context) (list []statementCounts, err error) {
	rows, err := d.db.QueryContext(ctx, d.Pick(
		`SELECT digest_text, count_star, sum_rows_examined, sum_timer_wait / 1e9
			FROM performance_schema.events_statements_summary_by_digest
			WHERE digest_text NOT LIKE '%performance_schema%' AND digest_text NOT LIKE 'SHOW GLOBAL STATUS%'`,
		`SELECT query, calls, rows, total_exec_time FROM pg_stat_statements WHERE query NOT LIKE '%pg_stat_statements%'`))
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var s statementCounts
		if err := rows.Scan(&s.text, &s.calls, &s.rows, &s.milliseconds); err != nil {
			return nil, err
		}
		s.text = strings.Join(strings.Fields(strings.ReplaceAll(s.text, "`", "")), " ")
		list = append(list, s)
	}
	return list, rows.Err()
}

// logTopStatements logs the statements with the most calls, rows and elapsed time.
func (b *bench) logTopStatements(list []statementCounts, minutes float64) {
	logTop := func(order string, limit int, value func(statementCounts) float64) {
		slices.SortFunc(list, func(x, y statementCounts) int { return cmp.Compare(value(y), value(x)) })
		b.Logf("%9s %9s %9s  top statements by %s", "calls/min", "rows/min", "ms/min", order)
		for _, s := range list[:min(len(list), limit)] {
			b.Logf("%9.1f %9.0f %9.0f  %.260s", s.calls/minutes, s.rows/minutes, s.milliseconds/minutes, s.text)
		}
	}
	logTop("calls", maxFrequentStatements, func(s statementCounts) float64 { return s.calls })
	logTop("rows", maxExpensiveStatements, func(s statementCounts) float64 { return s.rows })
	logTop("time", maxExpensiveStatements, func(s statementCounts) float64 { return s.milliseconds })
}
