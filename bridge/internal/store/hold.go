package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"
)

// ErrHeld: the account was never attached before, and has to wait until Clouddriver's cleanup of unknown agents' rows
// has ended.
var ErrCleanupInProgress = errors.New(
	"cannot attach a new account until Clouddriver finishes its cache cleanup")

// Hold keeps accounts that were never attached from being attached, at any bridge, for so long; holder, of at most 190
// characters, is of one cleanup. An account that is attached afterwards, or whose attach is under way, has been
// declared before: whoever reads the accounts after Hold knows every account that may have rows.
func (s *Store) BlockNewAccounts(ctx context.Context, holder string, ttl time.Duration) error {
	_, err := s.db.ExecContext(ctx, `INSERT INTO fairlead_hold (bridge, held_until) VALUES (?, `+nowExpression+
		` + ?) ON DUPLICATE KEY UPDATE held_until = VALUES(held_until)`,
		holder, ttl.Milliseconds())
	if err != nil {
		return fmt.Errorf("block new accounts: %w", err)
	}
	return nil
}

// EndHold ends a holder's Hold. Those that were left to expire go with it.
func (s *Store) UnblockNewAccounts(ctx context.Context, holder string) error {
	if _, err := s.db.ExecContext(ctx, `DELETE FROM fairlead_hold WHERE bridge = ? OR held_until < `+nowExpression,
		holder); err != nil {
		return fmt.Errorf("unblock new accounts: %w", err)
	}
	return nil
}

// refuseHeld keeps out an account that was never attached while somebody holds such. It reads what is committed now,
// not what the transaction saw first: a Hold that it misses was made after it, and finds the account.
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
