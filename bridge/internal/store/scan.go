package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
)

// StoredVersion is when an account that Clouddriver has stored was modified last.
type ClouddriverAccountVersion struct {
	Name       string
	ModifiedAt int64
}

// ErrNoStorage says that Clouddriver has no table of accounts in this database.
var ErrNoAccountStorage = errors.New("this database has no Clouddriver account storage (see Clouddriver's account.storage.enabled setting)")

// StoredVersions lists the Kubernetes accounts that Clouddriver has stored, without their bodies; without the table it
// fails with ErrNoStorage.
func (s *Store) ClouddriverAccountVersions(ctx context.Context, after string, limit int) ([]ClouddriverAccountVersion,
	error) {
	var list []ClouddriverAccountVersion
	err := s.eachRow(ctx,
		`SELECT id, COALESCE(last_modified_at, 0) FROM accounts WHERE id > ? AND type = 'kubernetes' ORDER BY id LIMIT ?`, []any{after, limit}, func(rows *sql.Rows) error {
			var v ClouddriverAccountVersion
			err := rows.Scan(&v.Name, &v.ModifiedAt)
			list = append(list, v)
			return err
		})
	switch {
	case IsNoTable(err):
		return nil, ErrNoAccountStorage
	case err != nil:
		return nil, fmt.Errorf("cannot list Clouddriver's stored accounts: %w", err)
	}
	return list, nil
}

// StoredAccounts lists them with their bodies (primary key); without the table it fails with ErrNoStorage.
func (s *Store) ClouddriverAccounts(ctx context.Context, after string, limit int) ([]ClouddriverAccount, error) {
	var list []ClouddriverAccount
	err := s.eachRow(ctx,
		`SELECT id, body, COALESCE(last_modified_at, 0) FROM accounts WHERE id > ? AND type = 'kubernetes' ORDER BY id LIMIT ?`,
		[]any{after, limit}, func(rows *sql.Rows) error {
			var a ClouddriverAccount
			err := rows.Scan(&a.Name, &a.Body, &a.ModifiedAt)
			list = append(list, a)
			return err
		})
	switch {
	case IsNoTable(err):
		return nil, ErrNoAccountStorage
	case err != nil:
		return nil, fmt.Errorf("cannot list Clouddriver's stored accounts: %w", err)
	}
	return list, nil
}

// StoredDeleted tells whether Clouddriver's history of accounts (primary key) ends with this one's deletion.
func (s *Store) IsClouddriverAccountDeleted(ctx context.Context, name string) (bool, error) {
	var deleted int
	err := s.db.QueryRowContext(ctx,
		`SELECT COALESCE(is_deleted, 0) + 0 FROM accounts_history WHERE id = ? AND BINARY id = ? ORDER BY version DESC LIMIT 1`, name, name).Scan(&deleted)
	if errors.Is(err, sql.ErrNoRows) || IsNoTable(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("cannot read the history of account %q in Clouddriver's storage: %w", name, err)
	}
	return deleted != 0, nil
}

// Scan is a row of fairlead_scan: what a bridge found when it looked for accounts. Times are milliseconds since 1970 by
// the database's clock.
type Scan struct {
	Source, Bridge string
	ScannedAt      int64
	Result         string
}

// TakeScan takes the turn to look through a source for so many milliseconds, and tells whether it did: otherwise
// another bridge has it.
func (s *Store) AcquireScanLease(ctx context.Context, source, bridge string, ttlMillis int64) (bool, error) {
	if _, err := s.db.ExecContext(ctx,
		`INSERT IGNORE INTO fairlead_scan (source, bridge, until, at, found) VALUES (?, '', 0, 0, '')`,
		source); err != nil {
		return false, fmt.Errorf("cannot acquire the account scan lease: %w", err)
	}
	if _, err := s.db.ExecContext(ctx, `UPDATE fairlead_scan SET bridge = ?, until = `+nowExpression+
		` + ? WHERE source = ? AND (bridge = ? OR until < `+nowExpression+`)`, bridge, ttlMillis, source, bridge); err != nil {
		return false, fmt.Errorf("cannot acquire the account scan lease: %w", err)
	}
	var holder string
	if err := s.db.QueryRowContext(ctx, `SELECT bridge FROM fairlead_scan WHERE source = ?`,
		source).Scan(&holder); err != nil {
		return false, fmt.Errorf("cannot acquire the account scan lease: %w", err)
	}
	return holder == bridge, nil
}

// PutScan stores what was found, while the turn is this bridge's.
func (s *Store) PutScan(ctx context.Context, scan Scan) error {
	if _, err := s.db.ExecContext(ctx, `UPDATE fairlead_scan SET at = `+nowExpression+
		`, found = ? WHERE source = ? AND bridge = ?`, scan.Result, scan.Source, scan.Bridge); err != nil {
		return fmt.Errorf("cannot store scan results: %w", err)
	}
	return nil
}

// EndScans ends the turns of a bridge that stops.
func (s *Store) ReleaseScanLeases(ctx context.Context, bridge string) error {
	if _, err := s.db.ExecContext(ctx, `UPDATE fairlead_scan SET until = 0 WHERE bridge = ?`, bridge); err != nil {
		return fmt.Errorf("cannot release the account scan leases: %w", err)
	}
	return nil
}

// Scans lists what was found last, by source.
func (s *Store) Scans(ctx context.Context) ([]Scan, error) {
	var list []Scan
	err := s.eachRow(ctx, `SELECT source, bridge, at, found FROM fairlead_scan WHERE at > 0 ORDER BY source`, nil,
		func(rows *sql.Rows) error {
			var scan Scan
			err := rows.Scan(&scan.Source, &scan.Bridge, &scan.ScannedAt, &scan.Result)
			list = append(list, scan)
			return err
		})
	if err != nil {
		return nil, fmt.Errorf("cannot read scan results: %w", err)
	}
	return list, nil
}
