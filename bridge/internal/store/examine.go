package store

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Examination is what can be seen of a database without changing anything that is there.
type Diagnostics struct {
	// Server is its version, as it says it.
	Server string
	// ReadOnly servers take no writes: a replica's or a reader's address was given.
	ReadOnly bool
	// Denied are the rights that the user lacks, in the words of GRANT.
	Denied []string
	// Templates is why tables of the cache cannot be made yet; nil: they can.
	Templates error
	// Ahead is how far the server's clock is before this host's, Within how well that is known.
	Ahead, Within time.Duration
	// MaximumPacket is max_allowed_packet in bytes.
	MaximumPacket int64
	// Collation of the database.
	Collation string
	// OldPlugin are tables of the Armory Scale Agent's plugin that were written within the last ten minutes.
	OldPlugin []string
	// Newer is the version of the fairlead_* tables, if a newer bridge made them than this program knows; 0: none did.
	Newer int64
	// Namespaces are the table namespaces that caches of Clouddriver in this database have; "": none.
	Namespaces []string
}

// Examine looks at the database. At most once a minute it makes a table fairlead_doctor_… of its own and drops it
// again, which shows what the user may do; whoever asks meanwhile gets the same answer.
func (s *Store) Diagnose(ctx context.Context) (Diagnostics, error) {
	e := Diagnostics{}
	start := time.Now()
	var clock int64
	if err := s.db.QueryRowContext(ctx, "SELECT "+nowExpression).Scan(&clock); err != nil {
		return e, err
	}
	e.Within = time.Since(start)
	e.Ahead = time.UnixMilli(clock).Sub(start.Add(e.Within / 2))
	var readOnly, innodbReadOnly string
	if err := s.db.QueryRowContext(ctx,
		"SELECT VERSION(), @@global.read_only, @@innodb_read_only, @@max_allowed_packet, @@collation_database").
		Scan(&e.Server, &readOnly, &innodbReadOnly, &e.MaximumPacket, &e.Collation); err != nil {
		return e, err
	}
	e.ReadOnly = isOn(readOnly) || isOn(innodbReadOnly)
	var err error
	if !e.ReadOnly {
		if e.Denied, err = s.missingPrivileges(ctx); err != nil {
			return e, err
		}
	}
	if e.Templates = s.checkTemplates(ctx); e.Templates != nil && !IsNoTable(e.Templates) {
		return e, e.Templates
	}
	if e.OldPlugin, err = s.activeArmoryTables(ctx); err != nil {
		return e, err
	}
	if e.Namespaces, err = s.tableNamespaces(ctx); err != nil {
		return e, err
	}
	e.Newer, err = s.newerSchemaVersion(ctx)
	return e, err
}

// isOn reads a variable of the server that was a switch in all versions, and is a word in some: from 12.0 on MariaDB's
// read_only is OFF, ON, NO_LOCK or NO_LOCK_NO_ADMIN.
func isOn(variable string) bool { return variable != "0" && !strings.EqualFold(variable, "OFF") }

// What a server says when a user may not.
const (
	errDatabaseDenied = 1044 // ER_DBACCESS_DENIED_ERROR
	errTableDenied    = 1142 // ER_TABLEACCESS_DENIED_ERROR
	errSpecificDenied = 1227 // ER_SPECIFIC_ACCESS_DENIED_ERROR
)

func isPrivilegeDenied(err error) bool {
	n := errorNumber(err)
	return n == errDatabaseDenied || n == errTableDenied || n == errSpecificDenied
}

// trial is when the rights of the user were tried last, and which were missing.
type privilegeCheck struct {
	// turn is held by who tries, or reads the other fields.
	lock      chan struct{}
	checkedAt time.Time
	missing   []string
}

const (
	// trialHolds is how long the outcome of a trial is good.
	privilegeCheckTTL = time.Minute
	// trialDrop bounds how long it may take to drop a trial's table.
	scratchTableDropTimeout = 10 * time.Second
	// trialDead is after how long a trial's table belongs to a process that died.
	scratchTableRetention = 10 * time.Minute
)

