package store

import (
	"context"
	"database/sql"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"strings"
	"time"

	"github.com/pressly/goose/v3"
)

//go:embed migrations/*.sql
var migrations embed.FS

// schemaTable is where goose keeps which migrations ran. Its own name: Clouddriver's database may see other users of
// goose.
const schemaTable = "fairlead_schema"

// Migrate brings the fairlead_* tables to this version. Bridges that start together take turns.
func (s *Store) Migrate(ctx context.Context) error {
	files, err := fs.Sub(migrations, "migrations")
	if err != nil {
		return err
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

// migrationIsLong is when the log hears of a migration that is under way: it has no deadline.
const slowMigrationWarningDelay = 15 * time.Second

func (s *Store) migrate(ctx context.Context, files fs.FS) (err error) {
	// An ALTER of a large table takes minutes. Whoever stops waiting for it leaves it running, and begins it again.
	db := sql.OpenDB(s.migrationConnector)
	defer func() { err = errors.Join(err, db.Close()) }()
	defer time.AfterFunc(slowMigrationWarningDelay, func() {
		s.log.Warn("database migration is still running; large tables can take several minutes", "database", s.address)
	}).Stop()
	provider, err := goose.NewProvider(goose.DialectMySQL, db, files,
		goose.WithTableName(schemaTable), goose.WithDisableGlobalRegistry(true),
		goose.WithSlog(slog.New(slog.DiscardHandler)))
	if err != nil {
		// It has not spoken to the database yet: two files of one number, for example.
		return permanentError{fmt.Errorf("the migrations built into this binary are invalid; install another version: %w",
			err)}
	}
	// Not goose's own locker: goose v3.29 looks for pending migrations before it takes it, and then fails when another
	// process is just making the version table.
	unlock, err := s.lockMigrations(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	if err := s.repairSchemaTable(ctx); err != nil {
		return fmt.Errorf("cannot migrate the fairlead_* tables: %w", err)
	}
	results, err := provider.Up(ctx)
	if partial := (*goose.PartialError)(nil); errors.As(err, &partial) && len(partial.Applied) == 0 &&
		isAlreadyExists(err) {
		if err = s.completeMigration(ctx, db, files, partial.Failed.Source); err == nil {
			results, err = provider.Up(ctx)
		}
	}
	switch {
	case err != nil && (isSchemaMismatch(err) || strings.Contains(err.Error(), "missing (out-of-order) migration")):
		return permanentError{
			fmt.Errorf("cannot migrate the fairlead_* tables: %w (the schema does not match this version's migrations); "+
				"revert any manual changes, or restore these tables and %s from a backup", err, schemaTable)}
	case err != nil:
		return fmt.Errorf("cannot migrate the fairlead_* tables: %w", err)
	}
	for _, r := range results {
		s.log.Info("migration applied", "migration", r.Source.Path, "duration", r.Duration)
	}
	return nil
}

// beginSchema ends what a bridge began that was broken off between making schemaTable and the row that goose needs in
// it.
func (s *Store) repairSchemaTable(ctx context.Context) error {
	exists, err := s.tableExists(ctx, schemaTable)
	if err != nil || !exists {
		return err
	}
	_, err = s.db.ExecContext(ctx,
		`INSERT INTO `+schemaTable+` (version_id, is_applied) SELECT 0, TRUE FROM (SELECT COUNT(*) AS n FROM `+
			schemaTable+`) AS rows_there WHERE n = 0`)
	return err
}

// complete does what is left of a migration that was broken off: the server keeps each of its statements, and notes
// that it ran only at its end. What is there already is taken for what the migration made; that tables were changed by
// hand shows in the next one.
func (s *Store) completeMigration(ctx context.Context, db *sql.DB, files fs.FS, migration *goose.Source) error {
	content, err := fs.ReadFile(files, migration.Path)
	if err != nil {
		return err
	}
	for _, statement := range upStatements(string(content)) {
		if _, err := db.ExecContext(ctx, statement); err != nil && !isAlreadyExists(err) {
			return err
		}
	}
	s.log.Info("completed an interrupted migration", "migration", migration.Path)
	_, err = s.db.ExecContext(ctx, `INSERT INTO `+schemaTable+` (version_id, is_applied) VALUES (?, TRUE)`,
		migration.Version)
	return err
}

// upStatements are those of a migration. Each ends a line, and none holds a semicolon before.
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

// Prepare waits until the database answers and brings our tables up to date. It tries until ctx ends, and says what it
// waits for: at once, and then less and less often. An error that no waiting cures ends it.
func (s *Store) MigrateWithRetry(ctx context.Context) error {
	return s.retryUntilReady(ctx, "database", s.Migrate)
}

// The templates that Clouddriver's own migrations make; every table of the cache is made like one of them.
const (
	rowTemplate  = "cats_v1_resource_template"
	linkTemplate = "cats_v1_rel_template"
	// lastIndex is what the last of these migrations adds, to rowTemplate (change set application-index of
	// 20181120-cats.yml, in every Clouddriver since 1.28). A table made like a template before that would never get the
	// columns that are added after: Clouddriver's inserts into it would fail for good.
	lastTemplateIndex = "application_idx"
)

// WaitForTemplates waits until Clouddriver has made the templates of its cache tables, and has done everything to them
// that its migrations do.
func (s *Store) WaitForTemplates(ctx context.Context) error {
	return s.retryUntilReady(ctx,
		"Clouddriver's cats_v1 template tables (created when Clouddriver first starts)",
		s.checkTemplates)
}

// templatesDone returns ErrNoTable while tables of the cache cannot be made.
func (s *Store) checkTemplates(ctx context.Context) error {
	for _, name := range []string{rowTemplate, linkTemplate} {
		found, err := s.tableExists(ctx, name)
		if err != nil {
			return err
		}
		if !found {
			return fmt.Errorf("table %s: %w", name, ErrNoTable)
		}
	}
	done, err := s.indexExists(ctx, rowTemplate, lastTemplateIndex)
	if err == nil && !done {
		err = fmt.Errorf("table %s is not ready because Clouddriver's migrations are still running: %w", rowTemplate,
			ErrNoTable)
	}
	return err
}

// permanentError is one that another try meets again.
type permanentError struct{ error }

func (e permanentError) Unwrap() error { return e.error }

// persist calls f until it succeeds, fails for good, or ctx ends.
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
		timer := time.NewTimer(delay)
		select {
		case <-ctx.Done():
			timer.Stop()
			return ctx.Err()
		case <-timer.C:
		}
		delay = min(2*delay, maxRetryDelay)
	}
}

func (s *Store) indexExists(ctx context.Context, table, index string) (bool, error) {
	var n int
	err := s.db.QueryRowContext(ctx,
		"SELECT COUNT(*) FROM information_schema.statistics WHERE table_schema = DATABASE() AND table_name = ? AND index_name = ?",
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
