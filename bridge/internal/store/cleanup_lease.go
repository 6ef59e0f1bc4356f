package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"
)

// ErrCleanupInProgress means that an account has never been attached, and must wait until Clouddriver finishes deleting
// the rows of unknown caching agents.
var ErrCleanupInProgress = errors.New(
	"cannot attach a new account until Clouddriver finishes its cache cleanup")

// BlockNewAccounts prevents all bridges from attaching an account for the first time, until ttl expires. holder
// identifies one cleanup and has at most 190 characters. Any account that is being attached, or is attached later, has
// already been declared. A caller that reads the accounts after this call therefore sees every account that may have
// rows.
func (s *Store) BlockNewAccounts(ctx context.Context, holder string, ttl time.Duration) error {
	_, err := s.db.ExecContext(ctx, `INSERT INTO fairlead_hold (bridge, held_until) VALUES (?, `+nowExpression+
		` + ?) ON DUPLICATE KEY UPDATE held_until = VALUES(held_until)`,
		holder, ttl.Milliseconds())
	if err != nil {
		return fmt.Errorf("block new accounts: %w", err)
	}
	return nil
}

// UnblockNewAccounts deletes the lease that holder took with BlockNewAccounts, and all expired leases.
func (s *Store) UnblockNewAccounts(ctx context.Context, holder string) error {
	if _, err := s.db.ExecContext(ctx, `DELETE FROM fairlead_hold WHERE bridge = ? OR held_until < `+nowExpression,
		holder); err != nil {
		return fmt.Errorf("unblock new accounts: %w", err)
	}
	return nil
}

// checkNewAccountAllowed returns ErrCleanupInProgress for an account that has never been attached while new accounts
// are blocked. It reads the latest committed state instead of the transaction's snapshot, so any lease that it misses
// was taken later, and that cleanup sees the account.
func checkNewAccountAllowed(ctx context.Context, tx *sql.Tx, epoch uint64) error {
	if epoch > 0 {
		return nil
	}
	var leases int
	if err := tx.QueryRowContext(ctx, `SELECT COUNT(*) FROM fairlead_hold WHERE held_until > `+nowExpression+
		` LOCK IN SHARE MODE`).Scan(&leases); err != nil {
		return err
	}
	if leases > 0 {
		return ErrCleanupInProgress
	}
	return nil
}
