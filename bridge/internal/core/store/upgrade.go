package store

import (
	"context"
	"fmt"
	"io/fs"
	"path"
	"strings"
)

// PendingMigrations returns the migrations that this binary would run, in order. If the database's schema is newer than
// this binary supports, it returns no files and sets newer to the schema version.
func (s *Store) PendingMigrations(ctx context.Context) (files []string, newer int64, err error) {
	// A query alone could find the table in a later schema of PostgreSQL's search path, which Migrate does not use.
	exists, err := s.tableExists(ctx, schemaVersionTable)
	var stored int64
	if exists {
		if newer, err = s.newerSchemaVersion(ctx); err != nil || newer > 0 {
			return nil, newer, withPostgresFix(err)
		}
		err = s.db.QueryRowContext(ctx, "SELECT COALESCE(MAX(version_id), 0) FROM "+schemaVersionTable).Scan(&stored)
	}
	if err != nil {
		return nil, 0, fmt.Errorf("cannot read the schema version: %w", err)
	}
	all, err := fs.Glob(migrations, s.migrationDir()+"/*.sql")
	if err != nil {
		return nil, 0, err
	}
	for _, file := range all {
		var version int64
		if _, err := fmt.Sscanf(path.Base(file), "%d_", &version); err != nil {
			return nil, 0, err
		}
		if version > stored {
			files = append(files, path.Base(file))
		}
	}
	return files, 0, nil
}

// WriteBlocker returns a problem and its fix if the database is read-only, or empty strings.
func (s *Store) WriteBlocker(ctx context.Context) (problem, fix string, err error) {
	var readOnly, innodbReadOnly string
	if err := s.db.QueryRowContext(ctx, s.pick("SELECT @@global.read_only, @@innodb_read_only",
		"SELECT current_setting('transaction_read_only'), 'off'")).Scan(&readOnly, &innodbReadOnly); err != nil {
		return "", "", err
	}
	if isVariableEnabled(readOnly) || isVariableEnabled(innodbReadOnly) {
		return "the database is read-only", "set database.dsn to the writer endpoint", nil
	}
	return "", "", nil
}

// MigrationBlocker returns why migrations would fail and how to fix that, or empty strings. It writes nothing, so the
// only privilege that it can check on MySQL is CREATE.
func (s *Store) MigrationBlocker(ctx context.Context) (problem, fix string, err error) {
	if problem, fix, err := s.WriteBlocker(ctx); problem != "" || err != nil {
		return problem, fix, err
	}
	const denied = "the database user is missing privileges: "
	if s.isPostgres() {
		layout, err := s.readSchemaLayout(ctx)
		if err != nil {
			return "", "", err
		}
		if problem, fix, found := SplitFix(layout.checkMigration()); found {
			return strings.TrimPrefix(problem, ErrNoTable.Error()+": "), fix, nil
		}
		missing, err := s.missingPrivileges(ctx, false)
		if err != nil || len(missing) == 0 {
			return "", "", err
		}
		return denied + strings.Join(missing, ", "), PostgresSchemaPrivilegeFix, nil
	}
	// The server checks the privilege when it prepares the statement, which is never executed.
	prepared, err := s.db.PrepareContext(ctx, "CREATE TABLE fairlead_upgrade_check (id int PRIMARY KEY)")
	if isPrivilegeDenied(err) {
		return denied + "CREATE", "as a database administrator, run GRANT CREATE ON <database>.* TO <user>", nil
	}
	if err != nil {
		return "", "", err
	}
	defer func() { _ = prepared.Close() }()
	return "", "", nil
}

// RunningProcess is a bridge or agent that is recorded in the database as running.
type RunningProcess struct {
	Name, Version string
	Capability    uint32
}

// RunningBridges lists the bridges whose heartbeat has not timed out. It reads only columns that exist since the first
// release, so it works with any schema version.
func (s *Store) RunningBridges(ctx context.Context) ([]RunningProcess, error) {
	return s.queryRunningProcesses(ctx, `SELECT b.name, b.version, 0 FROM fairlead_bridge b WHERE `+bridgeAliveCondition+` ORDER BY b.name`)
}

// RunningAgents lists the agents that are connected to running bridges. Like RunningBridges, it works with any schema
// version.
func (s *Store) RunningAgents(ctx context.Context) ([]RunningProcess, error) {
	return s.queryRunningProcesses(ctx, `SELECT a.agent, a.version, a.capability FROM fairlead_agent a JOIN fairlead_bridge b ON b.name = a.bridge
 WHERE `+bridgeAliveCondition+` ORDER BY a.agent`)
}

func (s *Store) queryRunningProcesses(ctx context.Context, query string) ([]RunningProcess, error) {
	list, err := queryList(ctx, s, query, []any{heartbeatTimeoutMillis()}, func(r *RunningProcess) []any {
		return []any{&r.Name, &r.Version, &r.Capability}
	})
	if IsNoTable(err) {
		return nil, nil // The tables do not exist, because no bridge has run yet.
	}
	return list, err
}
