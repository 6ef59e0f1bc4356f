package store_test

import (
	"context"
	"database/sql"
	"testing"
	"testing/fstest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// A schema change that waits for a lock blocks all later queries of its table. The plugin reads fairlead_fence for
// Clouddriver's views.
func TestSchemaChanges_DoNotBlockQueriesDuringBackup(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(context.Context, *storetest.DB, *store.Store) error{
		"migration": migrateFenceTable,
		"uninstall": func(ctx context.Context, _ *storetest.DB, s *store.Store) error {
			return s.DropFairleadTables(ctx)
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := storetest.Migrated(t)
			s := d.Open(t)
			ctx := must.Context(t, time.Minute)
			backup := beginBackup(t, d, "fairlead_fence")

			changed := make(chan error, 1)
			go func() { changed <- change(ctx, d, s) }()
			awaitTableLockWait(ctx, t, d)
			var rows int
			readCtx := must.Context(t, 20*time.Second)
			err := d.SQL.QueryRowContext(readCtx, "SELECT COUNT(*) FROM fairlead_fence").Scan(&rows)
			if err != nil {
				t.Errorf("a query during the backup failed: %v", err)
			}

			must.NoError(t, backup.Rollback())
			if err := <-changed; err != nil {
				t.Errorf("the change failed after the backup: %v", err)
			}
		})
	}
}

// migrateFenceTable applies a new migration. Its first statement succeeds during the backup, so on MySQL a retry finds
// the migration partly applied.
func migrateFenceTable(ctx context.Context, d *storetest.DB, s *store.Store) error {
	files := fstest.MapFS{"09999_new.sql": &fstest.MapFile{Data: []byte(`-- +goose Up
ALTER TABLE fairlead_bridge ADD COLUMN added int;
ALTER TABLE fairlead_fence ADD COLUMN added int;
`)}}
	if err := s.MigrateWithFiles(ctx, files); err != nil {
		return err
	}
	_, err := d.SQL.ExecContext(ctx, "SELECT b.added, f.added FROM fairlead_bridge b, fairlead_fence f")
	return err
}

// beginBackup starts a transaction that has read a table, as mysqldump --single-transaction and pg_dump do.
func beginBackup(t *testing.T, d *storetest.DB, table string) *sql.Tx {
	t.Helper()
	tx, err := d.SQL.BeginTx(t.Context(), &sql.TxOptions{Isolation: sql.LevelRepeatableRead, ReadOnly: true})
	must.NoError(t, err)
	var rows int
	must.NoError(t, tx.QueryRowContext(t.Context(), "SELECT COUNT(*) FROM "+table).Scan(&rows))
	return tx
}

// awaitTableLockWait returns when a statement waits for the lock of a table.
func awaitTableLockWait(ctx context.Context, t *testing.T, d *storetest.DB) {
	t.Helper()
	query := d.Pick("SELECT COUNT(*) FROM information_schema.processlist WHERE state = 'Waiting for table metadata lock'",
		"SELECT COUNT(*) FROM pg_locks WHERE locktype = 'relation' AND NOT granted")
	for waiting := 0; waiting == 0; time.Sleep(10 * time.Millisecond) {
		must.NoError(t, d.SQL.QueryRowContext(ctx, query).Scan(&waiting))
	}
}
