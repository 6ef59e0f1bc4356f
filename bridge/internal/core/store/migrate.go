package store

import (
	"context"
	"database/sql"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/pressly/goose/v3"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/versions"
)

// migrations has the migrations of both dialects. A new migration needs a file with the same version in each directory.
//
//go:embed migrations/*.sql migrations/postgres/*.sql
var migrations embed.FS

func (s *Store) migrationDir() string { return s.pick("migrations", "migrations/postgres") }

// schemaVersionTable is where goose records the applied migrations. It does not use the default name, because other
// programs may use goose in Clouddriver's database.
const schemaVersionTable = "fairlead_schema"

// Migrate upgrades the fairlead_* tables to this version's schema. A lock serializes bridges that start together.
func (s *Store) Migrate(ctx context.Context) error {
	files, err := fs.Sub(migrations, s.migrationDir())
	if err != nil {
		return err
	}
	if s.isPostgres() {
		if err := s.checkSchemaBeforeMigration(ctx); err != nil {
			return err
		}
		return s.migrate(ctx, files)
	}
	if err := s.migrate(ctx, files); err != nil {
		return err
	}
	var version string
	if err := s.db.QueryRowContext(ctx, "SELECT VERSION()").Scan(&version); err != nil {
		return fmt.Errorf("cannot query the database server version: %w", err)
	}
	s.isMySQL.Store(!strings.Contains(strings.ToLower(version), "mariadb"))
	return nil
}

// slowMigrationWarningDelay is how long a migration runs before a warning is logged. Only a migration's wait for a
// lock has a timeout.
const slowMigrationWarningDelay = 15 * time.Second

