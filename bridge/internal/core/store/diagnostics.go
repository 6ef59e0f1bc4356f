package store

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Diagnostics holds the results of Diagnose. The field names are JSON keys in support bundles.
type Diagnostics struct {
	// Server is the version that the server reports.
	Server string
	// PostgreSQL is true for PostgreSQL, and false for MySQL and MariaDB.
	PostgreSQL bool `json:",omitempty"`
	// ReadOnly is true if the server rejects writes, which suggests that the address is a replica or reader endpoint.
	ReadOnly bool
	// Denied lists the privileges that the database user lacks, as GRANT names them. On PostgreSQL, each also names
	// an object.
	Denied []string
	// DeniedWithoutCache is like Denied, but ignores Clouddriver's cache tables.
	DeniedWithoutCache []string `json:"-"`
	// Templates is the reason that cache tables cannot be created yet, or nil if they can.
	Templates error
	// Ahead is how far the server's clock is ahead of this host's clock, and Within is the uncertainty of that
	// measurement.
	Ahead, Within time.Duration
	// MaximumPacket is max_allowed_packet in bytes.
	MaximumPacket int64
	// Collation is the database's default collation.
	Collation string
	// OldPlugin lists the tables of the Armory Scale Agent's plugin that were written within the last ten minutes.
	OldPlugin []string
	// Newer is the schema version of the fairlead_* tables if it is newer than this binary supports, and 0 otherwise.
	Newer int64
	// Namespaces lists the table namespaces of the Clouddriver caches in this database. An empty string is a cache
	// without a namespace.
	Namespaces []string
}

// Diagnose inspects the database. To check the user's privileges, it creates and drops a scratch table named
// fairlead_doctor_* on MySQL. The result of that check is cached for one minute.
func (s *Store) Diagnose(ctx context.Context) (Diagnostics, error) { return s.diagnose(ctx, true) }

// Inspect is like Diagnose, but only reads, and does not check privileges.
func (s *Store) Inspect(ctx context.Context) (Diagnostics, error) { return s.diagnose(ctx, false) }

func (s *Store) diagnose(ctx context.Context, withPrivileges bool) (Diagnostics, error) {
	e := Diagnostics{PostgreSQL: s.isPostgres()}
	start := time.Now()
	var clock int64
	if err := s.db.QueryRowContext(ctx, "SELECT "+nowExpression).Scan(&clock); err != nil {
		return e, err
	}
	e.Within = time.Since(start)
	e.Ahead = time.UnixMilli(clock).Sub(start.Add(e.Within / 2))
	var readOnly, innodbReadOnly string
	if err := s.db.QueryRowContext(ctx, s.pick(
		"SELECT VERSION(), @@global.read_only, @@innodb_read_only, @@max_allowed_packet, @@collation_database",
		`SELECT 'PostgreSQL ' || current_setting('server_version'), current_setting('transaction_read_only'), 'off',
 `+strconv.Itoa(postgresMaxMessageBytes)+`, datcollate FROM pg_database WHERE datname = current_database()`)).
		Scan(&e.Server, &readOnly, &innodbReadOnly, &e.MaximumPacket, &e.Collation); err != nil {
		return e, err
	}
	e.ReadOnly = isVariableEnabled(readOnly) || isVariableEnabled(innodbReadOnly)
	var err error
	if withPrivileges && !e.ReadOnly {
		if e.Denied, err = s.missingPrivileges(ctx, true); err != nil {
			return e, err
		}
		if e.DeniedWithoutCache, err = s.missingPrivileges(ctx, false); err != nil {
			return e, err
		}
	}
	if e.Templates = s.checkTemplates(ctx); e.Templates != nil && !IsNoTable(e.Templates) {
		return e, e.Templates
	}
	if e.OldPlugin, err = s.queryActiveArmoryTables(ctx); err != nil {
		return e, err
	}
	if e.Namespaces, err = s.tableNamespaces(ctx); err != nil {
		return e, err
	}
	if e.Newer, err = s.newerSchemaVersion(ctx); len(e.Denied) > 0 && hasState(err, stateInsufficientPrivilege) {
		err = nil // Denied already explains the error.
	}
	return e, err
}

