package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
)

// FairleadTables lists the fairlead_* tables and the markers' tables.
func (s *Store) FairleadTables(ctx context.Context) ([]string, error) {
	names, err := collectStrings(s.db.QueryContext(ctx,
		`SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE()
 AND (table_name LIKE 'fairlead\_%' OR table_name LIKE 'cats\_v1%\_`+string(MarkerType)+`%') ORDER BY table_name`))
	if err != nil {
		return nil, fmt.Errorf("cannot list Fairlead tables: %w", err)
	}
	return names, nil
}

// DropFairleadTables drops the fairlead_* tables while it holds the migration lock. A bridge that is still running can
// no longer write to the cache, because its fences are deleted.
func (s *Store) DropFairleadTables(ctx context.Context) (err error) {
	unlock, err := s.lockMigrations(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	names, err := s.FairleadTables(ctx)
	if err != nil {
		return err
	}

	db := sql.OpenDB(s.migrationConnector)
	defer func() { err = errors.Join(err, db.Close()) }()
	for _, name := range names {
		statement := "DROP TABLE IF EXISTS " + quoteIdentifier(name)
		if s.isPostgres() {
			statement = translate(statement, nil)
		}
		err := retryOnConflict(ctx, func() error { return changeSchema(ctx, db, statement) })
		if IsLockTimeout(err) {
			return fmt.Errorf("cannot drop table %s until %s ends: %w; run the command again", name, longTransaction, err)
		}
		if err != nil {
			return fmt.Errorf("cannot drop table %s: %w", name, withPostgresFix(err))
		}
	}
	return nil
}
