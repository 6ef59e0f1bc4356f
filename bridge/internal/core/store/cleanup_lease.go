package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"
)

// ErrCleanupInProgress means that a new account cannot be attached yet, because Clouddriver's cache cleanup is running.
// The cleanup deletes the rows of accounts that it does not recognize, which would include the new account's rows.
var ErrCleanupInProgress = errors.New(
	"cannot attach a new account until Clouddriver finishes its cache cleanup")

// BlockNewAccounts takes a lease that prevents all bridges from attaching an account for the first time. The lease
// expires after ttl. holder identifies one cleanup and has at most 190 characters.
//
// An account is always declared before it is attached. A caller that lists the accounts after this call therefore sees
// every account that may have rows.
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

// checkNewAccountAllowed returns ErrCleanupInProgress if the account has never been attached and a lease from
// BlockNewAccounts is active. On MySQL, it uses a locking read, so that it sees the latest committed leases. A cleanup
// that starts after this check is harmless, because its account list already includes the account.
func (s *Store) checkNewAccountAllowed(ctx context.Context, tx *sql.Tx, epoch uint64) error {
	if epoch > 0 {
		return nil
	}
	var leases int
	if err := tx.QueryRowContext(ctx, `SELECT COUNT(*) FROM fairlead_hold WHERE held_until > `+nowExpression+
		s.pick(` LOCK IN SHARE MODE`, "")).Scan(&leases); err != nil {
		return err
	}
	if leases > 0 {
		return ErrCleanupInProgress
	}
	return nil
}

// IsCleanupRunning reports whether a lease from BlockNewAccounts is active.
func (s *Store) IsCleanupRunning(ctx context.Context) (isRunning bool, err error) {
	err = s.db.QueryRowContext(ctx, `SELECT COUNT(*) > 0 FROM fairlead_hold WHERE held_until > `+nowExpression).Scan(&isRunning)
	if err != nil {
		return false, fmt.Errorf("cannot check for Clouddriver's cache cleanup: %w", err)
	}
	return isRunning, nil
}
