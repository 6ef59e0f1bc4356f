package cache

import (
	"context"
	"database/sql"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/integration/internal/measurement"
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

// openRawDatabase connects in the fastest mode of the driver, and with the compression that the bridge selects.
func openRawDatabase(server testenv.MySQLServer) (*sql.DB, error) {
	db, err := testenv.OpenDatabase(server.DSN + server.Pick("?interpolateParams=true",
		"&default_query_exec_mode=cache_statement&default_toast_compression=lz4"))
	if err != nil {
		return nil, err
	}
	db.SetMaxOpenConns(rawConnections)
	db.SetMaxIdleConns(rawConnections)
	return db, nil
}

// upsertRaw writes the rows to empty copies of their tables with plain multi-row upserts, and returns the elapsed time.
func upsertRaw(ctx context.Context, server testenv.MySQLServer, tables []rawTable) (time.Duration, error) {
	db, err := openRawDatabase(server)
	if err != nil {
		return 0, err
	}
	defer func() { _ = db.Close() }()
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

// measureRawRate returns how many rows per second plain upserts change in a copy of the table of pods. Like the load
// of measureLoad, they move pods to their next state in random order.
func (p *fixture) measureRawRate(ctx context.Context) (float64, error) {
	pods, server := rawTable{name: "cats_v1_pod", columns: 6}, p.env.MySQL
	if testenv.IsPostgresDSN(server.DSN) {
		// The slot with which testenv counts writes would prevent the reuse of log files.
		if _, err := p.db.ExecContext(ctx, "SELECT pg_drop_replication_slot(current_database())"); err != nil {
			return 0, err
		}
	}
	if err := pods.read(ctx, p.db); err != nil {
		return 0, err
	}
	slices.SortFunc(pods.rows, func(a, b []any) int { return strings.Compare(a[0].(string), b[0].(string)) })
	if _, err := upsertRaw(ctx, server, []rawTable{pods}); err != nil {
		return 0, err
	}
	db, err := openRawDatabase(server)
	if err != nil {
		return 0, err
	}
	defer func() { _ = db.Close() }()
	// The first round is a warm-up, in which the table grows to its steady size.
	if _, err := pods.changeRows(ctx, db, server, p.bench.stepDuration/2); err != nil {
		return 0, err
	}
	cpu, began := p.cpuSeconds(), time.Now()
	written, err := pods.changeRows(ctx, db, server, p.bench.stepDuration)
	if err != nil {
		return 0, err
	}
	rate := written / time.Since(began).Seconds()
	p.recordCPU("raw", cpu, written)
	p.bench.Record(measurement.Measurement{Description: "raw: upserts", Value: rate, Unit: "/s"})
	_, err = db.ExecContext(ctx, "DROP TABLE raw_"+pods.name)
	return rate, err
}

// changeRows upserts changed pods for a duration, and returns their number.
func (t *rawTable) changeRows(ctx context.Context, db *sql.DB, server testenv.MySQLServer,
	duration time.Duration) (float64, error) {
	var written atomic.Int64
	var g errgroup.Group
	began, lastUpdatedColumn := time.Now(), 5
	if testenv.IsPostgresDSN(server.DSN) {
		lastUpdatedColumn = 4
	}
	// Each connection has its own rows, so that no connection waits for a lock.
	applications := (len(t.rows)/podsPerApplication + rawConnections - 1) / rawConnections
	for rows := range slices.Chunk(t.rows, applications*podsPerApplication) {
		g.Go(func() error {
			for batch := range changedPodRows(rows, lastUpdatedColumn) {
				if time.Since(began) > duration {
					break
				}
				if err := t.upsert(ctx, db, server, batch); err != nil {
					return err
				}
				written.Add(int64(len(batch)))
			}
			return nil
		})
	}
	err := g.Wait()
	return float64(written.Load()), err
}

// changedPodRows yields endless batches of changes to rows. Each application's rows must be adjacent. A row gets the
// body of its application's next pod, which is in the next recorded state.
func changedPodRows(rows [][]any, lastUpdatedColumn int) iter.Seq[[][]any] {
	const keyColumns = 2
	return func(yield func([][]any) bool) {
		random := rand.New(rand.NewPCG(1, 0))
		for pass := 1; ; pass++ {
			for indexes := range slices.Chunk(random.Perm(len(rows)), rawRowsPerStatement) {
				slices.Sort(indexes)
				var batch [][]any
				for _, i := range indexes {
					next := i - i%podsPerApplication + (i+pass)%podsPerApplication
					row := slices.Concat(rows[i][:keyColumns], rows[next][keyColumns:])
					row[lastUpdatedColumn] = time.Now().UnixMilli()
					batch = append(batch, row)
				}
				if !yield(batch) {
					return
				}
			}
		}
	}
}
