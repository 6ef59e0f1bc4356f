package robustness

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/backup"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// restoreDatabase loads a dump while the bridges run.
func restoreDatabase(t *testing.T, h *history, f fault) {
	restore := backup.TakeWithCache(t, h.dsn)
	time.Sleep(f.duration)
	restore()
}

// failOverDatabase replaces the server with a copy that lacks the last writes, as an asynchronous replica does. Unlike
// the promotion of a replica, that can be repeated.
func failOverDatabase(t *testing.T, h *history, f fault) {
	data := filepath.Join(h.Dir(), databaseProcess, "data")
	must.NoError(t, h.Pause(databaseProcess, 0))
	output, err := exec.CommandContext(t.Context(), "cp", "-a", data, data+".copy").CombinedOutput()
	must.NoError(t, h.Resume(databaseProcess, 0))
	if err != nil {
		t.Fatalf("copy the database: %v: %s", err, output)
	}
	time.Sleep(f.duration)

	must.NoError(t, h.Stop(t.Context(), databaseProcess, 0, true))
	must.NoError(t, os.RemoveAll(data))
	must.NoError(t, os.Rename(data+".copy", data))
	must.NoError(t, h.Start(t.Context(), databaseProcess, 0))
}

// lockDatabase blocks writes, as a backup or a schema change does.
func lockDatabase(t *testing.T, h *history, f fault) {
	lock := h.pickSQL("FLUSH TABLES WITH READ LOCK",
		"BEGIN; LOCK TABLE fairlead_fence, fairlead_change, fairlead_operation, cats_v1_service IN EXCLUSIVE MODE")
	unlock := h.pickSQL("UNLOCK TABLES", "ROLLBACK")
	// The lock can be the victim of a deadlock.
	await(t, "a lock of the database", func(ctx context.Context) error {
		conn, err := h.db.Conn(ctx)
		if err != nil {
			return err
		}
		defer func() {
			_, _ = conn.ExecContext(ctx, unlock) // A broken connection has no locks.
			_ = conn.Close()
		}()
		if _, err := conn.ExecContext(ctx, lock); err != nil {
			return err
		}
		time.Sleep(f.duration)
		return nil
	})
}

func makeDatabaseReadOnly(t *testing.T, h *history, f fault) {
	h.setReadOnly(t, true)
	time.Sleep(f.duration)
	h.setReadOnly(t, false)
}

func (i *install) setReadOnly(t *testing.T, isReadOnly bool) {
	setting := i.pickSQL("SET GLOBAL read_only = ", "ALTER SYSTEM SET default_transaction_read_only = ")
	for _, statement := range []string{fmt.Sprint(setting, isReadOnly), i.pickSQL("DO 0", "SELECT pg_reload_conf()")} {
		await(t, statement, func(ctx context.Context) error {
			_, err := i.db.ExecContext(ctx, statement)
			return err
		})
	}
}