// isVariableEnabled reports whether a server variable is turned on. It accepts both booleans and enums, because since
// MariaDB 12.0 read_only is OFF, ON, NO_LOCK or NO_LOCK_NO_ADMIN.
func isVariableEnabled(variable string) bool {
	return variable != "0" && !strings.EqualFold(variable, "OFF")
}

// Server errors for missing privileges.
const (
	errDatabaseAccessDenied = 1044 // ER_DBACCESS_DENIED_ERROR
	errTableAccessDenied    = 1142 // ER_TABLEACCESS_DENIED_ERROR
	errPrivilegeRequired    = 1227 // ER_SPECIFIC_ACCESS_DENIED_ERROR
)

func isPrivilegeDenied(err error) bool {
	n := errorNumber(err)
	return n == errDatabaseAccessDenied || n == errTableAccessDenied || n == errPrivilegeRequired
}

// privilegeCache holds the result of the last check of the database user's privileges.
type privilegeCache struct {
	// lock is a mutex that is held during a privilege check and guards the other fields. It is a channel so that
	// waiting for it can be canceled.
	lock      chan struct{}
	checkedAt time.Time
	missing   []string
}

const (
	// privilegeCheckTTL is how long the result of a privilege check is cached.
	privilegeCheckTTL = time.Minute
	// scratchTableDropTimeout is the timeout for dropping a scratch table.
	scratchTableDropTimeout = 10 * time.Second
	// scratchTableRetention is the age at which a scratch table counts as left behind by a crashed process.
	scratchTableRetention = 10 * time.Minute
)

