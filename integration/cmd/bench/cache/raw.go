package cache

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// rawRowsPerStatement is the number of rows in one statement, and rawConnections is the number of writing
	// connections. Both match the bridge's limits.
	rawRowsPerStatement, rawConnections = 200, 4
)

// rawTable holds the rows of a table.
type rawTable struct {
	name    string
	columns int
	rows    [][]any
}

// readCacheTables reads the cache tables into memory.
func readCacheTables(ctx context.Context, db *sql.DB) (tables []rawTable, err error) {
	names, err := db.QueryContext(ctx,
		`SELECT TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME LIKE 'cats\_v1\_%' AND TABLE_NAME NOT LIKE '%template'`)
	if err != nil {
		return nil, err
	}
	defer func() { _ = names.Close() }()
	for names.Next() {
		t := rawTable{columns: 6}
		if err := names.Scan(&t.name); err != nil {
			return nil, err
		}
		tables = append(tables, t)
	}
	if err := names.Err(); err != nil {
		return nil, err
	}
	for i := range tables {
		if err := tables[i].read(ctx, db); err != nil {
			return nil, err
		}
	}
	return tables, nil
}

func (t *rawTable) read(ctx context.Context, db *sql.DB) error {
	rows, err := db.QueryContext(ctx, "SELECT * FROM `"+t.name+"` ORDER BY 1")
	if err != nil {
		return err
	}
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		values := make([]sql.NullString, t.columns)
		targets := make([]any, t.columns)
		row := make([]any, t.columns)
		for i := range values {
			targets[i] = &values[i]
		}
		if err := rows.Scan(targets...); err != nil {
			return err
		}
		for i, v := range values {
			if v.Valid {
				row[i] = v.String
			}
		}
		t.rows = append(t.rows, row)
	}
	return rows.Err()
}

// upsertRaw writes the rows to empty copies of their tables with plain multi-row upserts, and returns the elapsed time.
func upsertRaw(ctx context.Context, server testenv.MySQLServer, tables []rawTable) (time.Duration, error) {
	// These are the fastest modes of the drivers.
	db, err := testenv.OpenDatabase(server.DSN +
		server.Pick("?interpolateParams=true", "&default_query_exec_mode=cache_statement"))
	if err != nil {
		return 0, err
	}
	defer func() { _ = db.Close() }()
	db.SetMaxOpenConns(rawConnections)
	db.SetMaxIdleConns(rawConnections)
	for _, t := range tables {
		for _, statement := range []string{"DROP TABLE IF EXISTS `raw_%s`",
			server.Pick("CREATE TABLE `raw_%[1]s` LIKE `%[1]s`", "CREATE TABLE raw_%[1]s (LIKE %[1]s INCLUDING ALL)")} {
			if _, err := db.ExecContext(ctx, fmt.Sprintf(statement, t.name)); err != nil {
				return 0, err
			}
		}
	}
	began := time.Now()
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(rawConnections)
	for _, t := range tables {
		for first := 0; first < len(t.rows); first += rawRowsPerStatement {
			g.Go(func() error {
				return t.upsert(ctx, db, server, t.rows[first:min(first+rawRowsPerStatement, len(t.rows))])
			})
		}
	}
	err = g.Wait()
	return time.Since(began), err
}

func (t *rawTable) upsert(ctx context.Context, db *sql.DB, server testenv.MySQLServer, rows [][]any) error {
	key := "id, agent"
	update := "application = VALUES(application), body_hash = VALUES(body_hash), body = VALUES(body), last_updated = VALUES(last_updated)"
	if strings.HasSuffix(t.name, "_rel") {
		key, update = "uuid", "last_updated = VALUES(last_updated)"
	}
	tuple := ",(" + strings.Repeat(",?", t.columns)[1:] + ")"
	args := make([]any, 0, len(rows)*t.columns)
	for _, r := range rows {
		args = append(args, r...)
	}
	_, err := db.ExecContext(ctx, "INSERT INTO `raw_"+t.name+"` VALUES "+strings.Repeat(tuple, len(rows))[1:]+
		server.Pick(" ON DUPLICATE KEY UPDATE "+update, " ON CONFLICT ("+key+") DO UPDATE SET "+
			strings.NewReplacer("VALUES(", "excluded.", ")", "").Replace(update)), args...)
	return err
}

// measureRawCommits repeatedly rewrites one row until ctx is done, and returns the duration of each write in seconds.
func (p *fixture) measureRawCommits(ctx context.Context) (took []float64, err error) {
	const table = "raw_commits"
	server := p.env.MySQL
	for _, statement := range []string{"DROP TABLE IF EXISTS " + table,
		"CREATE TABLE " + table + server.Pick(" LIKE cats_v1_pod", " (LIKE cats_v1_pod INCLUDING ALL)")} {
		if _, err := p.db.ExecContext(ctx, statement); err != nil {
			return nil, err
		}
	}
	for n := 0; ctx.Err() == nil; n++ {
		began := time.Now()
		if _, err = p.db.ExecContext(ctx, server.Pick("REPLACE", "INSERT")+" INTO "+table+
			" (id, agent, application, body_hash, body, last_updated) VALUES ('row', 'agent', 'application', ?, ?, ?)"+
			server.Pick("", ` ON CONFLICT (id, agent) DO UPDATE SET body_hash = excluded.body_hash, body = excluded.body,
 last_updated = excluded.last_updated`),
			fmt.Sprint(n), strings.Repeat("x", objectBytes), n); err != nil {
			break
		}
		took = append(took, time.Since(began).Seconds())
		_ = backoff.Sleep(ctx, 20*time.Millisecond)
	}
	if ctx.Err() != nil {
		err = nil // the last write was canceled
	}
	return took, err
}
