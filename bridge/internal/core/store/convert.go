package store

import (
	"context"
	"fmt"
	"time"
)

// The convert*.go files rewrite the rows that releases up to 0.5.0 stored, so that no other code has to derive a
// meaning from one of Fairlead's messages. Every step is idempotent, so an interrupted conversion starts over.
// Bridges of 0.7.0 can run meanwhile, so an update names the value that it replaces.

const (
	// conversionVersion is the migration that records the end of the conversion.
	conversionVersion = 59
	// teamLimitsVersion and managerLimitsVersion are the first migrations of 0.5.0 and 0.6.0.
	teamLimitsVersion, managerLimitsVersion = 44, 52
	// rollingUpgradePeriod is how long after a migration bridges of the previous release may have written rows.
	rollingUpgradePeriod = 7 * 24 * time.Hour
	// maxConvertedRows is how many rows one statement of the conversion reads.
	maxConvertedRows = 500
)

// convertRows converts all old rows, unless that is already recorded.
func (s *Store) convertRows(ctx context.Context) error {
	var version int64
	err := s.db.QueryRowContext(ctx, `SELECT COALESCE(MAX(version_id), 0) FROM `+schemaVersionTable).Scan(&version)
	if err != nil || version >= conversionVersion {
		return err
	}
	// The operation history and the audit log can be large, so only the period that can have old rows is read.
	upgradedAt, err := s.migratedAt(ctx, managerLimitsVersion)
	if err != nil {
		return err
	}
	before := upgradedAt + rollingUpgradePeriod.Milliseconds()

	steps := []struct {
		subject string
		convert func(context.Context) error
	}{
		{"the operation history", func(ctx context.Context) error { return s.convertOperations(ctx, before) }},
		{"the audit log", func(ctx context.Context) error { return s.convertAuditEntries(ctx, before) }},
		{"rollouts", s.convertRollouts},
		{"dynamic accounts", s.convertDynamicAccounts},
		{"tokens", s.convertTokens},
	}
	for _, step := range steps {
		if err := step.convert(ctx); err != nil {
			return fmt.Errorf("cannot convert %s: %w", step.subject, err)
		}
	}
	return nil
}

// migratedAt returns when the schema reached a version, in Unix milliseconds. Before that, it returns the current time.
func (s *Store) migratedAt(ctx context.Context, version int64) (at int64, err error) {
	seconds := s.pick("UNIX_TIMESTAMP(MIN(tstamp))", "EXTRACT(EPOCH FROM CAST(MIN(tstamp) AS timestamptz))")
	err = s.db.QueryRowContext(ctx, `SELECT COALESCE(CAST(`+seconds+` * 1000 AS SIGNED), `+nowExpression+`) FROM `+
		schemaVersionTable+` WHERE version_id >= ?`, version).Scan(&at)
	if err != nil {
		return 0, fmt.Errorf("cannot read the times of the migrations: %w", err)
	}
	return at, nil
}