func (s *Store) migrate(ctx context.Context, files fs.FS) (err error) {
	// Use connections without a read timeout, because altering a large table takes minutes. After a timeout, the
	// statement would keep running on the server, and the retry would start it again.
	db := sql.OpenDB(s.migrationConnector)
	defer func() { err = errors.Join(err, db.Close()) }()
	defer time.AfterFunc(slowMigrationWarningDelay, func() {
		s.log.Warn("database migration is still running; large tables can take several minutes", "database", s.address)
	}).Stop()
	dialect := goose.DialectMySQL
	if s.isPostgres() {
		dialect = goose.DialectPostgres
	}
	provider, err := goose.NewProvider(dialect, db, files,
		goose.WithTableName(schemaVersionTable), goose.WithDisableGlobalRegistry(true),
		goose.WithSlog(slog.New(slog.DiscardHandler)))
	if err != nil {
		// The database has not been contacted yet, so the error is in the migration files, such as a duplicate version
		// number.
		return permanentError{fmt.Errorf("the migrations built into this binary are invalid; install another version: %w",
			err)}
	}
	// Take the migration lock here instead of using the locker of goose v3.29. goose checks for pending migrations
	// before it takes its lock, and fails if another process is creating the version table at that moment.
	unlock, err := s.lockMigrations(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	if err := s.repairSchemaVersionTable(ctx); err != nil {
		return fmt.Errorf("cannot migrate the fairlead_* tables: %w", err)
	}
	if err := s.checkRunningBridges(ctx); err != nil {
		return fmt.Errorf("cannot use the fairlead_* tables: %w", withPostgresFix(err))
	}
	err = s.migrateUpTo(ctx, provider, db, files, conversionVersion-1)
	isConversion := func(source *goose.Source) bool { return source.Version == conversionVersion }
	if err == nil && slices.ContainsFunc(provider.ListSources(), isConversion) {
		err = s.convertRows(ctx)
	}
	if err == nil {
		err = s.migrateUpTo(ctx, provider, db, files, math.MaxInt64)
	}
	switch {
	case err != nil && (isSchemaMismatch(err) || strings.Contains(err.Error(), "missing (out-of-order) migration")):
		return permanentError{
			fmt.Errorf("cannot migrate the fairlead_* tables: %w (the schema does not match this version's migrations); "+
				"revert any manual changes, or restore these tables and %s from a backup", err, schemaVersionTable)}
	case IsLockTimeout(err):
		return fmt.Errorf("cannot migrate the fairlead_* tables until %s ends: %w", longTransaction, err)
	case err != nil:
		return fmt.Errorf("cannot migrate the fairlead_* tables: %w", withPostgresFix(err))
	}
	return nil
}

// checkRunningBridges returns an error while a bridge runs that is too old to share the database with this one.
func (s *Store) checkRunningBridges(ctx context.Context) error {
	exists, err := s.tableExists(ctx, "fairlead_bridge")
	if err != nil || !exists {
		return err
	}
	bridges, err := s.RunningBridges(ctx)
	if err != nil {
		return err
	}
	for _, b := range bridges {
		if err := versions.CheckPeer("bridge "+b.Name, b.Version); err != nil {
			return fmt.Errorf("%w, or stop it", err)
		}
	}
	return nil
}

// migrateUpTo applies the pending SQL migrations up to a version.
func (s *Store) migrateUpTo(ctx context.Context, provider *goose.Provider, db *sql.DB, files fs.FS,
	version int64) error {
	results, err := provider.UpTo(ctx, version)
	partial, isPartial := errors.AsType[*goose.PartialError](err)
	if isPartial && len(partial.Applied) == 0 && isAlreadyExists(err) {
		if err = s.completeInterruptedMigration(ctx, db, files, partial.Failed.Source); err == nil {
			results, err = provider.UpTo(ctx, version)
		}
	}
	for _, r := range results {
		s.log.Info("migration applied", "migration", r.Source.Path, "duration", r.Duration)
	}
	return err
}

// repairSchemaVersionTable lets goose add rows to schemaVersionTable. It advances the table's sequence, and inserts the
// initial row, in case a bridge was interrupted between creating the table and inserting that row.
func (s *Store) repairSchemaVersionTable(ctx context.Context) error {
	exists, err := s.tableExists(ctx, schemaVersionTable)
	if err != nil || !exists {
		return err
	}
	if s.isPostgres() {
		// Only the owner can advance the sequence or migrate. Any other user can still start with a current schema.
		err := s.advanceSequence(ctx, s.db.DB, schemaVersionTable)
		if err != nil && !hasState(err, stateInsufficientPrivilege) {
			return err
		}
	}
	_, err = s.db.ExecContext(ctx,
		`INSERT INTO `+schemaVersionTable+` (version_id, is_applied) SELECT 0, TRUE FROM (SELECT COUNT(*) AS n FROM `+
			schemaVersionTable+`) AS rows_there WHERE n = 0`)
	return err
}

// completeInterruptedMigration runs the remaining statements of a partly applied migration, and records it as applied.
// A migration can be partly applied because the server commits each statement separately.
//
// Tables, columns and indexes that already exist are assumed to come from the interrupted attempt. If they were instead
// created by hand, a later migration reports the mismatch.
func (s *Store) completeInterruptedMigration(ctx context.Context, db *sql.DB, files fs.FS,
	migration *goose.Source) error {
	content, err := fs.ReadFile(files, migration.Path)
	if err != nil {
		return err
	}
	for _, statement := range upStatements(string(content)) {
		if err := changeSchema(ctx, db, statement); err != nil && !isAlreadyExists(err) {
			return err
		}
	}
	s.log.Info("completed an interrupted migration", "migration", migration.Path)
	_, err = s.db.ExecContext(ctx, `INSERT INTO `+schemaVersionTable+` (version_id, is_applied) VALUES (?, TRUE)`,
		migration.Version)
	return err
}

// longTransaction describes what holds a lock for which a schema change has timed out.
const longTransaction = "a backup or another long transaction"

// changeSchema runs a statement on a pool of migration connections. It uses a transaction, because PostgreSQL's lock
// timeout is set for each transaction.
func changeSchema(ctx context.Context, db *sql.DB, statement string) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, statement); err != nil {
		_ = tx.Rollback() // The original error is more informative.
		return err
	}
	return tx.Commit()
}

// upStatements returns the statements of a migration's Up section. Each statement must end at the end of a line, and
// must contain no other semicolon.
func upStatements(migration string) (list []string) {
	up, _, _ := strings.Cut(migration, "-- +goose Down")
	for _, statement := range strings.SplitAfter(up, ";\n") {
		var lines []string
		for line := range strings.Lines(statement) {
			if !strings.HasPrefix(line, "--") {
				lines = append(lines, line)
			}
		}
		if text := strings.TrimSuffix(strings.TrimSpace(strings.Join(lines, "")), ";"); text != "" {
			list = append(list, text)
		}
	}
	return list
}

// MigrateWithRetry waits for the database and migrates the fairlead_* tables. It retries with backoff until ctx is done
// or the error is permanent, and periodically logs what it is waiting for.
func (s *Store) MigrateWithRetry(ctx context.Context) error {
	return s.retryUntilReady(ctx, "database", s.Migrate)
}

