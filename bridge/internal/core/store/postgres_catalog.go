package store

import (
	"context"
	"database/sql"
	"slices"
	"sync"
	"time"
)

// This file has the queries of PostgreSQL's catalog.

// postgresMaxMessageBytes is the size limit of a message to the server.
const postgresMaxMessageBytes = 1 << 30

// postgresMissingPrivilegesSQL lists what the user may not do with the schema and with the tables in it. Migrations
// alter the fairlead_* tables, which only an owner can do. The parameter includes Clouddriver's cache tables.
const postgresMissingPrivilegesSQL = `WITH t AS (SELECT oid, relname, relowner FROM pg_class
 WHERE relkind = 'r' AND relnamespace = (SELECT oid FROM pg_namespace WHERE nspname = current_schema())
 AND (? AND relname LIKE 'cats\_v1\_%' OR relname LIKE 'fairlead\_%'))
 SELECT 'CREATE on the schema ' || current_schema() WHERE NOT has_schema_privilege(current_schema(), 'CREATE')
 UNION ALL SELECT 'ownership of ' || MIN(relname::text) || ' (its owner is ' || pg_get_userbyid(relowner) || ')' FROM t
 WHERE relname LIKE 'fairlead%' AND NOT pg_has_role(relowner, 'USAGE') GROUP BY relowner
 UNION ALL (SELECT p || ' on ' || MIN(relname::text) FROM t, unnest(ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE']) p
 WHERE NOT has_table_privilege(oid, p) AND (p = 'SELECT' OR relname NOT LIKE '%\_template') GROUP BY p ORDER BY p)`

// checkPostgresTemplates returns ErrNoTable until Clouddriver has changed the templates' columns to text (change set
// change-field-types-postgresql). A table that is created earlier would reject long IDs.
func (s *Store) checkPostgresTemplates(ctx context.Context) error {
	var done bool
	err := s.db.QueryRowContext(ctx, `SELECT COUNT(*) > 0 FROM pg_attribute
 WHERE attrelid = to_regclass(?) AND attname = 'rel_type' AND atttypid = 'text'::regtype`, linkTemplateTable).Scan(&done)
	if err == nil && !done {
		err = templateNotReadyError(linkTemplateTable)
	}
	return err
}

// lockPostgresMigrations takes an advisory lock that belongs to a transaction, which a connection pooler keeps on one
// server connection. The caller must keep conn alive until it calls unlock.
func lockPostgresMigrations(ctx context.Context, conn *sql.Conn) (unlock func() error, err error) {
	tx, err := conn.BeginTx(context.WithoutCancel(ctx), nil)
	if err != nil {
		return nil, err
	}
	_, err = tx.ExecContext(ctx,
		`SET LOCAL lock_timeout = '30s'; SELECT pg_advisory_xact_lock(hashtext('fairlead_schema.' || current_schema()))`)
	if err != nil {
		_ = tx.Rollback() // The original error is more informative.
		if IsLockTimeout(err) {
			err = errMigrationInProgress
		}
		return nil, err
	}
	return tx.Rollback, nil
}

// armoryActivityWindow is how long after its last write a table of the Armory Scale Agent counts as active.
const armoryActivityWindow = 10 * time.Minute

// tableActivity estimates when tables were last written, which PostgreSQL does not record.
type tableActivity struct {
	mu     sync.Mutex
	tables map[string]tableWrites
}

type tableWrites struct {
	count     int64
	changedAt time.Time
}

// queryActivePostgresArmoryTables implements queryActiveArmoryTables by comparing the server's write counters with
// those of the previous call. On the first call, it relies on autovacuum, which analyzes a busy table every minute.
func (s *Store) queryActivePostgresArmoryTables(ctx context.Context) (active []string, err error) {
	current := map[string]tableWrites{}
	if err := s.eachRow(ctx, `SELECT relname, n_tup_ins + n_tup_upd + n_tup_del,
 CAST(extract(epoch FROM now() - last_autoanalyze) AS bigint) FROM pg_stat_user_tables
 WHERE schemaname = current_schema() AND relname LIKE 'kubesvc\_%'`, nil, func(rows *sql.Rows) error {
		var name string
		var writes tableWrites
		var secondsSinceAnalysis sql.NullInt64
		err := rows.Scan(&name, &writes.count, &secondsSinceAnalysis)
		if secondsSinceAnalysis.Valid {
			writes.changedAt = time.Now().Add(-time.Duration(secondsSinceAnalysis.Int64) * time.Second)
		}
		current[name] = writes
		return err
	}); err != nil {
		return nil, err
	}
	s.armoryActivity.mu.Lock()
	defer s.armoryActivity.mu.Unlock()
	for name, writes := range current {
		switch previous, known := s.armoryActivity.tables[name]; {
		case known && writes.count > previous.count:
			writes.changedAt = time.Now()
		case known && previous.changedAt.After(writes.changedAt):
			writes.changedAt = previous.changedAt
		}
		if current[name] = writes; time.Since(writes.changedAt) < armoryActivityWindow {
			active = append(active, name)
		}
	}
	s.armoryActivity.tables = current
	slices.Sort(active)
	return active, nil
}
