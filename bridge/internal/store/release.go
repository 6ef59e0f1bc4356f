package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"
)

// ErrReleased says that an account was handed back to Clouddriver's own polling.
var ErrReleased = errors.New("the account was released to the built-in Kubernetes provider")

// Release lets nobody attach an account from now on. Whoever has it keeps it until the fence is taken from them.
func (s *Store) ReleaseAccount(ctx context.Context, account string) error {
	if _, err := s.db.ExecContext(ctx, `INSERT INTO fairlead_release (account, since) VALUES (?, `+nowExpression+
		`) ON DUPLICATE KEY UPDATE since = since`, account); err != nil {
		return fmt.Errorf("cannot release account %q: %w", account, err)
	}
	return nil
}

// HandOver notes that Clouddriver is to poll a released account from now on, and tells whether a cleanup runs that does
// not know it yet (Hold).
func (s *Store) HandOverAccount(ctx context.Context, account string) (cleanupRunning bool, err error) {
	if _, err = s.db.ExecContext(ctx, `UPDATE fairlead_release SET since = `+nowExpression+` WHERE account = ?`,
		account); err == nil {
		err = s.db.QueryRowContext(ctx, `SELECT COUNT(*) > 0 FROM fairlead_hold WHERE held_until > `+nowExpression).Scan(&cleanupRunning)
	}
	if err != nil {
		return false, fmt.Errorf("cannot hand over account %q: %w", account, err)
	}
	return cleanupRunning, nil
}

// HandedOver returns an account that was released less than that ago; "" if there is none.
func (s *Store) RecentlyReleasedAccount(ctx context.Context, maxAge time.Duration) (account string, err error) {
	err = s.db.QueryRowContext(ctx, `SELECT account FROM fairlead_release WHERE since > `+nowExpression+` - ? LIMIT 1`,
		maxAge.Milliseconds()).Scan(&account)
	if errors.Is(err, sql.ErrNoRows) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("cannot list recently released accounts: %w", err)
	}
	return account, nil
}

// Resume ends a release. It tells whether there was one.
func (s *Store) UnreleaseAccount(ctx context.Context, account string) (bool, error) {
	n, err := execRowsAffected(ctx, s.db, `DELETE FROM fairlead_release WHERE account = ?`, account)
	if err != nil {
		return false, fmt.Errorf("cannot resume account %q: %w", account, err)
	}
	return n > 0, nil
}

// Released returns the accounts that are released, with the time in milliseconds since 1970.
func (s *Store) ReleasedAccounts(ctx context.Context) (map[string]int64, error) {
	return s.queryAccountTimes(ctx, "list released accounts", `SELECT account, since FROM fairlead_release`)
}