// Clouddriver's migrations create these templates. Every cache table is created from one of them.
const (
	rowTemplateTable  = "cats_v1_resource_template"
	linkTemplateTable = "cats_v1_rel_template"
	// newestTemplateIndexName is the index that Clouddriver's last migration of rowTemplateTable adds (change set
	// application-index of 20181120-cats.yml, in every Clouddriver since 1.28). Cache tables must not be created before
	// this index exists. They would lack the later columns, and Clouddriver's inserts into them would fail permanently.
	newestTemplateIndexName = "application_idx"
)

// redisCacheFix is the advice for templates that will never exist.
const redisCacheFix = "if Clouddriver keeps its cache in Redis, set cache.mode to polling"

// WaitForTemplates waits until Clouddriver has created and fully migrated the templates of its cache tables.
func (s *Store) WaitForTemplates(ctx context.Context) error {
	return s.retryUntilReady(ctx,
		"Clouddriver's cats_v1 template tables (created when Clouddriver first starts; if it has started, move the "+
			"fairlead_* tables to its database and set database.dsn to its jdbcUrl; "+redisCacheFix+")",
		s.checkTemplates)
}

// templateCheckTimeout limits HasTemplates, whose callers must respond to Clouddriver.
const templateCheckTimeout = 3 * time.Second

// HasTemplates reports whether Clouddriver is known to have created and migrated the templates of its cache tables.
func (s *Store) HasTemplates(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, templateCheckTimeout)
	defer cancel()
	return s.checkTemplates(ctx) == nil
}

// checkTemplates returns ErrNoTable if Clouddriver has not finished creating and migrating the template tables, from
// which cache tables are created.
func (s *Store) checkTemplates(ctx context.Context) error {
	if s.isPostgres() {
		layout, err := s.readSchemaLayout(ctx)
		if err != nil {
			return err
		}
		if err := layout.checkTemplates(); err != nil {
			return err
		}
	}
	for _, name := range []string{rowTemplateTable, linkTemplateTable} {
		found, err := s.tableExists(ctx, name)
		if err != nil {
			return err
		}
		if !found {
			return fmt.Errorf("table %s: %w", name, ErrNoTable)
		}
	}
	done, err := s.indexExists(ctx, rowTemplateTable, newestTemplateIndexName)
	switch {
	case err == nil && !done:
		return templateNotReadyError(rowTemplateTable)
	case err == nil && s.isPostgres():
		return s.checkPostgresTemplates(ctx)
	}
	return err
}

func templateNotReadyError(table string) error {
	return fmt.Errorf("table %s is not ready because Clouddriver's migrations are still running: %w", table, ErrNoTable)
}

// permanentError wraps an error that a retry cannot fix.
type permanentError struct{ error }

func (e permanentError) Unwrap() error { return e.error }

// retryUntilReady calls f until it succeeds, returns a permanentError, or ctx is done.
func (s *Store) retryUntilReady(ctx context.Context, what string, f func(context.Context) error) error {
	const (
		minRetryDelay = 250 * time.Millisecond
		maxRetryDelay = 5 * time.Second
		logInterval   = 30 * time.Second
	)
	delay, lastLogged, start := minRetryDelay, time.Time{}, time.Now()
	for {
		err := f(ctx)
		if err == nil {
			if !lastLogged.IsZero() {
				s.log.Info("finished waiting", "for", what, "database", s.address,
					"waited", time.Since(start).Round(time.Millisecond))
			}
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if permanent := (permanentError{}); errors.As(err, &permanent) {
			return permanent
		}
		if time.Since(lastLogged) >= logInterval {
			s.log.Warn("waiting", "for", what, "database", s.address, "waited", time.Since(start).Round(time.Second),
				"error", err)
			lastLogged = time.Now()
		}
		if backoff.Sleep(ctx, delay) != nil {
			return ctx.Err()
		}
		delay = min(2*delay, maxRetryDelay)
	}
}

func (s *Store) indexExists(ctx context.Context, table, index string) (bool, error) {
	var n int
	err := s.db.QueryRowContext(ctx, s.pick(
		"SELECT COUNT(*) FROM information_schema.statistics WHERE table_schema = DATABASE() AND table_name = ? AND index_name = ?",
		"SELECT COUNT(*) FROM pg_indexes WHERE schemaname = current_schema() AND tablename = ? AND indexname = ?"),
		table, index).Scan(&n)
	return n > 0, err
}

func (s *Store) tableExists(ctx context.Context, name string) (bool, error) {
	var n int
	err := s.db.QueryRowContext(ctx,
		"SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name = ?",
		name).Scan(&n)
	return n > 0, err
}