// lackedRights returns the rights that the user lacks.
func (s *Store) missingPrivileges(ctx context.Context) ([]string, error) {
	select {
	case s.privileges.lock <- struct{}{}:
		defer func() { <-s.privileges.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if !s.privileges.checkedAt.IsZero() && time.Since(s.privileges.checkedAt) < privilegeCheckTTL {
		return slices.Clone(s.privileges.missing), nil
	}
	if err := s.dropScratchTables(ctx, scratchTableRetention); err != nil {
		return nil, err
	}
	missing, err := s.checkPrivileges(ctx)
	if err != nil {
		return nil, err
	}
	s.privileges.checkedAt, s.privileges.missing = time.Now(), missing
	return slices.Clone(missing), nil
}

// tryRights does what bridges do, to a table of its own, and returns the rights that were missing.
func (s *Store) checkPrivileges(ctx context.Context) (missing []string, err error) {
	table, dropped := "fairlead_doctor_"+strings.ToLower(rand.Text()[:8]), false
	defer func() {
		if dropped {
			return
		}
		// The caller may be gone, or a connection broke: the table must not stay for that.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), scratchTableDropTimeout)
		defer cancel()
		_, _ = s.db.ExecContext(ctx, "DROP TABLE IF EXISTS "+table) // what is left is dropped by dropTrials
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
				dropped = true // there is none, and nothing to try the others on
				return missing, nil
			}
		case err != nil:
			return missing, fmt.Errorf("cannot test the %s privilege: %w", check.privilege, err)
		}
	}
	dropped = true // or the user may not
	return missing, nil
}

// dropTrials drops tables of trials that are older than age: a process that died in one has left its own.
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

// oldPlugin finds tables of the Armory Scale Agent's plugin that are still written. The server forgets the times when
// it starts, so an old installation whose tables merely are there is not found.
func (s *Store) activeArmoryTables(ctx context.Context) ([]string, error) {
	conn, err := s.db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	// MySQL 8 answers from a copy that is up to a day old otherwise; MariaDB has no such variable, and no such copy.
	_, _ = conn.ExecContext(ctx, "SET SESSION information_schema_stats_expiry = 0")
	return collectStrings(conn.QueryContext(ctx, `SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE()
 AND table_name LIKE 'kubesvc\_%' AND update_time > NOW() - INTERVAL 10 MINUTE ORDER BY table_name`))
}

// namespaces finds what stands between cats_v1_ and the name of the table that every Clouddriver makes.
func (s *Store) tableNamespaces(ctx context.Context) ([]string, error) {
	names, err := collectStrings(s.db.QueryContext(ctx, `SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE()
 AND table_name LIKE 'cats\_v1\_%applications' ORDER BY table_name`))
	for i, name := range names {
		names[i] = strings.TrimSuffix(strings.TrimSuffix(strings.TrimPrefix(name, "cats_v1_"), "applications"), "_")
	}
	return names, err
}

// newerSchema is the version of the fairlead_* tables if this program does not know it.
func (s *Store) newerSchemaVersion(ctx context.Context) (int64, error) {
	files, err := migrations.ReadDir("migrations")
	if err != nil {
		return 0, err
	}
	var latest, stored int64
	if _, err := fmt.Sscanf(files[len(files)-1].Name(), "%d_", &latest); err != nil {
		return 0, err
	}
	err = s.db.QueryRowContext(ctx, "SELECT COALESCE(MAX(version_id), 0) FROM "+schemaTable).Scan(&stored)
	switch {
	case IsNoTable(err) || errors.Is(err, sql.ErrNoRows):
		return 0, nil
	case err != nil || stored <= latest:
		return 0, err
	}
	return stored, nil
}

// IsDenied tells whether the server does not know the user, or its password is wrong.
func IsAccessDenied(err error) bool {
	return errorNumber(err) == errAccessDenied || errorNumber(err) == errDatabaseDenied
}

const errAccessDenied = 1045 // ER_ACCESS_DENIED_ERROR
