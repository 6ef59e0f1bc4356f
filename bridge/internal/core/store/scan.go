package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
)

// ClouddriverAccountVersion is the last modification time of an account in Clouddriver's account storage.
type ClouddriverAccountVersion struct {
	Name       string
	ModifiedAt int64
}

// ErrNoAccountStorage means that Clouddriver has no accounts table in this database.
var ErrNoAccountStorage = errors.New("this database has no Clouddriver account storage (see Clouddriver's account.storage.enabled setting)")

// ClouddriverAccountVersions lists one page of the Kubernetes accounts in Clouddriver's account storage, without their
// bodies. It returns ErrNoAccountStorage if the table does not exist.
func (s *Store) ClouddriverAccountVersions(ctx context.Context, after string, limit int) ([]ClouddriverAccountVersion,
	error) {
	list, err := queryList(ctx, s,
		`SELECT id, COALESCE(last_modified_at, 0) FROM accounts WHERE id > ? AND type = 'kubernetes' ORDER BY id LIMIT ?`, []any{after, limit}, func(v *ClouddriverAccountVersion) []any {
			return []any{&v.Name, &v.ModifiedAt}
		})
	switch {
	case IsNoTable(err):
		return nil, ErrNoAccountStorage
	case err != nil:
		return nil, fmt.Errorf("cannot list Clouddriver's stored accounts: %w", err)
	}
	return list, nil
}

// ClouddriverAccounts is like ClouddriverAccountVersions, but includes the bodies. It uses the primary key.
func (s *Store) ClouddriverAccounts(ctx context.Context, after string, limit int) ([]ClouddriverAccount, error) {
	list, err := queryList(ctx, s,
		`SELECT id, body, COALESCE(last_modified_at, 0) FROM accounts WHERE id > ? AND type = 'kubernetes' ORDER BY id LIMIT ?`,
		[]any{after, limit}, func(a *ClouddriverAccount) []any {
			return []any{&a.Name, &a.Body, &a.ModifiedAt}
		})
	switch {
	case IsNoTable(err):
		return nil, ErrNoAccountStorage
	case err != nil:
		return nil, fmt.Errorf("cannot list Clouddriver's stored accounts: %w", err)
	}
	return list, nil
}

// IsClouddriverAccountDeleted reports whether the latest entry in Clouddriver's history of an account is a deletion. It
// uses the primary key.
func (s *Store) IsClouddriverAccountDeleted(ctx context.Context, name string) (bool, error) {
	var deleted int
	err := s.db.QueryRowContext(ctx,
		`SELECT `+s.pick("COALESCE(is_deleted, 0) + 0", "COALESCE(is_deleted::int, 0)")+
			` FROM accounts_history WHERE id = ? AND BINARY id = ? ORDER BY version DESC LIMIT 1`, name, name).Scan(&deleted)
	if errors.Is(err, sql.ErrNoRows) || IsNoTable(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("cannot read the history of account %q in Clouddriver's storage: %w", name, err)
	}
	return deleted != 0, nil
}

// ScanResult is a row of fairlead_scan: the result of a bridge's last search for accounts to import from one source.
// Times are Unix milliseconds, by the database's clock.
type ScanResult struct {
	Source, Bridge string
	ScannedAt      int64
	ResultJSON     string
}

// AcquireScanLease acquires or renews the lease for scanning a source. It reports false if another bridge holds the
// lease.
func (s *Store) AcquireScanLease(ctx context.Context, source, bridge string, ttlMillis int64) (bool, error) {
	if _, err := s.db.ExecContext(ctx, s.pick(
		`INSERT IGNORE INTO fairlead_scan (source, bridge, until, at, found) VALUES (?, '', 0, 0, '')`,
		`INSERT INTO fairlead_scan (source, bridge, until, at, found) VALUES (?, '', 0, 0, '') ON CONFLICT DO NOTHING`),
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

// PutScanResult stores a scan result. It does nothing unless scan.Bridge holds the lease for scan.Source (see
// AcquireScanLease).
func (s *Store) PutScanResult(ctx context.Context, scan ScanResult) error {
	if _, err := s.db.ExecContext(ctx, `UPDATE fairlead_scan SET at = `+nowExpression+
		`, found = ? WHERE source = ? AND bridge = ?`, scan.ResultJSON, scan.Source, scan.Bridge); err != nil {
		return fmt.Errorf("cannot store scan results: %w", err)
	}
	return nil
}

// ReleaseScanLeases releases the leases of a bridge that is shutting down.
func (s *Store) ReleaseScanLeases(ctx context.Context, bridge string) error {
	if _, err := s.db.ExecContext(ctx, `UPDATE fairlead_scan SET until = 0 WHERE bridge = ?`, bridge); err != nil {
		return fmt.Errorf("cannot release the account scan leases: %w", err)
	}
	return nil
}

// ScanResults lists the latest scan result of each source, sorted by source.
func (s *Store) ScanResults(ctx context.Context) ([]ScanResult, error) {
	list, err := queryList(ctx, s, `SELECT source, bridge, at, found FROM fairlead_scan WHERE at > 0 ORDER BY source`, nil,
		func(scan *ScanResult) []any {
			return []any{&scan.Source, &scan.Bridge, &scan.ScannedAt, &scan.ResultJSON}
		})
	if err != nil {
		return nil, fmt.Errorf("cannot read scan results: %w", err)
	}
	return list, nil
}
