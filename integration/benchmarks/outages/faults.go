package outages

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// bridgeStartDelay is the time that a faulty bridge gets to reach the state in which it stays.
	bridgeStartDelay = 5 * time.Second
	// crashDelay is how long a crashing bridge runs, and restartDelay is the kubelet's first back-off.
	crashDelay   = 200 * time.Millisecond
	restartDelay = 10 * time.Second
)

// fault is a state of the installation.
type fault struct {
	name, title string
	// inject starts the fault, and adds the steps that end it to repairs.
	inject func(f *fixture, ctx context.Context, repairs *setup.Cleanups) error
	states []clouddriverState
}

// faults returns all faults. The last one is never repaired.
func faults() []fault {
	both := []clouddriverState{running, newPod}
	return []fault{
		{"none", "None", func(*fixture, context.Context, *setup.Cleanups) error { return nil }, both},
		{"absent", "Bridge absent", (*fixture).stopBridge, both},
		{"hung", "Bridge hung", (*fixture).suspendBridge, []clouddriverState{running, restarted, newPod}},
		{"crashing", "Bridge crashing", (*fixture).crashBridge, both},
		{"misconfigured", "Bridge misconfigured", (*fixture).misconfigureBridge, both},
		{"migrating", "Bridge migrating behind a backup", (*fixture).migrateBehindBackup, both},
		{"locked", "All `fairlead_*` tables locked", (*fixture).lockTables, both},
		{"locked-start", "All tables locked, and bridge starting", (*fixture).startBridgeBehindLock,
			[]clouddriverState{newPod}},
		{"no-plugin", "No plugin", (*fixture).removePlugin, []clouddriverState{newPod}},
	}
}

func (f *fixture) stopBridge(ctx context.Context, repairs *setup.Cleanups) error {
	repairs.Add(func() error { return f.env.Restart(ctx, "bridge", 0, true) })
	return f.env.Stop(ctx, "bridge", 0, true)
}

func (f *fixture) suspendBridge(_ context.Context, repairs *setup.Cleanups) error {
	repairs.Add(func() error { return f.env.Resume("bridge", 0) })
	return f.env.Pause("bridge", 0)
}

// crashBridge kills the bridge shortly after each start.
func (f *fixture) crashBridge(ctx context.Context, repairs *setup.Cleanups) error {
	if err := f.stopBridge(ctx, repairs); err != nil {
		return err
	}

	loopCtx, cancel := context.WithCancel(ctx)
	var loop sync.WaitGroup
	var loopErr error
	loop.Go(func() {
		for loopErr == nil && loopCtx.Err() == nil {
			f.startFaultyBridge(ctx, crashDelay)
			loopErr = f.env.Stop(ctx, "bridge", 0, true)
			sleep(loopCtx, restartDelay)
		}
	})
	repairs.Add(func() error {
		cancel()
		loop.Wait()
		return loopErr
	})
	return nil
}

// startFaultyBridge starts a bridge that may exit or never become ready, and returns after the delay.
func (f *fixture) startFaultyBridge(ctx context.Context, delay time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, delay)
	defer cancel()
	_ = f.env.Start(ctx, "bridge", 0) // The failure is the fault.
	<-ctx.Done()
}

// misconfigureBridge restarts the bridge with a misspelled setting.
func (f *fixture) misconfigureBridge(ctx context.Context, repairs *setup.Cleanups) error {
	if err := f.stopBridge(ctx, repairs); err != nil {
		return err
	}

	file := filepath.Join(filepath.Dir(f.env.Bridges[0].AdminTokenFile), "fairlead-bridge.yml")
	err := editConfig(file, repairs, func(config map[string]any) {
		group := map[string]any{"name": "fleet", "accounts": []any{"fleet-*"}, "autoRolback": true}
		config["accounts"] = map[string]any{"groups": []any{group}}
	})
	if err != nil {
		return err
	}

	f.startFaultyBridge(ctx, bridgeStartDelay)
	return nil
}

// migrateBehindBackup makes a new bridge repeat the migrations from 56 on, while the transaction of a consistent dump
// has read fairlead_fence. Migration 56 adds an index to that table, which Clouddriver's views also read.
func (f *fixture) migrateBehindBackup(ctx context.Context, repairs *setup.Cleanups) error {
	if err := f.stopBridge(ctx, repairs); err != nil {
		return err
	}

	session, err := f.openSession(repairs)
	if err != nil {
		return err
	}
	for _, statement := range []string{
		"DROP INDEX repaired_idx ON fairlead_fence",
		"ALTER TABLE fairlead_group_change DROP COLUMN superseded_by",
		"DELETE FROM fairlead_schema WHERE version_id >= 56",
		"START TRANSACTION WITH CONSISTENT SNAPSHOT",
		"DO (SELECT COUNT(*) FROM fairlead_fence)",
	} {
		if _, err := session.ExecContext(ctx, statement); err != nil {
			return err
		}
	}

	f.startFaultyBridge(ctx, bridgeStartDelay)
	return nil
}

// lockTables blocks all reads and writes of the bridge's tables.
func (f *fixture) lockTables(ctx context.Context, repairs *setup.Cleanups) error {
	session, err := f.openSession(repairs)
	if err != nil {
		return err
	}

	var tables string
	err = session.QueryRowContext(ctx, `SELECT GROUP_CONCAT(table_name, ' WRITE') FROM information_schema.tables
 WHERE table_schema = DATABASE() AND table_name LIKE 'fairlead\_%'`).Scan(&tables)
	if err != nil {
		return err
	}
	_, err = session.ExecContext(ctx, "LOCK TABLES "+tables)
	return err
}

// startBridgeBehindLock leaves a bridge that cannot load its accounts, like the sidecar of a new pod.
func (f *fixture) startBridgeBehindLock(ctx context.Context, repairs *setup.Cleanups) error {
	if err := f.stopBridge(ctx, repairs); err != nil {
		return err
	}
	if err := f.lockTables(ctx, repairs); err != nil {
		return err
	}

	f.startFaultyBridge(ctx, bridgeStartDelay)
	return nil
}

// openSession returns one database connection, which holds its locks until the repair.
func (f *fixture) openSession(repairs *setup.Cleanups) (*sql.DB, error) {
	db, err := testenv.OpenDatabase(f.env.MySQL.DSN)
	if err != nil {
		return nil, err
	}
	db.SetMaxOpenConns(1)
	repairs.Add(db.Close)
	return db, nil
}

// removePlugin stops the bridge, and leaves an unmodified Clouddriver after the next start.
func (f *fixture) removePlugin(ctx context.Context, repairs *setup.Cleanups) error {
	return errors.Join(
		f.env.Stop(ctx, "bridge", 0, true),
		os.RemoveAll(f.clouddriverFile("plugins")),
		os.Mkdir(f.clouddriverFile("plugins"), 0o700),
		editConfig(f.clouddriverFile("config", "clouddriver.yml"), repairs, func(config map[string]any) {
			delete(config["spinnaker"].(map[string]any)["extensibility"].(map[string]any), "plugins")
		}))
}

// editConfig changes a YAML file until the repair.
func editConfig(file string, repairs *setup.Cleanups, edit func(config map[string]any)) error {
	original, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var config map[string]any
	if err := yaml.Unmarshal(original, &config); err != nil {
		return err
	}

	edit(config)
	edited, err := yaml.Marshal(config)
	if err != nil {
		return err
	}
	repairs.Add(func() error { return os.WriteFile(file, original, 0o600) })
	return os.WriteFile(file, edited, 0o600)
}

func sleep(ctx context.Context, delay time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(delay):
	}
}