// missingPrivileges returns the privileges that the database user lacks, using the cached result if it is recent.
// includeCache adds those on Clouddriver's cache tables, which only PostgreSQL checks separately.
func (s *Store) missingPrivileges(ctx context.Context, includeCache bool) ([]string, error) {
	if s.isPostgres() {
		return collectStrings(s.db.QueryContext(ctx, postgresMissingPrivilegesSQL, includeCache))
	}
	select {
	case s.privilegeCache.lock <- struct{}{}:
		defer func() { <-s.privilegeCache.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if !s.privilegeCache.checkedAt.IsZero() && time.Since(s.privilegeCache.checkedAt) < privilegeCheckTTL {
		return slices.Clone(s.privilegeCache.missing), nil
	}
	if err := s.dropScratchTables(ctx, scratchTableRetention); err != nil {
		return nil, err
	}
	missing, err := s.checkPrivileges(ctx)
	if err != nil {
		return nil, err
	}
	s.privilegeCache.checkedAt, s.privilegeCache.missing = time.Now(), missing
	return slices.Clone(missing), nil
}

// checkPrivileges returns the privileges that the database user lacks. It finds them by running every kind of statement
// that bridges use against a scratch table.
func (s *Store) checkPrivileges(ctx context.Context) (missing []string, err error) {
	table, dropped := "fairlead_doctor_"+strings.ToLower(rand.Text()[:8]), false
	defer func() {
		if dropped {
			return
		}
		// Drop the table even if the caller has canceled or a connection broke.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), scratchTableDropTimeout)
		defer cancel()
		// If this fails, dropScratchTables drops the table later.
		_, _ = s.db.ExecContext(ctx, "DROP TABLE IF EXISTS "+table)
	}()
	for _, check := range []struct{ privilege, statement string }{
		{"CREATE", "CREATE TABLE {t} (id int NOT NULL, v int NOT NULL, PRIMARY KEY (id))"},
		{"ALTER", "ALTER TABLE {t} ADD COLUMN w int NOT NULL DEFAULT 0"},
		{"INDEX", "CREATE INDEX v_idx ON {t} (v)"},
		{"INSERT", "INSERT INTO {t} (id, v) VALUES (1, 1)"},
		{"SELECT", "SELECT COUNT(*) FROM {t}"},
		{"UPDATE", "UPDATE {t} SET v = 2"},
		{"DELETE", "DELETE FROM {t}"},
		{"DROP", "DROP TABLE {t}"},
	} {
		_, err := s.db.ExecContext(ctx, strings.ReplaceAll(check.statement, "{t}", table))
		switch {
		case isPrivilegeDenied(err):
			if missing = append(missing, check.privilege); check.privilege == "CREATE" {
				dropped = true // No table was created, so the other privileges cannot be checked.
				return missing, nil
			}
		case err != nil:
			return missing, fmt.Errorf("cannot test the %s privilege: %w", check.privilege, err)
		}
	}
	dropped = true // The last check dropped the table, unless the user lacks the DROP privilege.
	return missing, nil
}

// dropScratchTables drops scratch tables that are older than age. A process that crashes during a check leaves its
// table behind.
func (s *Store) dropScratchTables(ctx context.Context, age time.Duration) error {
	names, err := collectStrings(s.db.QueryContext(ctx, `SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE()
 AND table_name LIKE 'fairlead\_doctor\_%' AND create_time < NOW() - INTERVAL ? SECOND`, int64(age.Seconds())))
	if err != nil {
		return fmt.Errorf("cannot list leftover test tables: %w", err)
	}
	for _, name := range names {
		if _, err := s.db.ExecContext(ctx, "DROP TABLE IF EXISTS "+quoteIdentifier(name)); err != nil &&
			!isPrivilegeDenied(err) {
			return fmt.Errorf("cannot drop table %s: %w", name, err)
		}
	}
	return nil
}

// queryActiveArmoryTables lists the tables of the Armory Scale Agent's plugin that were written within the last ten
// minutes.
// Tables that remain from an uninstalled plugin have an old or unset update time, so they are not listed.
func (s *Store) queryActiveArmoryTables(ctx context.Context) ([]string, error) {
	if s.isPostgres() {
		return s.queryActivePostgresArmoryTables(ctx)
	}
	conn, err := s.db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	// Disable the statistics cache, in which MySQL 8 keeps update_time for up to a day. Ignore the error, because
	// MariaDB has neither the cache nor the variable.
	_, _ = conn.ExecContext(ctx, "SET SESSION information_schema_stats_expiry = 0")
	return collectStrings(conn.QueryContext(ctx, `SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE()
 AND table_name LIKE 'kubesvc\_%' AND update_time > NOW() - INTERVAL 10 MINUTE ORDER BY table_name`))
}

// tableNamespaces extracts the table namespaces from the names of the applications tables, which every Clouddriver
// creates.
func (s *Store) tableNamespaces(ctx context.Context) ([]string, error) {
	names, err := collectStrings(s.db.QueryContext(ctx, `SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE()
 AND table_name LIKE 'cats\_v1\_%applications' ORDER BY table_name`))
	for i, name := range names {
		names[i] = strings.TrimSuffix(strings.TrimSuffix(strings.TrimPrefix(name, "cats_v1_"), "applications"), "_")
	}
	return names, err
}

// OtherTableNamespaces lists the table namespaces of the Clouddriver caches in this database, except for own.
func (s *Store) OtherTableNamespaces(ctx context.Context, own string) ([]string, error) {
	names, err := s.tableNamespaces(ctx)
	return slices.DeleteFunc(names, func(name string) bool { return strings.EqualFold(name, own) }), err
}

// newerSchemaVersion returns the schema version of the fairlead_* tables if it is newer than this binary supports, and
// 0 otherwise.
func (s *Store) newerSchemaVersion(ctx context.Context) (int64, error) {
	files, err := fs.Glob(migrations, s.migrationDir()+"/*.sql")
	if err != nil {
		return 0, err
	}
	var latest, stored int64
	if _, err := fmt.Sscanf(path.Base(files[len(files)-1]), "%d_", &latest); err != nil {
		return 0, err
	}
	err = s.db.QueryRowContext(ctx, "SELECT COALESCE(MAX(version_id), 0) FROM "+schemaVersionTable).Scan(&stored)
	switch {
	case IsNoTable(err) || errors.Is(err, sql.ErrNoRows):
		return 0, nil
	case err != nil || stored <= latest:
		return 0, err
	}
	return stored, nil
}

// IsAccessDenied reports whether the server rejected the user, its password or its access to the database.
func IsAccessDenied(err error) bool {
	return errorNumber(err) == errAccessDenied || errorNumber(err) == errDatabaseAccessDenied ||
		hasState(err, stateClassAuthorization, stateInsufficientPrivilege)
}

const errAccessDenied = 1045 // ER_ACCESS_DENIED_ERROR
